//! Fuzzes the readers of properties files and of a JKS truststore. An input fails if it panics, if
//! an error has the password, if a part of a wrapped password passes for a key, or if its encoding
//! changes its text.

mod chance;
#[allow(dead_code)]
#[path = "../../src/servers/brokers/external/client_properties.rs"]
mod client_properties;
mod harness;
#[path = "../../src/servers/brokers/external/jks.rs"]
mod jks;
#[path = "../../src/names/key_filter.rs"]
mod key_filter;
#[allow(dead_code)]
#[path = "../../src/names/properties.rs"]
mod properties;
#[allow(dead_code)]
#[path = "../../src/plan/server_config/types.rs"]
mod types;
#[allow(dead_code, unused_imports)]
#[path = "../../src/names/user_file/mod.rs"]
mod user_file;

/// The path under which `client_properties` finds this module in the library.
mod names {
    pub(crate) use crate::properties;
}

use std::process::ExitCode;

use chance::Rng;
use client_properties::{ClientProperties, PropertiesError};
use key_filter::KeyFilter;

const PROPERTIES: &[u8] = include_bytes!("../../fixtures/clusters/client.properties");
const TRUSTSTORE: &[u8] = include_bytes!("../../fixtures/clusters/truststore.jks");
const PART_OF_PASSWORD: &str = "Zq7x";
const INSERTIONS: &str = "|\\|\\\\|\\\n|\r|\n|\"|'|=|:|;| |#|é|\\u|\\ud83d|${|://|\u{feff}|\
                          \nsasl.password=Zq7x|\nssl.ca.pem=-----BEGIN";
const SERVER_PROPERTIES: &[u8] = b"log.segment.bytes=1048576\nlog.cleanup.policy=compact,delete\n\
    log.cleaner.min.cleanable.ratio=0.5d\nlog.retention.ms=${env:Zq7x}\ncompression.type=zstd\n\
    maxMessageSize=\ngcWaitTime=0xff\nisThrottleByBytes=no\nssl.key.password=Zq7x\n";
const SECRET_KEYS: [&str; 4] = ["ssl.key.password", "tokenSecretKey", "#authParams", "vendorBlob"];
const SECRET_PARTS: [&str; 12] =
    ["ab", "Zq", "7", ".x", "-", "/", "=", "==", "=5", ":", "#", "a b"];

fn main() -> ExitCode {
    harness::run("properties", check_input)
}

fn check_input(rng: &mut Rng) {
    let _ = jks::certificates(&mutated(TRUSTSTORE, rng));
    let bytes = mutated(PROPERTIES, rng);
    if let Ok(text) = user_file::decode(&bytes)
        && let Err(error) = read(&text)
    {
        assert!(!format!("{error} {error:?}").contains(PART_OF_PASSWORD));
    }
    check_encodings(&String::from_utf8_lossy(&bytes));
    check_server_values(rng);
    check_wrapped_secret(rng);
}

fn check_encodings(text: &str) {
    let with_bom = format!("\u{feff}{text}");
    let utf16: Vec<u8> = with_bom.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let expected = (!text.contains('\0')).then_some(text);
    for bytes in [with_bom.as_bytes(), utf16.as_slice()] {
        assert_eq!(user_file::decode(bytes).ok().as_deref(), expected);
    }
}

/// A value that some version accepts is no error before the version is known.
fn check_server_values(rng: &mut Rng) {
    let file = mutated(SERVER_PROPERTIES, rng);
    for entry in properties::parse(&String::from_utf8_lossy(&file)).unwrap_or_default() {
        let refuses =
            |version| types::expected_instead(&entry.key, &entry.value, version).is_some();
        assert!(!refuses(None) || (refuses(Some("3.7.0")) && refuses(Some("4.4.0"))));
    }
}

fn check_wrapped_secret(rng: &mut Rng) {
    let key = SECRET_KEYS[rng.below(SECRET_KEYS.len())];
    let mut text = format!("{key}=");
    text.push_str(["", "x"][rng.below(2)]);
    text.push('\n');
    for _ in 0..rng.below(30) {
        text.push_str(SECRET_PARTS[rng.below(SECRET_PARTS.len())]);
        text.push_str(["", "", "\n", "\r\n  "][rng.below(4)]);
    }
    let mut filter = KeyFilter::default();
    for entry in properties::parse(&text).unwrap_or_default() {
        assert!(!filter.may_print(&entry, false) || entry.line == Some(1), "{text:?}");
    }
}

fn read(text: &str) -> Result<(), PropertiesError> {
    let file = ClientProperties::parse(text)?;
    let _ = (file.addresses(), file.mechanism(), file.truststore(), file.inline_certificates());
    file.login("username")?;
    file.login("password")?;
    file.security_protocol().map(drop)
}

fn mutated(original: &[u8], rng: &mut Rng) -> Vec<u8> {
    let insertions: Vec<&str> = INSERTIONS.split('|').collect();
    let mut file = original.to_vec();
    for _ in 0..rng.below(6) {
        let offset = rng.below(file.len());
        let end = file.len().min(offset + rng.below(4));
        let replacement = match rng.below(4) {
            0 => vec![rng.below(256) as u8],
            _ => rng.choose(&insertions).as_bytes().to_vec(),
        };
        file.splice(offset..end, replacement);
    }
    file
}
