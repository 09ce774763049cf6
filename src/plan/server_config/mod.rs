//! Gives the brokers of a plan the settings of the user's own configuration files.

mod obstacles;
mod reasons;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

pub(crate) use self::reasons::Reason;
use super::{Plan, ServerKey};
use crate::names::{BrokerKind, properties};
use crate::spec::swap::ServerUpgradePath;

/// Each version's configuration is stored in the `settings` of its `ServerKey` as JSON,
/// under this prefix followed by the pin.
const KEY_PREFIX: &str = "ackproof:config:";

/// What a run takes from one file. It has no value that is left out, because that can be a secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ServerConfig {
    pub(crate) file: String,
    pub(crate) broker: BrokerKind,
    pub(crate) applied: BTreeMap<String, String>,
    pub(crate) left_out: BTreeMap<Reason, BTreeSet<String>>,
}

/// No error quotes the file.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConfigError {
    #[error(transparent)]
    Escape(#[from] properties::InvalidEscape),
    #[error("line {line}: the server would not accept this value; expected {expected}")]
    Value { line: u64, expected: &'static str },
    #[error(
        "found no setting of Kafka or Pulsar; expected lines such as `log.retention.hours=168`, \
         as in server.properties, broker.conf or standalone.conf"
    )]
    NoSetting,
}

impl ServerConfig {
    pub(crate) fn parse(file: &str, text: &str) -> Result<Self, ConfigError> {
        let entries = properties::parse(text)?;
        let broker = reasons::broker_of(&entries).ok_or(ConfigError::NoSetting)?;
        // The last value of a key wins, and an empty one leaves the default.
        let mut by_key = BTreeMap::from_iter(entries.iter().map(|entry| (&entry.key, entry)));
        by_key.retain(|_, entry| !entry.value.is_empty());
        let mut applied = BTreeMap::new();
        let mut left_out: BTreeMap<Reason, BTreeSet<String>> = BTreeMap::new();
        for (key, entry) in by_key {
            let line = entry.line.unwrap_or_default();
            let by_name = reasons::of_key(broker, key);
            if by_name.is_none()
                && let Some(expected) = reasons::expected_instead(key, &entry.value)
            {
                return Err(ConfigError::Value { line, expected });
            }
            if let Some(value) = reasons::plain_value(&entry.value).filter(|_| by_name.is_none()) {
                applied.insert(key.clone(), value);
                continue;
            }
            // A stray line of a private key or a passphrase also parses as a key and a value.
            let is_name = entry.has_clear_separator && reasons::is_key_of(broker, key);
            let name = if is_name { key.clone() } else { format!("line {line}") };
            left_out.entry(by_name.unwrap_or(Reason::FreeText)).or_default().insert(name);
        }
        Ok(Self { file: file.to_owned(), broker, applied, left_out })
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &String> {
        self.applied.keys().chain(self.left_out.values().flatten())
    }
}

pub(super) fn is_config_setting(name: &str) -> bool {
    name.starts_with(KEY_PREFIX)
}

impl ServerKey {
    pub(crate) fn config_of(&self, pin: &str) -> Option<ServerConfig> {
        serde_json::from_str(self.settings.get(&format!("{KEY_PREFIX}{pin}"))?).ok()
    }

    /// One for each version that it runs.
    pub(crate) fn configs(&self) -> impl Iterator<Item = (&String, ServerConfig)> {
        let pins = std::iter::once(&self.pin).chain(&self.then);
        pins.filter_map(|pin| Some((pin, self.config_of(pin)?)))
    }

    /// The user's settings for its current version, overridden by those of the scenario.
    pub(crate) fn configured_settings(&self) -> BTreeMap<String, String> {
        let mut settings = self.config_of(&self.pin).map(|one| one.applied).unwrap_or_default();
        for (key, value) in &mut settings {
            if let Some(lowered) = self.lowered_replicas(key, value) {
                *value = lowered.to_string();
            }
        }
        settings.extend(self.native_settings());
        settings
    }

    /// The value in place of a number of replicas that this server cannot keep without one node.
    pub(crate) fn lowered_replicas(&self, key: &str, value: &str) -> Option<u32> {
        const PULSAR_BOOKIES: u32 = 3;
        let nodes = if self.is_pulsar_cluster() { PULSAR_BOOKIES } else { self.nodes };
        let limit = nodes.saturating_sub(1).max(1);
        let is_too_high = value.parse::<u32>().is_ok_and(|wanted| wanted > limit);
        (is_too_high && reasons::counts_replicas(key)).then_some(limit)
    }
}

/// Of two files for a broker, the first is for the version that an upgrade starts from. `declared`
/// has the paths of the pins files, which decide while `try` has planned only its fault-free runs.
pub(crate) fn apply(
    mut plan: Plan,
    configs: &[ServerConfig],
    declared: Vec<ServerUpgradePath>,
) -> Plan {
    if configs.is_empty() {
        return plan;
    }
    let planned = Vec::from_iter(plan.units.iter().filter_map(|unit| unit.scope.path.clone()));
    let upgrades = if planned.is_empty() { declared } else { planned };
    for unit in &mut plan.units {
        let mut files = configs.iter().filter(|config| config.broker == unit.broker);
        let Some(old) = files.next() else { continue };
        let new = files.next().unwrap_or(old);
        let server = &mut unit.server;
        let paths = upgrades.iter().filter(|path| path.server == server.kind);
        let is_old = server.then.is_some()
            || paths.clone().any(|path| path.from == server.pin)
                && paths.clone().all(|path| path.to != server.pin);
        let first = (&server.pin, if is_old { old } else { new });
        for (pin, config) in std::iter::once(first).chain(server.then.iter().map(|pin| (pin, new)))
        {
            let json = serde_json::json!(config).to_string();
            server.settings.insert(format!("{KEY_PREFIX}{pin}"), json);
        }
    }
    for cell in &mut plan.cells {
        let subject = plan.units.iter().find(|unit| unit.id == cell.subject);
        if let Some(lack) = subject.and_then(obstacles::find) {
            cell.mark_unsupported(lack);
        }
    }
    plan.without_unused_units()
}
