//! Options of workers: each has to be one that its client, or the worker itself, can be told.
//! A scene and the options of one worker come in; its problems go into the scene.
//! It must never speak of an option that a client whose manifest is silent may have.

use std::collections::{BTreeMap, BTreeSet};

use crate::names::{BrokerKind, Role};
use crate::suite::ignored_options;
use crate::suite::library::Library;
use crate::suite::options::{self, ClientOptions, OWN, Values};
use crate::suite::problem::{Words, near};
use crate::suite::rule::Rule;
use crate::suite::scene::Scene;
use crate::suite::source::Route;

/// What the runner decides for each unit: with another value units would meet in one group, or a
/// worker would go past its link.
const OWNED: [&str; 3] = ["bootstrap.servers", "group.id", "metadata.broker.list"];

/// Options of a worker, or of a control's change of it.
pub(super) struct Given<'a> {
    pub role: Role,
    pub by_broker: &'a BTreeMap<BrokerKind, BTreeMap<String, String>>,
    pub by_library: &'a BTreeMap<String, BTreeMap<String, Option<String>>>,
}

pub(super) fn validate(scene: &mut Scene, worker: &Route, given: &Given) {
    let libraries = scene.libraries;
    for (broker, own) in given.by_broker {
        let route = worker.key("options");
        if !scene.brokers().contains(broker) {
            let message = format!("options for {broker}, which is not in the scenario's `brokers`");
            scene.report(Rule::OtherBroker, &route.name(&broker.to_string()), message);
        }
        let clients = scene.libraries.options(*broker);
        let told = Told {
            broker: *broker,
            role: given.role,
            clients,
            libraries: libraries.of_broker(*broker),
            who: format!("{broker} clients"),
        };
        let route = route.key(&broker.to_string());
        for (name, value) in own {
            told.one(scene, &route, name, Some(value));
            let mut recipients = libraries.selected(*broker);
            recipients.retain(|library| {
                given.by_library.get(*library).is_none_or(|options| !options.contains_key(name))
            });
            told.warn_if_ignored(scene, &route, &recipients, name, value);
        }
    }
    for (library, own) in given.by_library {
        let route = worker.key("client_options").key(library);
        let known = scene.libraries.get(library);
        let broker = known.map_or(BrokerKind::Kafka, |known| known.broker);
        let clients = known.and_then(Library::told);
        let own_client = Told {
            broker,
            role: given.role,
            clients,
            libraries: vec![library.as_str()],
            who: format!("client `{library}`"),
        };
        // Whoever takes an option away has none of that name.
        let clients = known.and_then(|_| scene.libraries.options(broker));
        let any = Told { clients, libraries: libraries.of_broker(broker), ..own_client.clone() };
        for (name, value) in own {
            let told = if value.is_some() { &own_client } else { &any };
            told.one(scene, &route, name, value.as_ref());
            if let Some(value) = value {
                told.warn_if_ignored(scene, &route, &told.libraries, name, value);
            }
        }
    }
}

/// Who is told the options of one mapping.
#[derive(Clone)]
struct Told<'a> {
    broker: BrokerKind,
    role: Role,
    /// One of them has to know each option; none where that cannot be said.
    clients: Option<Vec<&'a ClientOptions>>,
    /// The names of their libraries.
    libraries: Vec<&'a str>,
    /// In words.
    who: String,
}

impl Told<'_> {
    fn one(&self, scene: &mut Scene, route: &Route, name: &str, value: Option<&String>) {
        if OWNED.contains(&name.trim_start_matches("producer.")) {
            let message = format!("option `{name}` is set by the runner");
            return scene.report(Rule::OwnedOption, &route.name(name), message);
        }
        let own = options::own(name);
        let ignored = self.ignored_values(&self.libraries, name);
        let known: Vec<&Values> = match (&own, &self.clients) {
            (Some((values, roles)), _) if roles.contains(&self.role) => vec![values],
            (None, None) => return,
            (None, Some(clients)) if self.role != Role::Reconciler => {
                let listed = clients.iter().filter_map(|all| all.of(self.broker, self.role, name));
                listed.chain(&ignored).collect()
            }
            _ => Vec::new(),
        };
        let Some(value) = value.filter(|_| !known.is_empty()) else {
            if known.is_empty() {
                self.unknown(scene, &route.name(name), name);
            }
            return;
        };
        if !known.iter().any(|values| values.admit(value)) {
            let known: BTreeSet<String> = known.iter().map(|values| values.in_words()).collect();
            let known: Vec<String> = known.into_iter().collect();
            let message = format!("invalid value `{value}` for option `{name}`");
            let help = format!("allowed values: {}", known.join("; with another client: "));
            scene.report_with_help(Rule::OptionValue, &route.key(name), message, help);
        }
    }

    fn ignored_values(&self, libraries: &[&str], name: &str) -> Vec<Values> {
        libraries
            .iter()
            .filter_map(|library| ignored_options::values(library, self.broker, self.role, name))
            .collect()
    }

    /// Warns only if none of these libraries uses the option. Planning reports the other cases.
    fn warn_if_ignored(
        &self,
        scene: &mut Scene,
        route: &Route,
        libraries: &[&str],
        name: &str,
        value: &str,
    ) {
        let lists_it = |options: &ClientOptions| {
            options.of(self.broker, self.role, name).is_some_and(|values| values.admit(value))
        };
        let is_used = libraries.iter().any(|library| {
            let manifests = scene.libraries.get(library).and_then(Library::told);
            manifests.is_none_or(|all| all.into_iter().any(lists_it))
        });
        let ignored = self.ignored_values(libraries, name);
        if !is_used && ignored.iter().any(|values| values.admit(value)) {
            let words = Words::new(format!("option `{name}: {value}` has no effect"))
                .help(format!("remove it: it is not passed to {}", libraries.join(", ")));
            scene.say(Rule::UnknownOption, &route.name(name), words.warning());
        }
    }

    fn unknown(&self, scene: &mut Scene, route: &Route, name: &str) {
        let Self { broker, role, who, .. } = self;
        let clients = || self.clients.iter().flatten();
        let roles = [Role::Consumer, Role::Producer, Role::Redriver, Role::Relay];
        let has = |role: &&Role| {
            let is_own = options::own(name).is_some_and(|(_, roles)| roles.contains(role));
            is_own || clients().any(|all| all.of(*broker, **role, name).is_some())
        };
        if let Some(other) = roles.iter().find(has) {
            let message = format!("option `{name}` does not apply to role `{role}`");
            let help = format!("move it to a {other}, or remove it");
            return scene.report_with_help(Rule::WrongForRole, route, message, help);
        }
        let own = OWN.iter().filter(|(.., roles)| roles.contains(role));
        let own = own.map(|(name, ..)| (*name).to_owned());
        let all: Vec<String> =
            own.chain(clients().flat_map(|all| all.names(*broker, *role))).collect();
        let near = near(name, all.iter().map(String::as_str));
        let help = near.map(|near| format!("did you mean `{near}`?"));
        let message = format!("unknown option `{name}` for {who}");
        scene.report_with_help(Rule::UnknownOption, route, message, help);
    }
}
