//! Validates the client options of workers and scripts against the worker manifests. If a manifest
//! does not list its client's options, any client option is accepted.

use std::collections::{BTreeMap, BTreeSet};

use crate::checks::spec::script::Script;
use crate::names::{BrokerKind, Role};
use crate::suite::definition::client_libraries::{ClientLibraries, ClientLibrary};
use crate::suite::definition::ignored_options;
use crate::suite::definition::options::{self, AllowedValues, ClientOptions, WORKER_OPTIONS};
use crate::suite::loading::problem::{ProblemDetails, closest_match};
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

/// The runner sets these for each unit. With other values, units would share a consumer group or a
/// worker would bypass the proxy.
const RESERVED_OPTIONS: [&str; 3] = ["bootstrap.servers", "group.id", "metadata.broker.list"];

/// The options of a worker, or a negative control's overrides of them.
pub(super) struct WorkerOptions<'a> {
    pub role: Role,
    pub by_broker: &'a BTreeMap<BrokerKind, BTreeMap<String, String>>,
    pub by_library: &'a BTreeMap<String, BTreeMap<String, Option<String>>>,
}

pub(super) fn validate(validator: &mut Validator, worker_route: &YamlPath, worker: &WorkerOptions) {
    validate_by_broker(validator, &worker_route.key("options"), worker);
    validate_by_library(validator, &worker_route.key("client_options"), worker);
}

pub(super) fn validate_script(
    validator: &mut Validator,
    script_route: &YamlPath,
    broker: BrokerKind,
    script: &Script,
) {
    let libraries = validator.libraries;
    let recipients = libraries.selected_names(broker);
    for (role, client_options) in script.options_by_role() {
        let clients = TargetClients::of_broker(libraries, broker, role);
        let route = script_route.key(&role.to_string());
        for (name, value) in client_options {
            clients.validate_option(validator, &route, name, Some(value));
            clients.warn_if_ignored(validator, &route, &recipients, name, value);
        }
    }
}

fn validate_by_broker(validator: &mut Validator, route: &YamlPath, worker: &WorkerOptions) {
    let libraries = validator.libraries;
    for (&broker, broker_options) in worker.by_broker {
        if !validator.runs_on(broker) {
            let message = format!("options for {broker}, which is not in the scenario's `brokers`");
            validator.report(Rule::OtherBroker, &route.key_itself(&broker.to_string()), message);
        }
        let clients = TargetClients::of_broker(libraries, broker, worker.role);
        let route = route.key(&broker.to_string());
        for (name, value) in broker_options {
            clients.validate_option(validator, &route, name, Some(value));
            // A library that overrides the option does not receive this value.
            let mut recipients = libraries.selected_names(broker);
            recipients.retain(|library| {
                let overrides = worker.by_library.get(*library);
                overrides.is_none_or(|overrides| !overrides.contains_key(name))
            });
            clients.warn_if_ignored(validator, &route, &recipients, name, value);
        }
    }
}

fn validate_by_library(validator: &mut Validator, route: &YamlPath, worker: &WorkerOptions) {
    let libraries = validator.libraries;
    for (library_name, library_options) in worker.by_library {
        let route = route.key(library_name);
        let library = libraries.get(library_name);
        let broker = library.map_or(BrokerKind::Kafka, |library| library.broker);
        let this_client = TargetClients {
            broker,
            role: worker.role,
            option_lists: library.and_then(ClientLibrary::declared_options),
            libraries: vec![library_name.as_str()],
            description: format!("client `{library_name}`"),
        };
        let any_client = TargetClients {
            option_lists: library.and_then(|_| libraries.options(broker)),
            libraries: libraries.names_for_broker(broker),
            ..this_client.clone()
        };
        for (name, value) in library_options {
            if let Some(value) = value {
                this_client.validate_option(validator, &route, name, Some(value));
                this_client.warn_if_ignored(validator, &route, &this_client.libraries, name, value);
            } else {
                // `null` removes an option that this library lacks, so only another one knows it.
                any_client.validate_option(validator, &route, name, None);
            }
        }
    }
}

/// The clients that one mapping of options is for. At least one of them has to know each option.
#[derive(Clone)]
struct TargetClients<'a> {
    broker: BrokerKind,
    role: Role,
    /// The options that their manifests list, or `None` if that is not known for all of them.
    option_lists: Option<Vec<&'a ClientOptions>>,
    libraries: Vec<&'a str>,
    /// How messages refer to these clients.
    description: String,
}

