//! The settings of a server that loses power, which decide what it syncs.

use std::collections::{BTreeMap, BTreeSet};

use crate::names::ServerKind;
use crate::plan::ServerKey;

impl ServerKey {
    /// The settings with which its current version starts, beside the runner's defaults.
    pub(crate) fn boot_settings(&self) -> BTreeMap<String, String> {
        let mut settings = BTreeMap::new();
        if self.loses_power {
            settings.extend(self.upstream_syncing().iter().map(owned));
        }
        settings.extend(self.configured_settings());
        if self.loses_power {
            settings.extend(self.stopped_sync_timers().iter().map(owned));
            settings.extend(self.settings.clone());
        }
        settings
    }

    /// As `name=value`, the scenario's settings, and the user's that decide whether it syncs.
    pub(crate) fn chosen_settings(&self) -> BTreeSet<String> {
        const KEYS: [&str; 3] =
            ["log.flush.interval.messages", "journalSyncData", "journalWriteData"];
        let mut settings = self.settings.clone();
        if self.loses_power && self.configs.contains_key(&self.pin) {
            settings.extend(
                self.boot_settings().into_iter().filter(|(key, _)| KEYS.contains(&key.as_str())),
            );
        }
        settings.iter().map(|(name, value)| format!("{name}={value}")).collect()
    }

    pub(crate) fn stops_timer(&self, key: &str) -> bool {
        self.loses_power && self.stopped_sync_timers().iter().any(|(timer, _)| *timer == key)
    }

    /// Upstream's values, in place of those that the runner chooses for speed.
    fn upstream_syncing(&self) -> &'static [(&'static str, &'static str)] {
        const JOURNAL: (&str, &str) = ("journalSyncData", "true");
        match self.kind {
            ServerKind::Postgres => &[("fsync", "on")],
            ServerKind::Pulsar if self.is_pulsar_cluster() => &[JOURNAL, ("forceSync", "yes")],
            // The user's files replace `standalone.conf`, which alone turns the syncing off.
            ServerKind::Pulsar if self.configs.contains_key(&self.pin) => &[JOURNAL],
            ServerKind::Pulsar | ServerKind::Kafka => &[],
        }
    }

    /// The power can fail just before a timer syncs, so one that fires in a test only hides a loss.
    fn stopped_sync_timers(&self) -> &'static [(&'static str, &'static str)] {
        const A_DAY_MS: &str = "86400000";
        match self.kind {
            ServerKind::Kafka => &[("log.flush.scheduler.interval.ms", A_DAY_MS)],
            ServerKind::Pulsar => {
                &[("flushInterval", A_DAY_MS), ("journalPageCacheFlushIntervalMSec", A_DAY_MS)]
            }
            ServerKind::Postgres => &[],
        }
    }
}

fn owned(&(key, value): &(&str, &str)) -> (String, String) {
    (key.to_owned(), value.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::BrokerKind;
    use crate::plan::server_config::ServerConfig;

    fn pulsar(nodes: u32, user_settings: Option<&[(&str, &str)]>) -> ServerKey {
        let mut key = ServerKey::new(ServerKind::Pulsar, "5.0.2");
        key.nodes = nodes;
        key.loses_power = true;
        let config = |settings: &[(&str, &str)]| ServerConfig {
            file: String::from("broker.conf"),
            bookie_file: None,
            broker: BrokerKind::Pulsar,
            applied: settings.iter().map(owned).collect(),
            left_out: BTreeMap::new(),
        };
        key.configs.extend(user_settings.map(|settings| (key.pin.clone(), config(settings))));
        key
    }

    #[test]
    fn a_server_that_loses_power_syncs_as_upstream_or_the_user_says() {
        let syncs = |key: ServerKey| key.boot_settings().get("journalSyncData").cloned();
        assert_eq!(syncs(pulsar(1, None)), None);
        assert_eq!(syncs(pulsar(3, None)).as_deref(), Some("true"));
        assert_eq!(syncs(pulsar(1, Some(&[]))).as_deref(), Some("true"));
        let unsynced = pulsar(3, Some(&[("journalSyncData", "false")]));
        assert_eq!(syncs(unsynced).as_deref(), Some("false"));
        assert!(ServerKey { loses_power: false, ..pulsar(3, None) }.boot_settings().is_empty());
    }

    #[test]
    fn only_a_scenario_can_let_a_timer_sync() {
        let mut key = pulsar(1, Some(&[("flushInterval", "100")]));
        assert_eq!(key.boot_settings()["flushInterval"], "86400000");
        key.settings.insert(String::from("flushInterval"), String::from("5"));
        assert_eq!(key.boot_settings()["flushInterval"], "5");
    }
}
