//! Connects to the host's Docker engine, and explains how to fix a connection that fails.

pub(crate) mod endpoint;
pub(crate) mod queries;

use std::time::Duration;

use bollard::errors::Error;
use bollard::models::ImageInspect;
use bollard::query_parameters::InspectImageOptions;
use bollard::{API_DEFAULT_VERSION, Docker};

use self::endpoint::Endpoint;
use crate::host::env::EnvError;

/// How to use an engine that this process cannot reach, or whose published ports it cannot reach.
pub(crate) const RUNNER_IMAGE_ADVICE: &str = "start the ackproof runner image on that engine, with \
    the launcher or with `--network host` and the engine's socket mounted at /var/run/docker.sock";

/// How long the engine may take to report its version.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The same as bollard's default.
const REQUEST_TIMEOUT_S: u64 = 120;

/// A client for an engine that has responded.
#[derive(Debug)]
pub(crate) struct DockerConnection {
    pub(crate) docker: Docker,
    pub(crate) version: String,
    pub(crate) endpoint: Endpoint,
}

impl DockerConnection {
    /// Connects to the engine of `DOCKER_HOST` or of the Docker context, or else to the local one.
    pub(crate) async fn open() -> Result<Self, EnvError> {
        connect(&Endpoint::current()?, CONNECT_TIMEOUT).await
    }
}

/// The error's message, followed by those of its causes that it does not already include.
pub(crate) fn error_chain(error: &dyn std::error::Error) -> String {
    let mut message = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let cause_message = cause.to_string();
        if !message.contains(&cause_message) {
            message = format!("{message}: {cause_message}");
        }
        source = cause.source();
    }
    message
}

async fn connect(endpoint: &Endpoint, timeout: Duration) -> Result<DockerConnection, EnvError> {
    let reason = match tokio::time::timeout(timeout, handshake(endpoint)).await {
        Ok(Ok(connected)) => return Ok(connected),
        Ok(Err(error)) => error_chain(&error),
        Err(_) => format!("no response within {timeout:?}"),
    };
    Err(connection_error(format!("{endpoint}: {reason}; {}", remedy(endpoint, &reason))))
}

pub(crate) async fn inspect_image(docker: &Docker, name: &str) -> Result<ImageInspect, Error> {
    docker.inspect_image(name, None::<InspectImageOptions>).await
}

fn connection_error(reason: impl std::fmt::Display) -> EnvError {
    EnvError::new("cannot connect to Docker", reason)
}

async fn handshake(endpoint: &Endpoint) -> Result<DockerConnection, Error> {
    // Engines refuse API versions that are too old or too new for them.
    let docker = client(endpoint)?.negotiate_version().await?;
    let response = docker.version().await?;
    let version = response.version.unwrap_or_default();
    let version = format!("{version} (API {})", response.api_version.unwrap_or_default());
    Ok(DockerConnection { docker, version, endpoint: endpoint.clone() })
}

fn client(endpoint: &Endpoint) -> Result<Docker, Error> {
    let host = endpoint.host.as_str();
    if host.starts_with("unix://") {
        return Docker::connect_with_unix(host, REQUEST_TIMEOUT_S, API_DEFAULT_VERSION);
    }
    if endpoint.tcp_address().is_none() {
        return Err(Error::UnsupportedURISchemeError { uri: host.to_owned() });
    }
    let Some(folder) = &endpoint.certificates else {
        return Docker::connect_with_http(host, REQUEST_TIMEOUT_S, API_DEFAULT_VERSION);
    };
    let [key, cert, ca] = ["key.pem", "cert.pem", "ca.pem"].map(|name| folder.join(name));
    Docker::connect_with_ssl(host, &key, &cert, &ca, REQUEST_TIMEOUT_S, API_DEFAULT_VERSION)
}

fn remedy(endpoint: &Endpoint, reason: &str) -> String {
    if endpoint.host.starts_with("unix://") {
        let remedy = if reason.contains("Permission denied") {
            "add this user to the group that owns the socket and log in again (in a container, \
             use `--group-add`), or set DOCKER_HOST to a rootless engine"
        } else {
            "start Docker or `podman system service`, or set DOCKER_HOST"
        };
        return remedy.to_owned();
    }
    match (endpoint.tcp_address(), &endpoint.certificates) {
        (None, _) => format!("use a unix:// or tcp:// address, or {RUNNER_IMAGE_ADVICE}"),
        (Some(_), Some(folder)) => format!(
            "check that the engine is running, that its certificate covers this address, and that \
             ca.pem, cert.pem and key.pem in {} are readable and belong to it",
            folder.display()
        ),
        (Some(_), None) => String::from(
            "start the engine or correct DOCKER_HOST; if the engine requires TLS, set \
             DOCKER_TLS_VERIFY=1 and DOCKER_CERT_PATH",
        ),
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use base64::prelude::{BASE64_STANDARD, Engine};

    use super::*;

    fn at(host: &str) -> Endpoint {
        Endpoint { host: host.to_owned(), certificates: None, context: None }
    }

    #[tokio::test]
    async fn a_silent_engine_times_out_with_and_without_tls() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let mut endpoint = at(&format!("tcp://{}", listener.local_addr().expect("an address")));
        let folder = tempfile::TempDir::new().expect("a folder");
        let authority = rcgen::generate_simple_self_signed([]).expect("a certificate").cert;
        let encoded = BASE64_STANDARD.encode(authority.der());
        let pem = format!("-----BEGIN CERTIFICATE-----\n{encoded}\n-----END CERTIFICATE-----\n");
        std::fs::write(folder.path().join("ca.pem"), pem).expect("written");
        for (certificates, fix) in [(None, "DOCKER_HOST"), (Some(folder.path()), "key.pem")] {
            endpoint.certificates = certificates.map(std::path::Path::to_path_buf);
            let error = connect(&endpoint, Duration::from_millis(50))
                .await
                .expect_err("silent")
                .to_string();
            assert!(error.contains("no response within 50ms") && error.contains(fix), "{error}");
        }
    }

    #[test]
    fn the_remedy_fits_the_cause() {
        assert!(remedy(&at("unix:///a"), "Permission denied (os error 13)").contains("group"));
        assert!(remedy(&at("unix:///a"), "Socket not found").contains("start Docker"));
        assert!(remedy(&at("ssh://build"), "").contains("runner image"));
    }
}