impl<'a> TargetClients<'a> {
    fn of_broker(libraries: &'a ClientLibraries, broker: BrokerKind, role: Role) -> Self {
        Self {
            broker,
            role,
            option_lists: libraries.options(broker),
            libraries: libraries.names_for_broker(broker),
            description: format!("{broker} clients"),
        }
    }

    fn validate_option(
        &self,
        validator: &mut Validator,
        route: &YamlPath,
        name: &str,
        value: Option<&String>,
    ) {
        if RESERVED_OPTIONS.contains(&name.trim_start_matches("producer.")) {
            let message = format!("option `{name}` is set by the runner");
            return validator.report(Rule::OwnedOption, &route.key_itself(name), message);
        }
        // Some options configure the worker itself, whichever client it uses.
        let worker_option = options::find_worker_option(name);
        let ignored = self.ignored_values(&self.libraries, name);
        let allowed: Vec<&AllowedValues> = match (&worker_option, &self.option_lists) {
            (Some((values, roles)), _) if roles.contains(&self.role) => vec![values],
            (None, None) => return,
            (None, Some(lists)) if self.role != Role::Reconciler => {
                let listed = lists
                    .iter()
                    .filter_map(|list| list.allowed_values(self.broker, self.role, name));
                listed.chain(&ignored).collect()
            }
            _ => Vec::new(),
        };
        if allowed.is_empty() {
            return self.report_unknown(validator, &route.key_itself(name), name);
        }
        let Some(value) = value else { return };
        if !allowed.iter().any(|values| values.allows(value)) {
            let distinct: BTreeSet<String> = allowed.iter().map(|set| set.describe()).collect();
            let descriptions: Vec<String> = distinct.into_iter().collect();
            let message = format!("invalid value `{value}` for option `{name}`");
            let help = format!("allowed values: {}", descriptions.join("; with another client: "));
            validator.report_with_help(Rule::OptionValue, &route.key(name), message, help);
        }
    }

    /// The values of the option that these libraries accept but ignore.
    fn ignored_values(&self, libraries: &[&str], name: &str) -> Vec<AllowedValues> {
        libraries
            .iter()
            .filter_map(|library| ignored_options::values(library, self.broker, self.role, name))
            .collect()
    }

    /// Warns only if none of these libraries uses the option. Planning reports the other cases.
    fn warn_if_ignored(
        &self,
        validator: &mut Validator,
        route: &YamlPath,
        libraries: &[&str],
        name: &str,
        value: &str,
    ) {
        let accepts_value = |list: &ClientOptions| {
            list.allowed_values(self.broker, self.role, name)
                .is_some_and(|values| values.allows(value))
        };
        let is_used = libraries.iter().any(|library| {
            let lists = validator.libraries.get(library).and_then(ClientLibrary::declared_options);
            lists.is_none_or(|lists| lists.into_iter().any(accepts_value))
        });
        let ignored = self.ignored_values(libraries, name);
        if !is_used && ignored.iter().any(|values| values.allows(value)) {
            let message = format!("option `{name}: {value}` has no effect");
            let help = format!("remove it: it is not passed to {}", libraries.join(", "));
            let warning = ProblemDetails::new(message).help(help).warning();
            validator.report_diagnostic(Rule::UnknownOption, &route.key_itself(name), warning);
        }
    }

    fn report_unknown(&self, validator: &mut Validator, route: &YamlPath, name: &str) {
        let Self { broker, role, description, .. } = self;
        let lists = || self.option_lists.iter().flatten();
        for other_role in [Role::Consumer, Role::Producer, Role::Redriver, Role::Relay] {
            let is_worker_option = options::find_worker_option(name)
                .is_some_and(|(_, roles)| roles.contains(&other_role));
            let is_client_option =
                lists().any(|list| list.allowed_values(*broker, other_role, name).is_some());
            if is_worker_option || is_client_option {
                let message = format!("option `{name}` does not apply to role `{role}`");
                let help = format!("move it to a {other_role}, or remove it");
                return validator.report_with_help(Rule::WrongForRole, route, message, help);
            }
        }
        let worker_options = WORKER_OPTIONS.iter().filter(|(.., roles)| roles.contains(role));
        let mut names: Vec<String> = worker_options.map(|(name, ..)| (*name).to_owned()).collect();
        names.extend(lists().flat_map(|list| list.names(*broker, *role)));
        let similar_name = closest_match(name, names.iter().map(String::as_str));
        let message = format!("unknown option `{name}` for {description}");
        let help = similar_name.map(|similar| format!("did you mean `{similar}`?"));
        validator.report_with_suggestion(Rule::UnknownOption, route, message, help);
    }
}
