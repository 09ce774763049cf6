//! Drafts the `env` of a command on the host. `variables` finds the names that the program reads,
//! `settings` tells what each sets, and this file chooses its placeholder.
//!
//! A value from the repository is never written. Its shape only chooses among the constants here.

mod settings;
mod variables;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use self::settings::{Name, Part, Server, Setting};
use self::variables::{Variable, Variables};
use super::probes::is_redis;
use super::repository::{has_extension, read};
use super::{Draft, Subject, prefer};
use crate::host::env::dotenv;

pub(super) const JVM_EXTENSIONS: [&str; 3] = ["java", "kt", "scala"];
/// A library chooses its driver by one of these, so it must stay in the URL.
const DRIVER_SCHEMES: [&str; 4] = [
    "postgresql+asyncpg://",
    "postgresql+psycopg://",
    "postgresql+psycopg2://",
    "r2dbc:postgresql://",
];
const DATABASE_PARTS: &str =
    "{database_user}:{database_password}@{database_host}:{database_port}/{database_name}";
const POSTGRES_MARKERS: [&str; 6] = ["postgres", "psycopg", "asyncpg", "pgx", "lib/pq", "\"pg\""];
const OTHER_DATABASE_MARKERS: [&str; 4] = ["mysql", "mariadb", "mongo", "sqlite"];
const PRODUCER_MARKERS: [&str; 5] =
    ["produce", "publish", "kafkatemplate", "pulsartemplate", "kafka.writer"];
const REDIS_PORT: u16 = 6379;

/// A variable whose meaning is known.
struct Known<'v> {
    spelling: &'v str,
    name: Name,
    variable: &'v Variable,
    setting: Setting,
}

/// What the placeholders depend on, besides the variable.
struct Context {
    is_jvm: bool,
    has_broker_port: bool,
    /// The port of `localhost` at which the Compose file publishes Redis.
    redis_port: Option<u16>,
}

/// `files` may name variables, and `loaded` are the sources that the program is known to load.
pub(super) fn add_variables(
    draft: &mut Draft,
    subject: &Subject,
    files: &[&Path],
    loaded: &BTreeSet<&Path>,
) {
    let mut variables = Variables::default();
    files.iter().for_each(|file| variables.add_file(file, loaded.contains(file)));
    // A `DB_HOST` is taken for that of PostgreSQL unless the files name only another database.
    let uses_postgres =
        mention(files, &POSTGRES_MARKERS) || !mention(files, &OTHER_DATABASE_MARKERS);
    let known = classify(&variables, uses_postgres);
    let has_unknown_output = mention(&Vec::from_iter(loaded.iter().copied()), &PRODUCER_MARKERS)
        && !known.iter().any(|known| matches!(known.setting, Setting::Output | Setting::Dlq));
    let may_be_output = |known: &Known| {
        known.setting == Setting::Input && has_unknown_output && !known.name.is_for_consumer()
    };
    let stores = subject.dependencies().filter(|service| is_redis(service));
    // Compose fills in a port from `.env`, whose values must not reach the draft.
    let private = dotenv::variables(None);
    let is_private = |port: u16| private.iter().any(|(_, value)| *value == port.to_string());
    let ports = stores.flat_map(|store| store.published_ports());
    let ports = ports.filter(|(host_port, _)| !is_private(*host_port));
    let redis_ports = ports.min_by_key(|(_, container_port)| *container_port != REDIS_PORT);
    let context = Context {
        is_jvm: subject.consumer_files.iter().any(|file| has_extension(file, &JVM_EXTENSIONS)),
        has_broker_port: known
            .iter()
            .any(|known| known.setting == Setting::Connection(Server::Broker, Part::Port)),
        redis_port: redis_ports.map(|(host_port, _)| host_port),
    };
    let mut values = BTreeMap::new();
    for known in &known {
        values.extend(context.placeholder(known).map(|value| (known.spelling, known.fit(value))));
    }
    let mut undecided = Vec::new();
    for (setting, placeholder) in [
        (Setting::Input, "{topic}"),
        (Setting::Group, "{group}"),
        (Setting::ListeningPort, "{port}"),
    ] {
        let mut rivals = Vec::from_iter(known.iter().filter(|known| known.setting == setting));
        if let Some(chosen) = choose(rivals.clone()).filter(|chosen| !may_be_output(chosen)) {
            values.insert(chosen.spelling, chosen.fit(placeholder.to_owned()));
            rivals.retain(|rival| rival.spelling != chosen.spelling);
        }
        undecided.extend(rivals.into_iter().filter(|rival| rival.variable.is_read));
    }
    if !values.is_empty() {
        draft.guess("the consumer reads these variables. It can reach only the run's servers");
        let entry = |(name, value): (&str, String)| (name.to_owned(), vec![value]);
        draft.set_mapping("env", &Vec::from_iter(values.into_iter().map(entry)));
    }
    if !undecided.is_empty() {
        draft.explain(&format!("These keep their defaults: {}", list(&undecided)));
        draft.comment("Set any that has none in `env`: to a name, {topic}, {group} or {port}.");
    }
    add_tasks(draft, subject, &known, &context);
    explain_apis(draft, &variables);
}

