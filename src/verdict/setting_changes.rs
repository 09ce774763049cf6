//! The defaults that an upgrade of the broker changes, and the keys that it removes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::RunReport;
use super::unit::JudgedUnits;
use crate::evidence::event::Event;
use crate::evidence::event::setting::ServerDefaults;
use crate::names::BrokerKind;
use crate::plan::Cell;
use crate::plan::server_config::{ServerConfig, affects_delivery, defaults};

/// How the settings of the broker differ between the two versions of an upgrade.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct SettingChanges {
    pub(crate) broker: BrokerKind,
    pub(crate) from: String,
    pub(crate) to: String,
    /// Without the keys that your files set. Those that affect delivery are first.
    pub(crate) defaults: Vec<ChangedDefault>,
    /// Those that your files set are first.
    pub(crate) removed: Vec<RemovedKey>,
}

/// A default of the broker that differs between the versions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct ChangedDefault {
    pub(crate) key: String,
    /// Empty if the setting has no value.
    pub(crate) old: String,
    /// Empty if the setting has no value.
    pub(crate) new: String,
    /// Judged by the words of the key.
    pub(crate) affects_delivery: bool,
}

/// A setting that only the old version has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub(crate) struct RemovedKey {
    pub(crate) key: String,
    /// Whether your file for either version sets it.
    pub(crate) is_set: bool,
}

impl RunReport {
    /// `None` unless both versions of an upgraded broker have listed their settings.
    pub(crate) fn setting_changes(&self) -> Option<&SettingChanges> {
        self.cells_by_id().into_iter().find_map(|cell| cell.notes.setting_changes.as_ref())
    }
}

pub(super) fn of_cell(cell: &Cell, units: &JudgedUnits<'_>) -> Option<SettingChanges> {
    let subject = units.get(cell.subject.as_str())?;
    let server = &subject.unit.server;
    let new_pin = server.then.as_ref()?;
    let history = subject.history.as_ref()?;
    let version = |pin: &String| {
        let listed = history.global_events().find_map(|event| match event {
            Event::ServerDefaults(listed) if listed.pin == *pin => Some(listed),
            _ => None,
        })?;
        Some(Version { listed, config: server.configs.get(pin) })
    };
    Some(compare(subject.unit.broker, version(&server.pin)?, version(new_pin)?))
}

#[derive(Clone, Copy)]
struct Version<'a> {
    listed: &'a ServerDefaults,
    config: Option<&'a ServerConfig>,
}

impl Version<'_> {
    fn sets(self, key: &str) -> bool {
        self.config.is_some_and(|config| config.sets(key))
    }

    fn reported_default(&self, key: &str) -> Option<&str> {
        self.listed.values.get(key)?.as_deref()
    }

    fn built_in_default(&self, key: &str) -> Option<&str> {
        defaults::built_in(key, &self.listed.pin)
    }
}

fn compare(broker: BrokerKind, old: Version<'_>, new: Version<'_>) -> SettingChanges {
    let mut pairs = Vec::new();
    let mut removed = Vec::new();
    for key in old.listed.values.keys() {
        if !new.listed.values.contains_key(key) {
            removed.push(RemovedKey { key: key.clone(), is_set: old.sets(key) || new.sets(key) });
            continue;
        }
        // Pulsar cannot tell the default of a key that the runner overrides.
        let reported = old.reported_default(key).zip(new.reported_default(key));
        let values = reported.or_else(|| old.built_in_default(key).zip(new.built_in_default(key)));
        pairs.extend(values.map(|(before, after)| (key.as_str(), before, after)));
    }
    if broker == BrokerKind::Pulsar {
        // A bookie does not list its settings.
        let new_values = defaults::of_bookie(&new.listed.pin);
        for (key, before) in defaults::of_bookie(&old.listed.pin) {
            let after = new_values.get(key).filter(|_| !old.listed.values.contains_key(key));
            pairs.extend(after.map(|after| (key, before, *after)));
        }
    }
    pairs.retain(|(key, before, after)| !defaults::is_same(before, after) && !new.sets(key));
    let describe = |(key, before, after): (&str, &str, &str)| ChangedDefault {
        key: key.to_owned(),
        old: before.to_owned(),
        new: after.to_owned(),
        affects_delivery: affects_delivery(broker, key),
    };
    let mut changed = Vec::from_iter(pairs.into_iter().map(describe));
    changed.sort_by_key(|default| !default.affects_delivery);
    removed.sort_by_key(|key| !key.is_set);
    let (from, to) = (old.listed.pin.clone(), new.listed.pin.clone());
    SettingChanges { broker, from, to, defaults: changed, removed }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// `?` is a default that the server could not tell.
    fn listed(pin: &str, settings: &str) -> ServerDefaults {
        let pairs = settings.split_whitespace().map(|pair| pair.split_once('=').unwrap());
        let values =
            pairs.map(|(key, value)| (key.to_owned(), (value != "?").then(|| value.to_owned())));
        ServerDefaults { pin: pin.to_owned(), values: values.collect() }
    }

    fn changes(set_keys: &[&str]) -> SettingChanges {
        let old = listed(
            "4.2.4",
            "authenticateOriginalAuthData=false dispatcherMaxReadBatchSize=100 numIOThreads=? \
             defaultNumberOfNamespaceBundles=? maxUnloadPercentage=1 aGone=1 bGone=?",
        );
        let new = listed(
            "5.0.2",
            "authenticateOriginalAuthData=true dispatcherMaxReadBatchSize=500 numIOThreads=? \
             defaultNumberOfNamespaceBundles=? maxUnloadPercentage=1.0 enableShadowTopics=false",
        );
        let config = ServerConfig {
            file: String::from("broker.conf"),
            bookie_file: None,
            broker: BrokerKind::Pulsar,
            applied: set_keys.iter().map(|key| ((*key).to_owned(), String::from("1"))).collect(),
            left_out: BTreeMap::new(),
        };
        let [old, new] = [&old, &new].map(|listed| Version { listed, config: Some(&config) });
        compare(BrokerKind::Pulsar, old, new)
    }

    #[test]
    fn changed_defaults_start_with_those_of_delivery_and_include_the_runners_overrides() {
        let describe = |one: ChangedDefault| format!("{} {} {}", one.key, one.old, one.new);
        let expected = [
            "dispatcherMaxReadBatchSize 100 500",
            "authenticateOriginalAuthData false true",
            "defaultNumberOfNamespaceBundles 4 32",
        ];
        let mut defaults = changes(&[]).defaults;
        assert_eq!(defaults.pop().unwrap().key, "statsProviderClass");
        assert_eq!(Vec::from_iter(defaults.into_iter().map(describe)), expected);
    }

    #[test]
    fn a_key_that_the_user_sets_is_listed_only_if_it_is_gone() {
        let changes = changes(&["dispatcherMaxReadBatchSize", "bGone"]);
        assert!(changes.defaults.iter().all(|one| one.key != "dispatcherMaxReadBatchSize"));
        let removed = changes.removed.iter().map(|one| (one.key.as_str(), one.is_set));
        assert_eq!(Vec::from_iter(removed), [("bGone", true), ("aGone", false)]);
    }
}
