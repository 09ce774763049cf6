//! Parses the user's configuration files, and combines those that one version of a server gets.

use std::collections::BTreeMap;

use super::types::{self, Component};
use super::{Reason, ServerConfig, classes, defaults, reasons};
use crate::names::BrokerKind;
use crate::names::key_filter::KeyFilter;
use crate::names::properties::{self, Entry};

/// One for the old version of an upgrade, and one for the new.
const MAX_FILES_PER_COMPONENT: usize = 2;

/// No error quotes a value or an unknown key, because either can be part of a secret.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ConfigError {
    #[error(transparent)]
    Escape(#[from] properties::InvalidEscape),
    #[error(
        "line {line}: invalid value for `{key}`{}; expected {expected}",
        .version.as_ref().map(|version| format!(" in version {version}")).unwrap_or_default()
    )]
    Value { line: u64, key: String, expected: String, version: Option<String> },
    #[error("found no setting of Kafka or Pulsar")]
    NoSetting,
    #[error("this is the third file for the same server")]
    ThirdFile,
    #[error("`{key}` has another value in {broker_file}")]
    Conflict { key: String, broker_file: String },
}

impl ConfigError {
    pub(crate) fn help(&self) -> &'static str {
        match self {
            Self::Escape(_) | Self::Value { .. } => {
                "correct that line; a value has no quotes, unit or comment"
            }
            Self::NoSetting => {
                "write lines such as `log.retention.hours=168`, as in server.properties, \
                 broker.conf or standalone.conf"
            }
            Self::ThirdFile => "give one file, or one for each version of an upgrade",
            Self::Conflict { .. } => {
                "keep it in one file, because the brokers and bookies of a test share settings"
            }
        }
    }
}

#[derive(Debug)]
pub(crate) struct FileError {
    pub(crate) file: String,
    pub(crate) error: ConfigError,
}

/// The place of a server's version in an upgrade.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    Old,
    /// It starts on the data of the old version.
    Upgraded,
    /// It starts without data, as the new or the only version.
    Current,
}

/// A server's configuration file. It has no `Debug`, because its entries can be secrets.
pub(super) struct ConfigFile {
    pub(super) config: ServerConfig,
    component: Component,
    /// The entries that a server must accept, in the order of the file.
    checked: Vec<Entry>,
}

impl ConfigFile {
    pub(super) fn parse(name: &str, text: &str) -> Result<Self, ConfigError> {
        let entries = properties::parse(text)?;
        let component = component_of(&entries).ok_or(ConfigError::NoSetting)?;
        let broker = broker_of(component);
        let config = ServerConfig {
            file: name.to_owned(),
            bookie_file: None,
            broker,
            applied: BTreeMap::new(),
            left_out: BTreeMap::new(),
        };
        let mut file = Self { config, component, checked: Vec::new() };
        let mut key_filter = KeyFilter::default();
        // The last value of a key wins.
        let mut by_key = BTreeMap::new();
        for entry in entries {
            let is_known = is_setting_of(broker, &entry.key);
            let is_familiar = is_known || ends_with_setting(broker, &entry.key);
            let may_print = key_filter.may_print(&entry, is_familiar);
            if is_known || (may_print && reasons::is_key_of(broker, &entry.key)) {
                by_key.insert(entry.key.clone(), entry);
            } else {
                let line = entry.line.unwrap_or_default();
                file.leave_out(Reason::Unrecognized, format!("line {line}"));
            }
        }
        for entry in by_key.into_values() {
            file.add(entry);
        }
        file.checked.sort_by_key(|entry| entry.line);
        file.checked.iter().try_for_each(|entry| check_value(entry, None))?;
        Ok(file)
    }

    fn add(&mut self, entry: Entry) {
        let key = entry.key.clone();
        let is_choice = classes::is_choice(&entry.value);
        let by_name = reasons::of_key(self.config.broker, &key).filter(|_| !is_choice);
        let value = if is_choice || types::has_keyword(&key, &entry.value) {
            Ok(entry.value.clone())
        } else if entry.value.is_empty() {
            // An empty list is a value of its own. Pulsar takes any other as the default.
            types::is_keyword_list(&key).then(String::new).ok_or(Reason::Empty)
        } else {
            reasons::plain_value(&entry.value).ok_or(Reason::FreeText)
        };
        match (by_name, value) {
            (Some(reason), _) | (None, Err(reason)) => self.leave_out(reason, key),
            (None, Ok(value)) => {
                self.config.applied.insert(key, value);
            }
        }
        // A deployment's template fills in values such as the id of a node, which no test needs.
        let is_placeholder = entry.value.contains("${") || entry.value.contains("{{");
        if by_name.is_none() || !is_placeholder {
            self.checked.push(entry);
        }
    }

    fn leave_out(&mut self, reason: Reason, name: String) {
        self.config.left_out.entry(reason).or_default().insert(name);
    }

