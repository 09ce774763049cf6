//! Determines the version of a Kafka broker from the jar names in its running container, because
//! no request returns it. The pin is what is being checked, so it is not a fallback.

use std::ops::RangeInclusive;

use kafka_protocol::messages::{ApiKey, ApiVersionsRequest, ApiVersionsResponse};

use super::broker_error;
use super::client::REQUEST_TIMEOUT;
use super::request::{RequestError, send_request};
use crate::names::EvidenceSource;
use crate::servers::brokers::{Attestation, BrokerError};

/// The command that prints the hash and name of each Kafka jar in the container.
pub(super) fn jar_hash_command() -> Vec<String> {
    let script = "cd /opt/kafka/libs && sha256sum kafka_2.13-*.jar kafka-clients-*.jar";
    ["sh", "-c", script].map(str::to_owned).to_vec()
}

/// Reads the version and hash from the output of `jar_hash_command`.
pub(super) fn from_jars(output: &str) -> Result<Attestation, BrokerError> {
    let failed = |detail: String| Err(broker_error("read the version", &detail));
    let (servers, clients): (Vec<Jar<'_>>, Vec<Jar<'_>>) =
        output.lines().filter_map(parse_jar).partition(|jar| jar.is_server);
    let [server] = servers.as_slice() else {
        let excerpt: String = output.chars().take(200).collect();
        return failed(format!("expected one server jar, found {} in: {excerpt}", servers.len()));
    };
    if let Some(client) = clients.iter().find(|jar| jar.version != server.version) {
        return failed(format!("version mismatch between {} and {}", client.name, server.name));
    }
    let artifact = Some(format!("{} sha256:{}", server.name, server.sha256));
    Ok(Attestation { artifact, ..Attestation::new(server.version, EvidenceSource::Artifact) })
}

struct Jar<'a> {
    is_server: bool,
    name: &'a str,
    version: &'a str,
    sha256: &'a str,
}

/// Parses `<64 hex>  kafka_2.13-4.3.1.jar`. A path or `sha256sum`'s `*` may precede the name.
fn parse_jar(line: &str) -> Option<Jar<'_>> {
    let (sha256, path) = line.trim().split_once(char::is_whitespace)?;
    let is_hash = sha256.len() == 64 && sha256.bytes().all(|byte| byte.is_ascii_hexdigit());
    let name = path.trim().trim_start_matches('*').rsplit('/').next()?;
    let stem = name.strip_suffix(".jar")?;
    let (is_server, version) = match stem.strip_prefix("kafka_2.13-") {
        Some(version) => (true, version),
        None => (false, stem.strip_prefix("kafka-clients-")?),
    };
    let is_version = version.starts_with(|c: char| c.is_ascii_digit())
        && version.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-".contains(&byte));
    // A jar such as `kafka_2.13-4.3.1-test.jar` is not the server.
    let classifiers = ["-test", "-sources", "-javadoc", "-scaladoc"];
    let has_classifier = classifiers.iter().any(|classifier| version.ends_with(classifier));
    (is_hash && is_version && !has_classifier).then_some(Jar { is_server, name, version, sha256 })
}

pub(super) async fn api_versions(address: &str) -> Result<ApiVersionsResponse, RequestError> {
    send_request(address, ApiVersionsRequest::default(), 0, REQUEST_TIMEOUT).await
}

/// The key of each API, and its versions.
pub(crate) type ServedVersions = Vec<(i16, RangeInclusive<i16>)>;

/// `None` if the broker does not respond.
pub(crate) async fn served_versions(address: &str) -> Option<ServedVersions> {
    let apis = api_versions(address).await.ok()?.api_keys;
    Some(apis.iter().map(|api| (api.api_key, api.min_version..=api.max_version)).collect())
}

/// Whether the server offers this version of a request. It closes the connection on any other.
pub(super) fn offers(response: &ApiVersionsResponse, key: ApiKey, version: i16) -> bool {
    let api = response.api_keys.iter().find(|api| api.api_key == key as i16);
    api.is_some_and(|api| (api.min_version..=api.max_version).contains(&version))
}

/// For example `api keys: 66, highest 92`.
pub(super) fn summarize(response: &ApiVersionsResponse) -> Result<String, RequestError> {
    if response.error_code != 0 {
        return Err(RequestError::ApiVersions);
    }
    let highest = response.api_keys.iter().map(|api| api.api_key).max().unwrap_or_default();
    Ok(format!("api keys: {}, highest {highest}", response.api_keys.len()))
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::api_versions_response::ApiVersion;

    use super::*;

    fn line(name: &str) -> String {
        format!("{}  {name}\n", "0a".repeat(32))
    }

    #[test]
    fn the_version_is_read_from_the_server_jar() {
        let output = line("kafka_2.13-4.3.1.jar") + &line("kafka-clients-4.3.1.jar");
        let attestation = from_jars(&output).unwrap();
        assert_eq!(attestation.version, "4.3.1");
        assert_eq!(attestation.grade, EvidenceSource::Artifact);
        let artifact = attestation.artifact.unwrap();
        assert_eq!(artifact, format!("kafka_2.13-4.3.1.jar sha256:{}", "0a".repeat(32)));
        let rc = from_jars(&line("/opt/kafka/libs/kafka_2.13-4.4.0-rc1.jar")).unwrap();
        assert_eq!(rc.version, "4.4.0-rc1");
    }

    #[test]
    fn output_without_exactly_one_valid_version_is_rejected() {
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
    fn a_request_is_offered_only_within_its_versions() {
        let heartbeat = ApiVersion::default().with_api_key(12).with_min_version(1);
        let apis = vec![heartbeat.with_max_version(3)];
        let response = ApiVersionsResponse::default().with_api_keys(apis);
        let offered = [0, 1, 3, 4].map(|version| offers(&response, ApiKey::Heartbeat, version));
        assert_eq!(offered, [false, true, true, false]);
        assert!(!offers(&response, ApiKey::DeleteGroups, 1));
    }

    #[test]
    fn a_response_with_an_error_code_is_rejected() {
        assert!(summarize(&ApiVersionsResponse::default().with_error_code(35)).is_err());
    }
}
