//! Reads the connection settings in a Kafka client's properties, with the keys of Java and of
//! librdkafka. No error quotes a value, because a stray backslash joins a password to any of them.
//!
//! `ci/fuzz/properties.rs` includes this module, so it uses little of the crate.

use std::sync::LazyLock;

use regex::Regex;

use crate::names::properties::{self, Entry, InvalidEscape};

const CLIENT_CERTIFICATE_KEYS: [&str; 4] =
    ["ssl.keystore.location", "ssl.keystore.key", "ssl.key.location", "ssl.key.pem"];

static PROPERTY_LINE: LazyLock<Regex> =
    LazyLock::new(|| pattern(r"(?mR)^\s*([\w.-]+\s*=|(bootstrap|sasl|security|ssl)\.)"));
static JAAS_OPTION: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r#"(\w+)\s*=\s*(?:"((?:\\.|[^"\\])*)"|'((?:\\.|[^'\\])*)'|([^\s;"']+))"#)
});
static PLACEHOLDER: LazyLock<Regex> = LazyLock::new(|| pattern(r"^(\$\{.+\}|\{\{.+\}\})$"));

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("a valid pattern")
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum PropertiesError {
    #[error(transparent)]
    Escape(#[from] InvalidEscape),
    #[error("`bootstrap.servers` is missing or invalid; set it to HOST:PORT")]
    Address,
    #[error("invalid `security.protocol`; use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")]
    Protocol,
    #[error("`security.protocol` has a `#` comment in its value; move it to a line of its own")]
    ProtocolComment,
    #[error(
        "no {0} found in `sasl.jaas.config`; write {0}=\"…\", close each quote, and end each \
         continued line with a backslash that no space follows"
    )]
    JaasLogin(&'static str),
    #[error(
        "`sasl.mechanism` is missing or unsupported; use PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512"
    )]
    Mechanism,
    #[error("no {0} found; set it in `sasl.jaas.config`, or as `sasl.{0}`")]
    Login(&'static str),
    #[error("the {0} is a placeholder; write the value, or set `sasl` in a YAML cluster file")]
    Placeholder(&'static str),
    #[error("client certificates are not supported; use a listener with SASL")]
    ClientCertificate,
    #[error("`ssl.ca.location` or `ssl.truststore.location` names no existing file; correct it")]
    MissingTruststore,
}

/// The entries of a client properties file. It has no `Debug`, which would print the password.
pub(super) struct ClientProperties(Vec<Entry>);

pub(super) struct SecurityProtocol {
    pub(super) has_tls: bool,
    pub(super) has_sasl: bool,
}

/// Such files have many extensions, so the content tells them from a YAML cluster file.
pub(super) fn is_properties(text: &str) -> bool {
    let is_yaml = text.lines().any(|line| line.to_lowercase().starts_with("broker:"));
    !is_yaml && PROPERTY_LINE.is_match(text)
}

impl ClientProperties {
    pub(super) fn parse(text: &str) -> Result<Self, PropertiesError> {
        let mut escaped = String::new();
        for line in text.split_inclusive(['\n', '\r']) {
            // Only librdkafka has these keys, and its tools take a backslash literally.
            let has_key = |key: &str| line.trim_start().starts_with(key);
            if has_key("sasl.username") || has_key("sasl.password") {
                escaped.push_str(&line.replace('\\', r"\\"));
            } else {
                escaped.push_str(line);
            }
        }
        Ok(Self(properties::parse(&escaped)?))
    }

    /// The value of the first of these keys that has one. Of duplicates, the last counts.
    fn get(&self, keys: &[&str]) -> Option<&str> {
        keys.iter().find_map(|key| {
            let entry = self.0.iter().rfind(|entry| entry.key.eq_ignore_ascii_case(key))?;
            Some(entry.value.as_str()).filter(|value| !value.is_empty())
        })
    }

    /// Separated by commas, and without the listener names that clients accept before a host.
    pub(super) fn addresses(&self) -> String {
        let list = self.get(&["bootstrap.servers", "metadata.broker.list"]).unwrap_or_default();
        let urls = list.split([',', ' ', '"', '\'']).filter(|url| !url.is_empty());
        let addresses = urls.map(|url| url.split_once("://").map_or(url, |(_, address)| address));
        Vec::from_iter(addresses).join(",")
    }

    pub(super) fn security_protocol(&self) -> Result<SecurityProtocol, PropertiesError> {
        let name = self.get(&["security.protocol"]).unwrap_or("PLAINTEXT").to_uppercase();
        let (has_tls, has_sasl) = match name.as_str() {
            "PLAINTEXT" => (false, false),
            "SSL" if self.get(&CLIENT_CERTIFICATE_KEYS).is_some() => {
                return Err(PropertiesError::ClientCertificate);
            }
            "SSL" => (true, false),
            "SASL_PLAINTEXT" => (false, true),
            "SASL_SSL" => (true, true),
            _ if name.contains('#') => return Err(PropertiesError::ProtocolComment),
            _ => return Err(PropertiesError::Protocol),
        };
        Ok(SecurityProtocol { has_tls, has_sasl })
    }

    pub(super) fn mechanism(&self) -> String {
        self.get(&["sasl.mechanism", "sasl.mechanisms"]).unwrap_or_default().to_uppercase()
    }

    /// `name` is `username` or `password`.
    pub(super) fn login(&self, name: &'static str) -> Result<String, PropertiesError> {
        let jaas = self.get(&["sasl.jaas.config"]);
        let of_java = jaas.and_then(|jaas| jaas_option(jaas, name));
        let key = format!("sasl.{name}");
        let of_librdkafka = self.get(&[key.as_str()]).map(String::from);
        let missing = match jaas {
            Some(_) => PropertiesError::JaasLogin(name),
            None => PropertiesError::Login(name),
        };
        let value = of_java.or(of_librdkafka).ok_or(missing)?;
        if PLACEHOLDER.is_match(&value) {
            return Err(PropertiesError::Placeholder(name));
        }
        Ok(value)
    }

    /// `None` stands for the system's certificates, which librdkafka calls `probe`.
    pub(super) fn truststore(&self) -> Option<&str> {
        self.get(&["ssl.ca.location", "ssl.truststore.location"]).filter(|path| *path != "probe")
    }

    /// Java writes that as an empty algorithm, and librdkafka as `none`.
    pub(super) fn ignores_host_name(&self) -> bool {
        let key = "ssl.endpoint.identification.algorithm";
        let entry = self.0.iter().rfind(|entry| entry.key.eq_ignore_ascii_case(key));
        entry.is_some_and(|entry| ["", "none"].contains(&entry.value.trim()))
    }

    /// Restores the line breaks around each certificate, which continuation lines remove.
    pub(super) fn inline_certificates(&self) -> Option<String> {
        let pem = self.get(&["ssl.ca.pem", "ssl.truststore.certificates"])?;
        let pem = pem.replace("CERTIFICATE-----", "CERTIFICATE-----\n");
        Some(pem.replace("-----BEGIN", "\n-----BEGIN").replace("-----END", "\n-----END"))
    }
}

/// JAAS has escapes of its own, within those of the properties file.
fn jaas_option(jaas: &str, name: &str) -> Option<String> {
    let option = JAAS_OPTION.captures_iter(jaas).find(|option| option[1] == *name)?;
    let mut characters = option.iter().skip(2).flatten().next()?.as_str().chars();
    let mut value = String::new();
    while let Some(character) = characters.next() {
        value.push(match character {
            '\\' => properties::unescaped(characters.next()?),
            other => other,
        });
    }
    Some(value)
}
