//! What a connection says about its client library, and the releases that this names.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use super::release::Release;

/// Real names and versions are far shorter.
const MAX_TEXT_CHARS: usize = 80;
const LIBRDKAFKA: &str = "librdkafka";
const PULSAR_CPP: &str = "pulsar-client-cpp";
/// The libraries whose default client id is `NAME-VERSION`, or `NAME-producer-NUMBER`.
const VERSIONED_CLIENT_IDS: [&str; 2] = ["aiokafka", "kafka-python"];
/// The end of kafka-go's default client id, which starts with the program's and the host's name.
const KAFKA_GO_CLIENT_ID: &str = "(github.com/segmentio/kafka-go)";
/// The default client ids without a version, and their libraries.
const PLAIN_CLIENT_IDS: [(&str, &str); 5] = [
    ("kafkajs", "kafkajs"),
    ("sarama", "sarama"),
    ("kgo", "franz-go"),
    ("rdkafka", LIBRDKAFKA),
    (KAFKA_GO_CLIENT_ID, "kafka-go"),
];
/// The start of each Pulsar client's `client_version`, and its library.
const PULSAR_PREFIXES: [(&str, &str); 5] = [
    ("Pulsar-Java-", "pulsar-client-java"),
    ("Pulsar-CPP-", PULSAR_CPP),
    ("Pulsar-Go-", "pulsar-client-go"),
    ("Pulsar Go ", "pulsar-client-go"),
    ("pulsar-rs-", "pulsar-rs"),
];
/// Any other suffix of a Pulsar client's version is the description that its user has set.
const PRERELEASE_STARTS: [&str; 6] = ["SNAPSHOT", "candidate", "pre", "rc", "M", "0."];

/// The text with which a client names itself, as it was sent.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub(crate) enum Software {
    /// From version 3 or later of Kafka's `ApiVersions`.
    Kafka { name: String, version: String },
    /// A library's default Kafka client id. Any other id is the user's data, and is not recorded.
    ClientId(String),
    /// The `client_version` of Pulsar's `CONNECT`.
    Pulsar(String),
    /// The connection has none of these.
    Unnamed,
}

/// A client library that has connected.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Library {
    /// By the name that pins give it. An unknown name is as sent. `None` if none was sent.
    pub(crate) product: Option<String>,
    pub(crate) version: Option<String>,
    /// The native library inside it, if the connection names both.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) native: Option<Release>,
}

fn limited_text(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    text.chars().filter(|character| !character.is_control()).take(MAX_TEXT_CHARS).collect()
}

