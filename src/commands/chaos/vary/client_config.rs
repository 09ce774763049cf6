//! Loads the user's own client options, which every seed then has. Addresses, credentials and
//! identities are dropped here, and no error has a value from the file.

mod spelling;
mod syntax;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use super::case::OptionGroup;
use crate::evidence::secrets::is_secret_name;
use crate::names::key_filter::{KeyFilter, is_dotted_words};
use crate::names::properties::{self, Entry};
use crate::names::user_file::{self, FileKind, ReadProblem};
use crate::names::{BrokerKind, Role};
use crate::suite::definition::ignored_options;
use crate::suite::definition::manifest::ClientManifest;
use crate::suite::definition::options::{AllowedValues, ClientOptions};
use crate::suite::definition::vary::Order;

// These lists have folded names. They cover the connection, the identity of a client, classes of
// the application, and the start position, because a script must read all that it sends.
const IGNORED_PREFIXES: &str = "bootstrap sasl ssl enablessl enablesasl security tls usetls auth \
    oauth basicauth bearerauth jaas https proxy socks5 schemaregistry configproviders \
    usekeystoretls webservicetls json deserializer";
const IGNORED_SUFFIXES: &str = "url urls servers brokers brokerlist host hosts username serializer";
const IGNORED_NAMES: &str = "groupid groupinstanceid clientid clientrack transactionalid \
    transactionidprefix applicationid consumername producername listenername subscription \
    subscriptionname deadlettersubscription topic topics topicname topicnames topicblacklist user \
    port interceptorclasses metricreporters partitionerclass pluginlibrarypaths \
    brokeraddressfamily clientdnslookup autooffsetreset initialposition";

#[derive(Debug, thiserror::Error)]
pub(crate) enum ConfigError {
    #[error("cannot read the file: {0}")]
    Unreadable(#[from] ReadProblem),
    #[error(
        "invalid syntax{}: write `name=value` lines, or one mapping in a .yaml file",
        describe_line(*.line)
    )]
    Syntax { line: Option<u64> },
    #[error("the worker for {library} lists no `options` in its manifest: add them there")]
    Undeclared { library: String },
    #[error("the file has several YAML documents (`---`): keep only one, with the client options")]
    SeveralDocuments,
    #[error("{}", join(.errors, "\n  "))]
    Options { errors: Vec<OptionError> },
    #[error("the library requires `{order}`: change one of these options")]
    Order { order: String },
    #[error("the file has no option that a search uses: add one, or run without the file")]
    Empty,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum OptionError {
    #[error(
        "unknown to the worker for {library}: {}; correct or remove each \
         (docs/reference/worker-options.md has the names and units)",
        join(.options, ", ")
    )]
    Unknown { library: String, options: Vec<UnknownOption> },
    #[error(
        "unknown option{}, not shown because it may be part of a value: correct or remove it, or \
         join it to the previous line",
        describe_line(*.line)
    )]
    Redacted { line: Option<u64> },
    #[error("invalid value for `{name}`; allowed values: {allowed}")]
    Value { name: String, allowed: String },
    #[error("the value of `{name}` is a placeholder or an address: write the setting itself")]
    Indirect { name: String },
    #[error("version {version} has no option `{name}`: remove it, or test other versions")]
    NotInVersion { name: String, version: String },
}

#[derive(Debug)]
pub(crate) struct UnknownOption {
    key: String,
    nearest: Option<String>,
}

impl fmt::Display for UnknownOption {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.nearest {
            Some(nearest) => write!(formatter, "`{}` (did you mean `{nearest}`?)", self.key),
            None => write!(formatter, "`{}`", self.key),
        }
    }
}

fn describe_line(line: Option<u64>) -> String {
    line.map(|number| format!(" in line {number}")).unwrap_or_default()
}

fn join<T: ToString>(items: &[T], separator: &str) -> String {
    items.iter().map(T::to_string).collect::<Vec<_>>().join(separator)
}

#[derive(Debug, Default)]
pub(super) struct ClientConfig {
    pub(super) options: OptionGroup,
    /// The settings that were left out: by name, or by line if the name can be part of a value.
    pub(super) ignored: BTreeSet<String>,
}

impl ClientConfig {
    /// `versions` are those of one client library that the search tests.
    pub(super) fn load(
        path: &Path,
        broker: BrokerKind,
        versions: &[&ClientManifest],
    ) -> Result<Self, ConfigError> {
        let entries = read_entries(path)?;
        let mut config = Self::default();
        for client in versions {
            config.add_all(&entries, broker, client)?;
            config.check_orders(client)?;
        }
        if config.options == OptionGroup::default() {
            return Err(ConfigError::Empty);
        }
        Ok(config)
    }

