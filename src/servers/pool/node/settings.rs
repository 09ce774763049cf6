//! Asks each version of a broker for its settings, and finds the one that keeps it from starting.

use std::collections::BTreeMap;

use super::Node;
use crate::evidence::Recorder;
use crate::evidence::event::Event;
use crate::evidence::event::setting::ServerDefaults;
use crate::host::containers::engine::ServerContainer;
use crate::host::env::EnvError;
use crate::names::BrokerKind;
use crate::names::pulsar_node::NodeRole;
use crate::plan::ServerKey;
use crate::plan::server_config::is_public;
use crate::servers::brokers::kafka::{features, known_settings};
use crate::servers::brokers::pulsar::PulsarObserver;
use crate::servers::pool::broker_kind;
use crate::suite::definition::vocabulary::ELIGIBLE_LEADERS;

/// Enough for the log of a shutdown after the error.
const LOG_LINES: usize = 200;
/// Pulsar logs all of its settings in one longer line.
const MAX_ERROR_BYTES: usize = 1000;

/// By key. `None` if the server does not tell the default.
type Defaults = BTreeMap<String, Option<String>>;

/// What a node has found out about each version that it has run, by pin.
#[derive(Clone, Default)]
pub(super) struct LearnedSettings {
    defaults: BTreeMap<String, Defaults>,
    rejected: BTreeMap<String, Vec<String>>,
}

/// A server's error, and the settings that it names.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Rejection {
    pub(super) keys: Vec<String>,
    pub(super) line: String,
}

impl Node {
    /// Asks the running version once, if this is the first broker of an upgrade or of a server with
    /// the user's files.
    pub(crate) async fn learn_settings(&self) -> Result<(), EnvError> {
        let key = &self.config.key;
        let Some((broker, container)) = broker_kind(key.kind).zip(self.containers().pop()) else {
            return Ok(());
        };
        let pin = &container.spec().pin;
        let is_needed = key.then.is_some() || key.configs.contains_key(pin);
        let is_known = self.settings.lock().defaults.contains_key(pin);
        if !is_needed || is_known || !self.is_first_broker() {
            return Ok(());
        }
        let address = format!("127.0.0.1:{}", self.config.addresses.observer);
        let defaults = match broker {
            BrokerKind::Kafka => known_settings::read(&address).await.map_err(read_error)?,
            BrokerKind::Pulsar => {
                let admin =
                    PulsarObserver::new(&format!("http://{address}")).map_err(read_error)?;
                let values = admin.runtime_settings().await.map_err(read_error)?;
                pulsar_defaults(values, &container.spec().env)
            }
        };
        self.settings.lock().defaults.insert(pin.clone(), defaults);
        Ok(())
    }

    /// Applies the scenario's level of a Kafka feature, which no broker property can set.
    pub(in crate::servers::pool) async fn set_feature_levels(&self) -> Result<(), EnvError> {
        let Some(level) = self.config.key.settings.get(ELIGIBLE_LEADERS) else { return Ok(()) };
        let address = format!("127.0.0.1:{}", self.config.addresses.observer);
        let level = level.parse().map_err(read_error)?;
        features::set_eligible_leaders(&address, level).await.map_err(read_error)
    }

    fn is_first_broker(&self) -> bool {
        match self.pulsar_cluster() {
            Some((_, node)) => node.role == NodeRole::Broker && node.index == 1,
            None => self.config.addresses.member.as_ref().is_none_or(|member| member.number == 1),
        }
    }

    /// Records what is known of the running version, and of those that it has replaced.
    pub(crate) async fn record_settings(&self, recorder: &Recorder) -> Result<(), EnvError> {
        let outcome = self.learn_settings().await;
        let LearnedSettings { defaults, rejected } = self.settings.lock().clone();
        let is_upgraded = defaults.len() > 1;
        for (pin, values) in defaults {
            if let Some(config) = self.config.key.configs.get(&pin) {
                let keys =
                    config.keys().filter(|key| !values.contains_key(*key)).cloned().collect();
                recorder.record(Event::UnknownSettings { pin: pin.clone(), keys });
            }
            if is_upgraded {
                recorder.record(Event::ServerDefaults(ServerDefaults { pin, values }));
            }
        }
        for (pin, keys) in rejected {
            recorder.record(Event::RejectedSettings { pin, keys });
        }
        outcome
    }