/// `1.22.6` for `v1.22.6`. `None` for a placeholder such as `unknown`.
fn version_in(text: &str) -> Option<&str> {
    let version = text.strip_prefix('v').unwrap_or(text);
    version.starts_with(|first: char| first.is_ascii_digit()).then_some(version)
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

impl Software {
    pub(crate) fn of_api_versions(name: &[u8], version: &[u8]) -> Self {
        Self::Kafka { name: limited_text(name), version: limited_text(version) }
    }

    pub(crate) fn of_client_id(id: &[u8]) -> Self {
        if id.ends_with(KAFKA_GO_CLIENT_ID.as_bytes()) {
            return Self::ClientId(KAFKA_GO_CLIENT_ID.to_owned());
        }
        let id = limited_text(id);
        if Library::of_client_id(&id).is_some() { Self::ClientId(id) } else { Self::Unnamed }
    }

    pub(crate) fn of_pulsar(client_version: &[u8]) -> Self {
        Self::Pulsar(limited_text(client_version))
    }

    pub(crate) fn library(&self) -> Library {
        match self {
            Self::Kafka { name, version } => Library::of_api_versions(name, version),
            Self::ClientId(id) => Library::of_client_id(id).unwrap_or_default(),
            Self::Pulsar(client_version) => Library::of_pulsar(client_version),
            Self::Unnamed => Library::default(),
        }
    }
}

impl Library {
    fn new(product: &str, version: Option<&str>) -> Self {
        let product = Some(product.to_owned()).filter(|product| !product.is_empty());
        let version = version.filter(|version| product.is_some() && !version.is_empty());
        Self { product, version: version.map(str::to_owned), native: None }
    }

    fn around_librdkafka(product: &str, version: Option<&str>, native_version: &str) -> Self {
        let native = version_in(native_version).map(|version| Release::new(LIBRDKAFKA, version));
        Self { native, ..Self::new(product, version.and_then(version_in)) }
    }

    fn of_api_versions(name: &str, version: &str) -> Self {
        let with_both_versions = |product: &str, separator: &str| {
            let (own, native) = version.split_once(separator).unwrap_or(("", version));
            Self::around_librdkafka(product, Some(own), native)
        };
        match name {
            "apache-kafka-java" => Self::new("kafka-clients", version_in(version)),
            "kgo" => Self::new("franz-go", version_in(version)),
            // Sarama sends the version of the program's main module, and not its own.
            "sarama" => Self::new(name, None),
            "confluent-kafka-python" => with_both_versions("confluent-kafka", "-rdkafka-"),
            "confluent-kafka-javascript" => with_both_versions(name, "-librdkafka-"),
            "confluent-kafka-go" | "confluent-kafka-dotnet" => {
                Self::around_librdkafka(name, None, version)
            }
            _ => Self::new(name, Some(version)),
        }
    }

    /// `None` unless the id is a library's default.
    fn of_client_id(id: &str) -> Option<Self> {
        if let Some((_, product)) = PLAIN_CLIENT_IDS.iter().find(|(default, _)| *default == id) {
            return Some(Self::new(product, None));
        }
        VERSIONED_CLIENT_IDS.into_iter().find_map(|product| {
            let rest = id.strip_prefix(product)?.strip_prefix('-')?;
            if rest.strip_prefix("producer-").is_some_and(is_number) {
                return Some(Self::new(product, None));
            }
            let is_version = matches!(Vec::from_iter(rest.splitn(3, '.'))[..], [major, minor, patch]
                if is_number(major) && is_number(minor) && is_python_patch(patch));
            is_version.then(|| Self::new(product, Some(rest)))
        })
    }

    fn of_pulsar(client_version: &str) -> Self {
        let known = PULSAR_PREFIXES.into_iter().find_map(|(prefix, product)| {
            let version = version_in(client_version.strip_prefix(prefix)?);
            Some(Self::new(product, version.map(without_description)))
        });
        known.unwrap_or_else(|| Self::new(client_version, None))
    }

    /// The library and its native one, as far as their versions were sent.
    pub(crate) fn releases(&self) -> Vec<Release> {
        let own = self.product.as_ref().zip(self.version.as_ref());
        let own = own.map(|(product, version)| Release::new(product, version));
        own.into_iter().chain(self.native.clone()).collect()
    }

    /// Whether it is a native library, and this wrapper would not have named itself.
    pub(crate) fn may_be_inside(&self, wrapper: &str) -> bool {
        let is_native = matches!(self.product.as_deref(), Some(LIBRDKAFKA | PULSAR_CPP));
        is_native && !wrapper.starts_with("confluent-kafka")
    }

    /// Each library once. One connection of a library can lack the version that another one sends.
    pub(crate) fn distinct(libraries: impl IntoIterator<Item = Self>) -> Vec<Self> {
        let all = BTreeSet::from_iter(libraries);
        let is_redundant = |library: &Self| {
            let mut same_product = all.iter().filter(|other| other.product == library.product);
            library.releases().is_empty() && same_product.any(|other| other != library)
        };
        let mut distinct = Vec::from_iter(all.iter().filter(|one| !is_redundant(one)).cloned());
        distinct.sort_by_key(|library| library.product.is_none());
        distinct
    }
}

/// Such as `0`, `0b1` or `0.dev3`.
fn is_python_patch(text: &str) -> bool {
    let suffix = text.trim_start_matches(|character: char| character.is_ascii_digit());
    let label = suffix.trim_end_matches(|character: char| character.is_ascii_digit());
    suffix.len() < text.len() && ["", "a", "b", "rc", ".dev", ".post"].contains(&label)
}

fn without_description(version: &str) -> &str {
    let Some((number, suffix)) = version.split_once('-') else { return version };
    let continues_word = |rest: &str| rest.starts_with(char::is_alphabetic);
    let mut rests = PRERELEASE_STARTS.iter().filter_map(|start| suffix.strip_prefix(start));
    if rests.any(|rest| !continues_word(rest)) { version } else { number }
}

impl fmt::Display for Library {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(product) = &self.product else {
            return formatter.write_str("a client that sends no name or version");
        };
        match (&self.version, &self.native) {
            (Some(version), None) => write!(formatter, "{product} {version}"),
            (Some(version), Some(native)) => write!(formatter, "{product} {version} with {native}"),
            (None, Some(native)) => write!(formatter, "{product} with {native}"),
            // An unknown Pulsar client has its version inside its name.
            (None, None) if product.contains(char::is_numeric) => formatter.write_str(product),
            (None, None) => write!(formatter, "{product} (sends no version)"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kafka(name: &str, version: &str) -> Library {
        Software::of_api_versions(name.as_bytes(), version.as_bytes()).library()
    }

    #[test]
    fn a_kafka_client_is_named_as_pins_name_it() {
        for (name, version, expected) in [
            ("apache-kafka-java", "4.3.1", "kafka-clients 4.3.1"),
            ("apache-kafka-java", "unknown", "kafka-clients (sends no version)"),
            ("kgo", "v1.22.6", "franz-go 1.22.6"),
            ("sarama", "v3.0.0", "sarama (sends no version)"),
            ("librdkafka", "2.12.1", "librdkafka 2.12.1"),
            ("confluent-kafka-go", "2.12.0", "confluent-kafka-go with librdkafka 2.12.0"),
            (
                "confluent-kafka-javascript",
                "1.6.0-librdkafka-2.12.0",
                "confluent-kafka-javascript 1.6.0 with librdkafka 2.12.0",
            ),
            ("own\nclient", "v7", "ownclient v7"),
            ("", "1", "a client that sends no name or version"),
        ] {
            assert_eq!(kafka(name, version).to_string(), expected);
        }
        let python = kafka("confluent-kafka-python", "2.16.2-rdkafka-2.16.0");
        let wrapper = Release::new("confluent-kafka", "2.16.2");
        assert_eq!(python.releases(), [wrapper, Release::new("librdkafka", "2.16.0")]);
        assert_eq!(kafka(&"é".repeat(500), "").product, Some("é".repeat(MAX_TEXT_CHARS)));
    }

    #[test]
    fn only_a_default_client_id_is_kept() {
        let of_id = |id: &str| Software::of_client_id(id.as_bytes());
        for (id, expected) in [
            ("aiokafka-0.15.0", "aiokafka 0.15.0"),
            ("aiokafka-0.15.0b1", "aiokafka 0.15.0b1"),
            ("kafka-python-producer-1", "kafka-python (sends no version)"),
            ("kafkajs", "kafkajs (sends no version)"),
        ] {
            assert_eq!(of_id(id).library().to_string(), expected);
        }
        for id in ["", "billing", "aiokafka-billing", "aiokafka-0.15.0-acme", "kafkajs-acme"] {
            assert_eq!(of_id(id), Software::Unnamed, "{id}");
        }
        let kafka_go = of_id("billing@host-7 (github.com/segmentio/kafka-go)");
        assert_eq!(kafka_go, Software::ClientId(KAFKA_GO_CLIENT_ID.to_owned()));
    }

    #[test]
    fn a_pulsar_version_ends_before_the_users_description() {
        for (sent, expected) in [
            ("Pulsar-CPP-v4.2.0", "pulsar-client-cpp 4.2.0"),
            ("Pulsar-Java-v4.2.4-premium", "pulsar-client-java 4.2.4"),
            ("Pulsar-Java-v5.0.0-M1", "pulsar-client-java 5.0.0-M1"),
            ("Pulsar-Go-v0.20.0", "pulsar-client-go 0.20.0"),
            ("Pulsar-Go-version-unknown", "pulsar-client-go (sends no version)"),
            ("pulsar-rs-v6.9.1", "pulsar-rs 6.9.1"),
            ("DotPulsar 4.3.0", "DotPulsar 4.3.0"),
        ] {
            assert_eq!(Software::of_pulsar(sent.as_bytes()).library().to_string(), expected);
        }
    }

    #[test]
    fn a_connection_without_a_version_adds_nothing_to_one_with_it() {
        let ids = ["billing", "aiokafka-producer-1", "aiokafka-0.15.0"];
        let libraries = ids.map(|id| Software::of_client_id(id.as_bytes()).library());
        let [unnamed, _, consumer] = libraries.clone();
        assert_eq!(Library::distinct(libraries), [consumer, unnamed]);
    }
}
