//! Reads the parts of a `--pin` value: `NAME=VERSION`, or `NAME=VERSION@PATH` for a local build.

use crate::names::BrokerKind;
use crate::suite::loading::notation::strip_version_prefix;

/// The name, and the version as a plan has it: without a `v` prefix or the path of a local build.
pub(crate) fn split(pin: &str) -> Option<(&str, &str)> {
    let (name, value) = pin.split_once('=')?;
    let version = value.split_once('@').map_or(value, |(version, _)| version);
    Some((name, strip_version_prefix(version).unwrap_or(version)))
}

pub(crate) fn broker_named(name: &str) -> Option<BrokerKind> {
    BrokerKind::ALL.into_iter().find(|broker| broker.to_string() == name)
}

pub(crate) fn is_of_broker(pin: &str, broker: BrokerKind) -> bool {
    pin.starts_with(&format!("{broker}="))
}
