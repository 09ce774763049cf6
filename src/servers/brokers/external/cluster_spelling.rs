//! Gives the keys and keywords of a cluster file their canonical spelling, as in suites. Names,
//! paths and addresses are never changed, and every line keeps its number.

use std::collections::BTreeMap;

use crate::suite::loading::notation::{self, is_same_keyword};
use crate::suite::loading::source::{SourceFile, YamlStep};

/// The keys at any depth.
const KEYS: [&str; 31] = [
    "broker",
    "vendor",
    "vendor_version",
    "storage",
    "started_with",
    "commands",
    "stop",
    "kill",
    "start",
    "version",
    "address",
    "properties_file",
    "prefix",
    "tls",
    "ca_file",
    "sasl",
    "mechanism",
    "username",
    "password_env",
    "password_file",
    "replication_factor",
    "admin_address",
    "tenant",
    "token_env",
    "token_file",
    "settings",
    "group.min.session.timeout.ms",
    "auto.create.topics.enable",
    "log.cleaner.backoff.ms",
    "keepAliveIntervalSeconds",
    "delayedDeliveryTickTimeMillis",
];
const BROKERS: [&str; 2] = ["kafka", "pulsar"];
const MECHANISMS: [&str; 3] = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"];

/// Invalid YAML is returned unchanged, so that the caller's parser reports it.
pub(super) fn respell(text: &str) -> String {
    let mut respelled = text.to_owned();
    let Ok(source) = SourceFile::new(String::new(), String::new(), text.to_owned()) else {
        return respelled;
    };
    let mut edits_by_offset = BTreeMap::new();
    source.visit(&mut |path, range| {
        let (written, canonical) = match path {
            [.., YamlStep::Key(key)] => (*key, find_keyword(&KEYS, key)),
            [.., YamlStep::Key(key), YamlStep::Word(value)] => {
                (*value, canonical_value(key, value))
            }
            _ => return,
        };
        let Some(canonical) = canonical else { return };
        let token = text.get(range.clone()).unwrap_or_default();
        let unquoted = token.trim_start_matches(['"', '\'']);
        if unquoted.starts_with(written) {
            edits_by_offset.insert(range.end - unquoted.len(), (written.len(), canonical));
        }
    });
    // From the end, so that the other offsets stay valid.
    for (offset, (length, canonical)) in edits_by_offset.into_iter().rev() {
        respelled.replace_range(offset..offset + length, &canonical);
    }
    respelled
}

fn canonical_value(key: &str, value: &str) -> Option<String> {
    match find_keyword(&KEYS, key)?.as_str() {
        "broker" => find_keyword(&BROKERS, value),
        "mechanism" => find_keyword(&MECHANISMS, value),
        "tls" | "auto.create.topics.enable" => notation::boolean(value),
        "version" => notation::strip_version_prefix(value).map(str::to_owned),
        name => notation::duration(value, notation::unit_ms(name)),
    }
}

fn find_keyword(keywords: &[&str], written: &str) -> Option<String> {
    let keyword = keywords.iter().find(|keyword| is_same_keyword(keyword, written))?;
    Some((*keyword).to_owned())
}