/// No task, because many services call such an address only to log in or to report.
fn explain_apis(draft: &mut Draft, variables: &Variables) {
    let apis = variables.by_name.iter().filter(|(_, variable)| {
        variable.is_read && variable.has_value(|value| value.contains("https://"))
    });
    let names = Vec::from_iter(apis.map(|(name, _)| name.as_str()));
    if !names.is_empty() {
        draft.explain(&format!("These default to an HTTPS address: {}", names.join(", ")));
        draft.comment("To replace an API, add `http: api`, and set its variable to '{http:api}'.");
    }
}

fn classify(variables: &Variables, uses_postgres: bool) -> Vec<Known<'_>> {
    let mut known = Vec::new();
    for (spelling, variable) in &variables.by_name {
        let mut names = [Some(spelling), variable.key.as_ref()].into_iter().flatten();
        known.extend(names.find_map(|name| {
            let name = Name::new(name);
            let setting = match Setting::of(&name, variable)? {
                Setting::Connection(Server::Database, part) if !uses_postgres => {
                    Setting::Connection(Server::Other, part)
                }
                setting => setting,
            };
            Some(Known { spelling, name, variable, setting })
        }));
    }
    known
}

fn mention(files: &[&Path], markers: &[&str]) -> bool {
    let mut texts = files.iter().map(|file| read(file).to_ascii_lowercase());
    texts.any(|text| markers.iter().any(|marker| text.contains(marker)))
}

/// Only one variable may get the input topic, the group or the port. Otherwise the service could
/// consume its own output, or listen twice on one port.
fn choose<'k, 'v>(mut rivals: Vec<&'k Known<'v>>) -> Option<&'k Known<'v>> {
    prefer(&mut rivals, |known| known.variable.is_read);
    prefer(&mut rivals, |known| known.name.is_for_consumer());
    prefer(&mut rivals, |known| !known.name.has("health metrics"));
    // Spring's own variable overrides the one that its configuration refers to.
    prefer(&mut rivals, |known| known.spelling == "SERVER_PORT");
    if let [chosen] = rivals.as_slice() { Some(chosen) } else { None }
}

fn add_tasks(draft: &mut Draft, subject: &Subject, known: &[Known], context: &Context) {
    let addresses_of = |wanted: Server| {
        let settings =
            [Part::Url, Part::Address, Part::Host].map(|part| Setting::Connection(wanted, part));
        Vec::from_iter(known.iter().filter(|known| settings.contains(&known.setting)))
    };
    if addresses_of(Server::Broker).is_empty() && !subject.has_compose() {
        draft
            .add_task("no variable for the broker was found, so pass '{broker}' in `env` yourself");
        draft.comment("BROKER and DATABASE_URL are always set.");
        draft.comment("For a fixed address such as localhost:9092, set `broker-port` instead.");
    }
    let mut unserved = Vec::new();
    if context.redis_port.is_none() {
        unserved.extend(addresses_of(Server::Redis));
    }
    if !subject.has_compose() {
        unserved.extend(addresses_of(Server::Other));
    }
    if !unserved.is_empty() {
        draft.add_task(&format!("provide the servers of {}", list(&unserved)));
        draft.comment(
            "Publish their ports in a file under `compose`, or set `reach` and a `probe`.",
        );
    }
}

