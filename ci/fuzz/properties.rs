//! Fuzzes the readers of a Kafka client's properties and JKS truststore. An input fails if it
//! panics, if an error has the password, or if its encoding changes its text.

mod chance;
#[allow(dead_code)]
#[path = "../../src/brokers/external/client_properties.rs"]
mod client_properties;
mod harness;
#[path = "../../src/brokers/external/jks.rs"]
mod jks;
#[allow(dead_code)]
#[path = "../../src/names/properties.rs"]
mod properties;
#[allow(dead_code, unused_imports)]
#[path = "../../src/user_file/mod.rs"]
mod user_file;

/// The path under which `client_properties` finds this module in the library.
mod names {
    pub(crate) use crate::properties;
}

use std::process::ExitCode;

use chance::Rng;
use client_properties::{ClientProperties, PropertiesError};

const PROPERTIES: &[u8] = include_bytes!("../../fixtures/clusters/client.properties");
const TRUSTSTORE: &[u8] = include_bytes!("../../fixtures/clusters/truststore.jks");
const PART_OF_PASSWORD: &str = "Zq7x";
const INSERTIONS: &str = "|\\|\\\\|\\\n|\r|\n|\"|'|=|:|;| |#|é|\\u|\\ud83d|${|://|\u{feff}|\
                          \nsasl.password=Zq7x|\nssl.ca.pem=-----BEGIN";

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
}

fn check_encodings(text: &str) {
    let with_bom = format!("\u{feff}{text}");
    let utf16: Vec<u8> = with_bom.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let expected = (!text.contains('\0')).then_some(text);
    for bytes in [with_bom.as_bytes(), utf16.as_slice()] {
        assert_eq!(user_file::decode(bytes).ok().as_deref(), expected);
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