    fn add_all(
        &mut self,
        entries: &[Entry],
        broker: BrokerKind,
        client: &ClientManifest,
    ) -> Result<(), ConfigError> {
        let library = client.library.clone();
        let Some(declared) = &client.options else {
            return Err(ConfigError::Undeclared { library });
        };
        let mut unknown = Vec::new();
        let mut errors = Vec::new();
        let mut key_filter = KeyFilter::default();
        let mut known_entries = Vec::new();
        for entry in entries {
            let (roles, name) = split_key(&entry.key);
            let has_no_effect = |role: &Role| {
                ignored_options::is_ignored(client, broker, *role, name, &entry.value)
            };
            let is_left_out = is_ignored(name) || roles.iter().any(has_no_effect);
            let options = roles.iter().flat_map(|role| options_of(declared, *role));
            let names: Vec<&str> = options.map(|(option, _)| option.as_str()).collect();
            let is_known = names.iter().any(|option| spelling::is_name_of(name, option));
            let nearest = spelling::nearest(name, &names).map(str::to_owned);
            // A part of a password can also start with `ssl` or end with `secret`.
            let is_familiar =
                is_known || nearest.is_some() || (is_left_out && is_dotted_words(name));
            let may_print = key_filter.may_print(entry, is_familiar);
            if is_left_out {
                let is_set = entry.value.bytes().any(|byte| byte != b'=');
                let line = entry.line.map(|number| format!("line {number}"));
                let label = if may_print { Some(name.to_owned()) } else { line };
                self.ignored.extend(label.filter(|_| is_set));
            } else if is_known {
                known_entries.push(entry);
            } else if may_print {
                unknown.push(UnknownOption { key: entry.key.clone(), nearest });
            } else {
                errors.push(OptionError::Redacted { line: entry.line });
            }
        }
        // An option for one role overrides the same option for both.
        known_entries.sort_by_key(|entry| std::cmp::Reverse(split_key(&entry.key).0.len()));
        for entry in known_entries {
            errors.extend(self.add(entry, declared, client).err());
        }
        if !unknown.is_empty() {
            errors.push(OptionError::Unknown { library, options: unknown });
        }
        if errors.is_empty() { Ok(()) } else { Err(ConfigError::Options { errors }) }
    }

    fn add(
        &mut self,
        entry: &Entry,
        declared: &ClientOptions,
        client: &ClientManifest,
    ) -> Result<(), OptionError> {
        let (roles, written) = split_key(&entry.key);
        for &role in roles {
            let found =
                options_of(declared, role).find(|(name, _)| spelling::is_name_of(written, name));
            let Some((name, allowed)) = found else { continue };
            if client.missing_option(name).is_some() {
                let version = client.version.clone();
                return Err(OptionError::NotInVersion { name: name.clone(), version });
            }
            let value = allowed_spelling(name, &entry.value, allowed)?;
            let drawn_name = client.vary.as_ref().and_then(|vary| vary.aliases.get(name));
            let OptionGroup { producer, consumer } = &mut self.options;
            let options = if role == Role::Producer { producer } else { consumer };
            options.insert(drawn_name.unwrap_or(name).clone(), value);
        }
        Ok(())
    }

    fn check_orders(&self, client: &ClientManifest) -> Result<(), ConfigError> {
        let mut orders = client.vary.iter().flat_map(|vary| &vary.orders);
        match orders.find(|text| !self.options.keeps(Order::parse(text).as_slice())) {
            Some(order) => Err(ConfigError::Order { order: order.clone() }),
            None => Ok(()),
        }
    }
}

fn read_entries(path: &Path) -> Result<Vec<Entry>, ConfigError> {
    let text =
        user_file::read_text(path, FileKind::CLIENT_CONFIG).map_err(|error| error.problem)?;
    match path.extension().unwrap_or_default().to_ascii_lowercase().to_str() {
        Some("yaml" | "yml" | "json") => syntax::yaml(&text),
        _ => {
            properties::parse(&text).map_err(|error| ConfigError::Syntax { line: Some(error.line) })
        }
    }
}

fn options_of(
    declared: &ClientOptions,
    role: Role,
) -> impl Iterator<Item = (&String, &AllowedValues)> {
    let own = if role == Role::Producer { &declared.producer } else { &declared.consumer };
    own.iter().chain(&declared.either)
}

/// The roles that a key such as `kafka.producer.linger.ms` is for, and the name of its option.
fn split_key(key: &str) -> (&'static [Role], &str) {
    let mut roles: &[Role] = &[Role::Producer, Role::Consumer];
    let mut name = key;
    while let Some((prefix, rest)) = name.split_once('.') {
        match prefix {
            "producer" => roles = &[Role::Producer],
            "consumer" => roles = &[Role::Consumer],
            "spring" | "kafka" | "pulsar" | "properties" => {}
            _ => break,
        }
        name = rest;
    }
    (roles, name)
}

/// Frameworks write `batch.size` as `batch-size`, `batchSize` or `BATCH_SIZE`.
fn fold(name: &str) -> String {
    name.to_ascii_lowercase().replace(['.', '-', '_'], "")
}

fn is_ignored(name: &str) -> bool {
    let folded = fold(name);
    is_secret_name(name)
        || IGNORED_PREFIXES.split(' ').any(|prefix| folded.starts_with(prefix))
        || IGNORED_SUFFIXES.split(' ').any(|suffix| folded.ends_with(suffix))
        || IGNORED_NAMES.split(' ').any(|ignored| folded == ignored)
}

/// Libraries take keywords such as `TRUE` in any case.
fn allowed_spelling(
    name: &str,
    value: &str,
    allowed: &AllowedValues,
) -> Result<String, OptionError> {
    let name = name.to_owned();
    if value.contains("${") || value.contains("://") {
        return Err(OptionError::Indirect { name });
    }
    let converted = spelling::without_unit(&name, value).map(|number| number.to_string());
    let value = converted.as_deref().unwrap_or(value);
    let spellings = [value.to_owned(), value.to_ascii_lowercase(), value.to_ascii_uppercase()];
    let spelling = spellings.into_iter().find(|text| !text.is_empty() && allowed.allows(text));
    spelling.ok_or_else(|| OptionError::Value { name, allowed: allowed.describe() })
}
