//! One scenario under examination: what `validate` and `lint` ask of it, and where they report.
//! A source and its typed scenario come in; problems are gathered with their places.
//! It must never judge by itself, except that names are names and references have a target.

use std::collections::BTreeMap;

use crate::names::{BrokerKind, Role};
use crate::suite::library::Libraries;
use crate::suite::model::{Scenario, WorkerSpec};
use crate::suite::problem::{MOST_PROBLEMS, Problem, Words, others, suggest};
use crate::suite::rule::Rule;
use crate::suite::source::{Route, Source};
use crate::suite::vocabulary::{ID_HELP, ack_timeout_option, is_id};

/// One scenario under examination.
pub(crate) struct Scene<'a> {
    pub(crate) source: &'a Source,
    pub(crate) scenario: &'a Scenario,
    /// Client libraries that a worker has; empty where none is known.
    pub(crate) libraries: &'a Libraries,
    pub(crate) route: Route,
    pub(crate) problems: Vec<Problem>,
}

impl<'a> Scene<'a> {
    pub(crate) fn report(&mut self, rule: Rule, route: &Route, message: impl Into<String>) {
        self.say(rule, route, Words::new(message));
    }

    pub(crate) fn report_with_help(
        &mut self,
        rule: Rule,
        route: &Route,
        message: impl Into<String>,
        help: impl Into<Option<String>>,
    ) {
        self.say(rule, route, Words::new(message).help(help));
    }

    /// A problem in whatever words.
    pub(crate) fn say(&mut self, rule: Rule, route: &Route, words: Words) {
        match self.problems.len() {
            found if found < MOST_PROBLEMS => {
                self.problems.push(self.source.said(rule, route, words));
            }
            MOST_PROBLEMS => {
                self.problems.push(self.source.problem(Rule::TooLarge, route, others()));
            }
            _ => {}
        }
    }

    /// A name that comes to stand in paths, topics and groups.
    pub(crate) fn is_named(&mut self, route: &Route, name: &str) {
        named(self.source, route, name, &mut self.problems);
    }

    pub(crate) fn at(&self, key: &str) -> Route {
        self.route.key(key)
    }

    pub(crate) fn workers(&self) -> impl Iterator<Item = (&'a String, &'a WorkerSpec)> + use<'a> {
        let scenario = self.scenario;
        scenario.workers.iter().map(|(name, spec)| (name, &spec.value))
    }

    pub(crate) fn consumers(&self) -> impl Iterator<Item = (&'a String, &'a WorkerSpec)> + use<'a> {
        self.workers().filter(|(_, spec)| spec.role == Role::Consumer)
    }

    pub(crate) fn worker(&self, name: &str) -> Option<&'a WorkerSpec> {
        self.scenario.workers.get(name).map(|spec| &spec.value)
    }

    /// A reference to a worker that has to exist.
    pub(crate) fn known_worker(&mut self, route: &Route, name: &str) -> Option<&'a WorkerSpec> {
        let found = self.worker(name);
        if found.is_none() {
            let help = suggest(name, self.scenario.workers.keys().map(String::as_str));
            self.report_with_help(
                Rule::UnknownWorker,
                route,
                format!("unknown worker `{name}`"),
                help,
            );
        }
        found
    }

    /// Says so where a destination is named that the topology does not have.
    pub(crate) fn is_destination(&mut self, route: &Route, name: &str) {
        let known = &self.scenario.topology.destinations;
        if !known.contains_key(name) {
            let help = suggest(name, known.keys().map(String::as_str));
            let message = format!("unknown consumer group or subscription `{name}`");
            self.report_with_help(Rule::UnknownDestination, route, message, help);
        }
    }

    /// Whether something on this broker takes an event from a worker that is late with it.
    pub(crate) fn has_ack_timeout(&self, spec: &WorkerSpec, broker: BrokerKind) -> bool {
        let is_set = |own: &BTreeMap<_, _>| own.contains_key(ack_timeout_option(broker));
        self.scenario.topology.is_shared_out(spec) || spec.options.get(&broker).is_some_and(is_set)
    }

    pub(crate) fn puts_off(&self) -> bool {
        self.consumers().any(|(_, spec)| spec.puts_off())
    }

    pub(crate) fn is_started(&self, name: &str) -> bool {
        self.scenario.phases.iter().any(|phase| phase.value.start.iter().any(|w| w == name))
    }

    pub(crate) fn brokers(&self) -> &'a [BrokerKind] {
        &self.scenario.brokers
    }

    /// Processes that consume for one destination side by side.
    pub(crate) fn processes_of(&self, destination: Option<&str>) -> u32 {
        let serves = |spec: &&WorkerSpec| spec.destination.as_deref() == destination;
        // None at all is a problem of its own.
        let count = |spec: &WorkerSpec| spec.count.max(1);
        let counts = self.consumers().map(|(_, spec)| spec).filter(serves).map(count);
        // Not a sum: what is far too many is a problem of its own, not an overflow.
        counts.fold(0, u32::saturating_add)
    }
}

/// Names become parts of files, topics and groups: one rule for all of them.
pub(crate) fn named(source: &Source, route: &Route, name: &str, problems: &mut Vec<Problem>) {
    if !is_id(name) {
        let message = format!("invalid name `{name}`");
        problems.push(source.problem_with_help(
            Rule::BadName,
            route,
            message,
            Some(ID_HELP.to_owned()),
        ));
    }
}