    /// Searches the log of a container that has exited for a setting of the user or the scenario.
    pub(super) async fn find_rejection(&self, container: &ServerContainer) -> Option<Rejection> {
        let pin = container.spec().pin.clone();
        let version = ServerKey { pin: pin.clone(), ..self.config.key.clone() };
        let log = container.log_tail(LOG_LINES).await;
        let rejection = rejection_in(&log, &version.configured_settings())?;
        self.settings.lock().rejected.insert(pin, rejection.keys.clone());
        Some(rejection)
    }
}

fn read_error(error: impl std::fmt::Display) -> EnvError {
    EnvError::new("settings", error)
}

/// Pulsar tells only effective values, which are defaults unless a variable has set them.
fn pulsar_defaults(values: BTreeMap<String, String>, env: &[(String, String)]) -> Defaults {
    let as_default = |(key, value): (String, String)| {
        let is_overridden = env.iter().any(|(variable, _)| variable.ends_with(&key));
        let is_default = !is_overridden && is_public(BrokerKind::Pulsar, &key, &value);
        (key, is_default.then_some(value))
    };
    values.into_iter().map(as_default).collect()
}

/// An error names a setting by its key, or by its class if that cannot be loaded. Other lines do
/// not count, because a server also logs its configuration.
fn rejection_in(log: &str, settings: &BTreeMap<String, String>) -> Option<Rejection> {
    let is_error = |line: &&str| {
        line.len() <= MAX_ERROR_BYTES && (line.contains("Exception") || line.contains("ERROR"))
    };
    log.lines().rev().filter(is_error).find_map(|line| {
        let words = line.split(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c));
        let words = Vec::from_iter(words.map(|word| word.trim_end_matches('.')));
        let named = settings.iter().filter(|(key, value)| {
            words.contains(&key.as_str())
                || (value.starts_with("org.") && words.contains(&value.as_str()))
        });
        let keys = Vec::from_iter(named.map(|(key, _)| key.clone()));
        (!keys.is_empty()).then(|| Rejection { keys, line: line.trim().to_owned() })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(text: &str) -> BTreeMap<String, String> {
        let pairs = text.split_whitespace().map(|pair| pair.split_once('=').unwrap());
        pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
    }

    #[test]
    fn only_an_error_that_names_a_whole_key_or_its_class_is_a_rejection() {
        let settings =
            pairs("replica.fetch.wait.max.ms=9 log.roll.ms=1 statsProviderClass=org.a.B");
        let keys = |log: &str| rejection_in(log, &settings).map(|found| found.keys.join(" "));
        let kafka = "\tlog.roll.ms = 1\nException in thread \"main\": requirement failed: \
            replica.socket.timeout.ms should always be at least replica.fetch.wait.max.ms.\n";
        assert_eq!(keys(kafka).as_deref(), Some("replica.fetch.wait.max.ms"));
        let bookie = "Caused by: java.lang.ClassNotFoundException: org.a.B\n";
        assert_eq!(keys(bookie).as_deref(), Some("statsProviderClass"));
        assert_eq!(keys("\tlog.roll.ms = 1\nERROR remote.log.roll.ms is 9, in org.a.Bc\n"), None);
    }

    #[test]
    fn neither_an_override_nor_a_possible_secret_is_a_default_of_pulsar() {
        let values = pairs(
            "numIOThreads=2 maxMessageSize=9 tlsKeyStorePassword=7319 note=abc tlsEnabled=true",
        );
        let env = Vec::from_iter(pairs("PULSAR_PREFIX_numIOThreads=2"));
        let mut defaults = pulsar_defaults(values, &env);
        assert_eq!(defaults.len(), 5);
        defaults.retain(|_, value| value.is_some());
        assert!(defaults.keys().eq(["maxMessageSize", "tlsEnabled"]));
    }
}