fn list(variables: &[&Known]) -> String {
    Vec::from_iter(variables.iter().map(|known| known.spelling)).join(", ")
}

impl Known<'_> {
    fn has_value_with(&self, text: &str) -> bool {
        self.variable.has_value(|value| value.contains(text))
    }

    /// Whether a value has the shape `host:port`.
    fn has_port(&self) -> bool {
        self.variable.has_value(|value| {
            value.as_bytes().array_windows().any(|[host, colon, digit]| {
                host.is_ascii_alphanumeric() && *colon == b':' && digit.is_ascii_digit()
            })
        })
    }

    /// pydantic reads a list as JSON.
    fn fit(&self, placeholder: String) -> String {
        let is_list = |value: &str| value.starts_with("[\"") || value.starts_with("list[");
        if self.variable.has_value(is_list) { format!("[\"{placeholder}\"]") } else { placeholder }
    }
}

impl Context {
    /// `None` for a variable that keeps its value, or that has rivals for one placeholder.
    fn placeholder(&self, known: &Known) -> Option<String> {
        let (server, part) = match known.setting {
            Setting::Connection(server, Part::Host) if known.has_port() => (server, Part::Address),
            Setting::Connection(server, part) => (server, part),
            Setting::Dlq => return Some(String::from("{dlq}")),
            Setting::Output => {
                return Some(format!("{{topic}}-{}", known.name.own_words().join("-")));
            }
            Setting::Input | Setting::Group | Setting::ListeningPort => return None,
        };
        let redis_port = self.redis_port.unwrap_or(REDIS_PORT);
        let placeholder = match (server, part) {
            (Server::Broker, Part::Host) if self.has_broker_port => "{broker_host}",
            // Pulsar's `{broker}` has a scheme.
            (Server::Broker, Part::Address) if known.name.has("pulsar") && known.has_port() => {
                "{broker_host}:{broker_port}"
            }
            (Server::Broker, Part::Url | Part::Address | Part::Host) => "{broker}",
            (Server::Broker, Part::Port) => "{broker_port}",
            (Server::Database, Part::Url) => return Some(self.database_url(known)),
            (Server::Database, Part::Address) => "{database_host}:{database_port}",
            (Server::Database, Part::Host) => "{database_host}",
            (Server::Database, Part::Port) => "{database_port}",
            (Server::Database, Part::Name) => "{database_name}",
            (Server::Database, Part::User) => "{database_user}",
            (Server::Database, Part::Password) => "{database_password}",
            (Server::Database, Part::SslMode) => "disable",
            (Server::Redis, Part::Url) => return Some(format!("redis://localhost:{redis_port}")),
            (Server::Redis, Part::Address) => return Some(format!("localhost:{redis_port}")),
            (Server::Redis, Part::Host) => "localhost",
            (Server::Redis, Part::Port) => return Some(redis_port.to_string()),
            (Server::Broker | Server::Redis | Server::Other, _) => return None,
        };
        Some(placeholder.to_owned())
    }

    fn database_url(&self, known: &Known) -> String {
        if let Some(scheme) = DRIVER_SCHEMES.iter().find(|scheme| known.has_value_with(scheme)) {
            return format!("{scheme}{DATABASE_PARTS}");
        }
        let is_jdbc = known.has_value_with("jdbc:") || self.is_jvm && !known.has_value_with("://");
        String::from(if is_jdbc { "{jdbc_url}" } else { "{database}" })
    }
}
