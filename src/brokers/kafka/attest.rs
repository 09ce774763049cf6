//! Which Kafka answers: no request names the software's version, so its jar does.
//! The output of `sha256sum` in the running container and an ApiVersions answer come in, an
//! attestation comes out. It must never take the pin for an answer.

use std::time::Duration;

use kafka_protocol::messages::{ApiVersionsRequest, ApiVersionsResponse};

use super::wire::call;
use crate::brokers::Attestation;
use crate::names::Grade;

/// Prints hash and path of the server's jars, from inside the container.
pub(super) fn command() -> Vec<String> {
    let script = "cd /opt/kafka/libs && sha256sum kafka_2.13-*.jar kafka-clients-*.jar";
    ["sh", "-c", script].map(str::to_owned).to_vec()
}

/// Version and hash from the output of [`command`]; `Err` says what is wrong with it.
pub(super) fn from_jars(output: &str) -> Result<Attestation, String> {
    let mut servers = Vec::new();
    let mut clients = Vec::new();
    for line in output.lines() {
        let Some(jar) = jar_of(line) else { continue };
        match jar {
            Jar { server: true, .. } => servers.push(jar),
            _ => clients.push(jar),
        }
    }
    let [server] = servers.as_slice() else {
        let shown: String = output.chars().take(200).collect();
        return Err(format!("expected one server jar, found {} in: {shown}", servers.len()));
    };
    if let Some(other) = clients.iter().find(|jar| jar.version != server.version) {
        return Err(format!("version mismatch between {} and {}", other.name, server.name));
    }
    Ok(Attestation {
        version: server.version.to_owned(),
        grade: Grade::Artifact,
        artifact: Some(format!("{} sha256:{}", server.name, server.sha256)),
        plausibility: None,
    })
}

#[derive(Debug, PartialEq, Eq)]
struct Jar<'a> {
    server: bool,
    name: &'a str,
    version: &'a str,
    sha256: &'a str,
}

/// `<64 hex>  kafka_2.13-4.3.1.jar`, also with a path or `sha256sum`'s `*` before the name.
fn jar_of(line: &str) -> Option<Jar<'_>> {
    let (sha256, path) = line.trim().split_once(char::is_whitespace)?;
    let hex = sha256.len() == 64 && sha256.bytes().all(|b| b.is_ascii_hexdigit());
    let name = path.trim().trim_start_matches('*').rsplit('/').next()?;
    let stem = name.strip_suffix(".jar")?;
    let (server, version) = match stem.strip_prefix("kafka_2.13-") {
        Some(version) => (true, version),
        None => (false, stem.strip_prefix("kafka-clients-")?),
    };
    let plain = version.bytes().all(|b| b.is_ascii_alphanumeric() || b".-".contains(&b));
    // `kafka_2.13-4.3.1-test.jar` and `-sources` are not the server.
    let named = ["-test", "-sources", "-javadoc", "-scaladoc"].iter().any(|x| version.ends_with(x));
    (hex && plain && !named && version.starts_with(|c: char| c.is_ascii_digit())).then_some(Jar {
        server,
        name,
        version,
        sha256,
    })
}

/// Sends ApiVersions and summarises the response, for example `api keys: 66, highest 92`.
pub(super) async fn api_versions(address: &str, timeout: Duration) -> Result<String, String> {
    let response = call(address, ApiVersionsRequest::default(), 0, timeout).await?;
    summarize(&response)
}

fn summarize(response: &ApiVersionsResponse) -> Result<String, String> {
    if response.error_code != 0 {
        return Err(String::from("invalid ApiVersions response"));
    }
    let highest = response.api_keys.iter().map(|api| api.api_key).max().unwrap_or_default();
    Ok(format!("api keys: {}, highest {highest}", response.api_keys.len()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use kafka_protocol::messages::api_versions_response::ApiVersion;

    use super::*;

    fn line(name: &str) -> String {
        format!("{}  {name}\n", "0a".repeat(32))
    }

    #[test]
    fn the_server_s_jar_names_the_version() {
        let output = line("kafka_2.13-4.3.1.jar") + &line("kafka-clients-4.3.1.jar");
        let attestation = from_jars(&output).unwrap();
        assert_eq!(attestation.version, "4.3.1");
        assert_eq!(attestation.grade, Grade::Artifact);
        let artifact = attestation.artifact.unwrap();
        assert_eq!(artifact, format!("kafka_2.13-4.3.1.jar sha256:{}", "0a".repeat(32)));
        let rc = from_jars(&line("/opt/kafka/libs/kafka_2.13-4.4.0-rc1.jar")).unwrap();
        assert_eq!(rc.version, "4.4.0-rc1");
    }

    #[test]
    fn what_does_not_name_one_version_is_refused() {
        let two = line("kafka_2.13-4.3.1.jar") + &line("kafka_2.13-4.4.0.jar");
        let mixed = line("kafka_2.13-4.3.1.jar") + &line("kafka-clients-4.2.0.jar");
        let hashless = "deadbeef  kafka_2.13-4.3.1.jar\n".to_owned();
        let hostile = line("kafka_2.13-4.3.1\u{1b}[2J.jar");
        let tests = line("kafka_2.13-4.3.1-test.jar");
        let empty = String::new();
        let no_version = line("kafka_2.13-.jar");
        for output in [two, mixed, hashless, hostile, tests, empty, no_version] {
            assert!(from_jars(&output).is_err(), "{output:?}");
        }
    }

    #[test]
    fn api_versions_are_counted() {
        let apis = [68, 1].map(|key| ApiVersion::default().with_api_key(key));
        let response = ApiVersionsResponse::default().with_api_keys(apis.to_vec());
        assert_eq!(summarize(&response).unwrap(), "api keys: 2, highest 68");
    }

    #[test]
    fn a_response_with_an_error_code_is_rejected() {
        assert!(summarize(&ApiVersionsResponse::default().with_error_code(35)).is_err());
    }
}