    /// Fails if this version would refuse a value, unless that is the finding of an upgrade. The
    /// server then gets the value, so that it is the server that refuses it.
    fn for_version(&self, version: &str, stage: Stage) -> Result<ServerConfig, ConfigError> {
        let mut config = self.config.clone();
        for entry in &self.checked {
            let Entry { key, value, .. } = entry;
            let is_plain = value.is_empty() || reasons::plain_value(value).is_some();
            let is_refused = match check_value(entry, Some(version)) {
                Ok(()) => classes::is_removed(value, version),
                Err(_) if stage == Stage::Upgraded && is_plain => true,
                Err(error) => return Err(error),
            };
            if is_refused {
                config.unlist(key);
                config.applied.insert(key.clone(), value.clone());
            } else if defaults::is_default(key, value, version) && config.unlist(key) {
                let reason = if value.is_empty() { Reason::Unset } else { Reason::Default };
                config.left_out.entry(reason).or_default().insert(key.clone());
            }
        }
        config.left_out.retain(|_, keys| !keys.is_empty());
        Ok(config)
    }

    fn locate(&self, error: ConfigError) -> FileError {
        FileError { file: self.config.file.clone(), error }
    }
}

/// Of two files for a component, the first is for the old version.
#[derive(Default)]
pub(crate) struct ConfigFiles(Vec<ConfigFile>);

impl ConfigFiles {
    pub(crate) fn add(&mut self, name: &str, text: &str) -> Result<(), ConfigError> {
        let file = ConfigFile::parse(name, text)?;
        if self.of_component(file.component).len() == MAX_FILES_PER_COMPONENT {
            return Err(ConfigError::ThirdFile);
        }
        self.0.push(file);
        Ok(())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The configuration of one version of a broker and its bookies. `None` without a file.
    pub(super) fn for_server(
        &self,
        broker: BrokerKind,
        version: &str,
        stage: Stage,
    ) -> Result<Option<ServerConfig>, FileError> {
        let mut combined: Option<ServerConfig> = None;
        for component in components_of(broker) {
            let files = self.of_component(*component);
            let selected = if stage == Stage::Old { files.first() } else { files.last() };
            let Some(file) = selected else { continue };
            let own = file.for_version(version, stage).map_err(|error| file.locate(error))?;
            match &mut combined {
                Some(config) => config.add_bookie(&own).map_err(|error| file.locate(error))?,
                None => combined = Some(own),
            }
        }
        Ok(combined)
    }

    fn of_component(&self, component: Component) -> Vec<&ConfigFile> {
        self.0.iter().filter(|file| file.component == component).collect()
    }
}

impl ServerConfig {
    pub(super) fn for_standalone(mut self) -> Self {
        for (key, _) in self.applied.extract_if(.., |key, _| classes::needs_cluster(key)) {
            self.left_out.entry(Reason::Standalone).or_default().insert(key);
        }
        self
    }

    /// Returns whether the key was left out.
    fn unlist(&mut self, key: &str) -> bool {
        self.left_out.values_mut().any(|keys| keys.remove(key))
    }

    fn add_bookie(&mut self, bookie: &Self) -> Result<(), ConfigError> {
        for (key, value) in &bookie.applied {
            if self.applied.insert(key.clone(), value.clone()).is_some_and(|own| own != *value) {
                let broker_file = self.file.clone();
                return Err(ConfigError::Conflict { key: key.clone(), broker_file });
            }
        }
        for (reason, keys) in &bookie.left_out {
            let name = |key: &String| match reason {
                Reason::Unrecognized => format!("{key} of {}", bookie.file),
                _ => key.clone(),
            };
            self.left_out.entry(*reason).or_default().extend(keys.iter().map(name));
        }
        self.bookie_file = Some(bookie.file.clone());
        Ok(())
    }
}

fn check_value(entry: &Entry, version: Option<&str>) -> Result<(), ConfigError> {
    let Entry { key, value, line, .. } = entry;
    let Some(expected) = types::expected_instead(key, value, version) else { return Ok(()) };
    Err(ConfigError::Value {
        line: line.unwrap_or_default(),
        key: key.clone(),
        expected: expected.to_string(),
        version: version.map(str::to_owned),
    })
}

/// The component that has most of the keys, or else the broker whose spelling most of them have.
fn component_of(entries: &[Entry]) -> Option<Component> {
    let known_count = |component: Component| {
        entries.iter().filter(|entry| types::components_of(&entry.key).contains(&component)).count()
    };
    let spelled_count = |component: Component| {
        entries.iter().filter(|entry| reasons::is_key_of(broker_of(component), &entry.key)).count()
    };
    let counts = |component: Component| (known_count(component), spelled_count(component));
    // The last wins a tie.
    let candidates = [Component::Bookie, Component::KafkaBroker, Component::PulsarBroker];
    let best = candidates.into_iter().max_by_key(|component| counts(*component))?;
    (counts(best) != (0, 0)).then_some(best)
}

fn broker_of(component: Component) -> BrokerKind {
    match component {
        Component::KafkaBroker => BrokerKind::Kafka,
        Component::PulsarBroker | Component::Bookie => BrokerKind::Pulsar,
    }
}

fn components_of(broker: BrokerKind) -> &'static [Component] {
    match broker {
        BrokerKind::Kafka => &[Component::KafkaBroker],
        BrokerKind::Pulsar => &[Component::PulsarBroker, Component::Bookie],
    }
}

fn is_setting_of(broker: BrokerKind, key: &str) -> bool {
    types::components_of(key).into_iter().any(|component| broker_of(component) == broker)
}

/// Kafka has a setting for one listener under a prefix, as in `listener.name.a.sasl.jaas.config`.
fn ends_with_setting(broker: BrokerKind, key: &str) -> bool {
    key.starts_with("listener.name.")
        && key.match_indices('.').any(|(dot, _)| is_setting_of(broker, &key[dot + 1..]))
}
