//! Pulls one image with the credentials of `docker login` or `DOCKER_AUTH_CONFIG`.

use bollard::BollardRequest;
use bollard::auth::DockerCredentials;
use bollard::query_parameters::CreateImageOptionsBuilder;
use docker_credential::{CredentialRetrievalError, DockerCredential};
use futures_util::TryStreamExt;
use serde_json::Value;

use super::ImageError;
use crate::host::containers::engine::DockerEngine;
use crate::host::env::EnvError;
use crate::host::env::docker::endpoint::cli_config;

/// The domain that an image name without one implies. It is used only to look up credentials.
const DEFAULT_DOMAIN: &str = "docker.io";

/// Why stored credentials cannot be read.
#[derive(Debug, thiserror::Error)]
enum LoginError {
    #[error("invalid DOCKER_AUTH_CONFIG: {0}")]
    InlineConfig(serde_json::Error),
    #[error(transparent)]
    ConfigFile(EnvError),
    /// The helper's output is left out: it could contain a secret, and this text goes into reports.
    #[error("`{helper}` returned none for {key}")]
    Helper { helper: String, key: String },
    #[error(transparent)]
    Retrieval(CredentialRetrievalError),
    #[error(transparent)]
    Task(tokio::task::JoinError),
}

/// `platform` defaults to the engine's. An error includes the registry's response and whether
/// credentials were sent.
pub(super) async fn pull(
    engine: &DockerEngine,
    name: &str,
    platform: Option<&str>,
) -> Result<(), ImageError> {
    let domain = domain_of(name).to_owned();
    let lookup = tokio::task::spawn_blocking(move || credentials(&domain)).await;
    // A broken credential helper must not prevent the pull of a public image.
    let (login, note) = match lookup.unwrap_or_else(|error| Err(LoginError::Task(error))) {
        Ok(Some(login)) => (Some(login), "stored credentials were used".to_owned()),
        Ok(None) => (None, "no `docker login` credentials for this registry".to_owned()),
        Err(reason) => (None, format!("no credentials were used: {reason}")),
    };
    let options = CreateImageOptionsBuilder::new().from_image(&tagged(name));
    let options = options.platform(platform.unwrap_or_default()).build();
    let docker = engine.docker().clone().with_request_modifier(url_safe_credentials);
    let steps = docker.create_image(Some(options), None, login).try_collect::<Vec<_>>().await;
    steps.map(drop).map_err(|error| ImageError::Pull { error: Box::new(error), credentials: note })
}

/// bollard writes standard base64, but the engine ignores credentials that are not base64url.
fn url_safe_credentials(mut request: BollardRequest) -> BollardRequest {
    if let Some(header) = request.headers_mut().get_mut("x-registry-auth") {
        let text = header.to_str().unwrap_or_default().replace('+', "-").replace('/', "_");
        if let Ok(value) = text.parse() {
            *header = value;
        }
        header.set_sensitive(true);
    }
    request
}

/// Without a tag or digest, the engine would pull every tag.
fn tagged(name: &str) -> String {
    let last_segment = name.rsplit('/').next().unwrap_or(name);
    if last_segment.contains(':') { name.to_owned() } else { format!("{name}:latest") }
}

fn domain_of(name: &str) -> &str {
    match name.split_once('/') {
        Some((first, _)) if first == "localhost" || first.contains(['.', ':']) => first,
        _ => DEFAULT_DOMAIN,
    }
}

fn credentials(domain: &str) -> Result<Option<DockerCredentials>, LoginError> {
    let inline = std::env::var("DOCKER_AUTH_CONFIG").unwrap_or_default();
    if !inline.is_empty() {
        let config: Value = serde_json::from_str(&inline).map_err(LoginError::InlineConfig)?;
        if let Some(login) = look_up(&config, domain)? {
            return Ok(Some(login));
        }
    }
    look_up(&cli_config().map_err(LoginError::ConfigFile)?, domain)
}

fn look_up(config: &Value, domain: &str) -> Result<Option<DockerCredentials>, LoginError> {
    if config.is_null() {
        return Ok(None);
    }
    // A helper needs the exact key that `docker login` stored, which can be a URL.
    let sections = [&config["credHelpers"], &config["auths"]];
    let mut keys = sections.into_iter().filter_map(Value::as_object).flat_map(|map| map.keys());
    let key = keys.find(|key| host_of(key) == host_of(domain)).map_or(domain, String::as_str);
    let login = DockerCredentials { serveraddress: Some(key.to_owned()), ..Default::default() };
    match docker_credential::get_credential_from_reader(config.to_string().as_bytes(), key) {
        Ok(DockerCredential::IdentityToken(token)) => {
            Ok(Some(DockerCredentials { identitytoken: Some(token), ..login }))
        }
        Ok(DockerCredential::UsernamePassword(user, secret)) => {
            Ok(Some(DockerCredentials { username: Some(user), password: Some(secret), ..login }))
        }
        Err(CredentialRetrievalError::NoCredentialConfigured) => Ok(None),
        Err(CredentialRetrievalError::HelperFailure { helper, .. }) => {
            Err(LoginError::Helper { helper, key: key.to_owned() })
        }
        Err(error) => Err(LoginError::Retrieval(error)),
    }
}

fn host_of(key: &str) -> &str {
    let address = key.split_once("://").map_or(key, |(_, rest)| rest);
    let host = address.split('/').next().unwrap_or(address);
    host.strip_prefix("index.").filter(|rest| *rest == DEFAULT_DOMAIN).unwrap_or(host)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_an_untagged_name_gets_latest() {
        assert_eq!(tagged("worker"), "worker:latest");
        assert_eq!(tagged("localhost:5000/worker"), "localhost:5000/worker:latest");
        for name in ["team/worker:1", "worker@sha256:00ff"] {
            assert_eq!(tagged(name), name);
        }
    }

    #[test]
    fn credentials_go_only_to_their_own_registry() {
        let default = format!("https://index.{DEFAULT_DOMAIN}/v1/");
        let config = json!({"auths": {
            (default): {"auth": "YTpi"},
            "images.example:5000": {"auth": "Yzpk"},
        }});
        let user = |name: &str| look_up(&config, domain_of(name)).expect("valid")?.username;
        assert_eq!(user("postgres:17.2").as_deref(), Some("a"));
        assert_eq!(user("apache/kafka:4.3.1").as_deref(), Some("a"));
        assert_eq!(user("images.example:5000/apache/kafka").as_deref(), Some("c"));
        assert_eq!(user("images.example/kafka"), None);
        assert_eq!(user("localhost/kafka"), None);
    }

    #[test]
    fn a_missing_helper_is_reported_and_a_missing_file_is_not() {
        assert!(look_up(&json!({"credsStore": "ackproof-absent"}), "localhost").is_err());
        assert_eq!(look_up(&Value::Null, "localhost").expect("no file"), None);
    }
}
