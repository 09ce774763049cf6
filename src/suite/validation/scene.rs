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
pub(in crate::suite) struct Scene<'a> {
    pub(in crate::suite) source: &'a Source,
    pub(in crate::suite) scenario: &'a Scenario,
    /// Client libraries that a worker has; empty where none is known.
    pub(in crate::suite) libraries: &'a Libraries,
    pub(in crate::suite) route: Route,
    pub(in crate::suite) problems: Vec<Problem>,
}

impl<'a> Scene<'a> {
    pub(in crate::suite) fn report(
        &mut self,
        rule: Rule,
        route: &Route,
        message: impl Into<String>,
    ) {
        self.say(rule, route, Words::new(message));
    }

    pub(in crate::suite) fn report_with_help(
        &mut self,
        rule: Rule,
        route: &Route,
        message: impl Into<String>,
        help: impl Into<Option<String>>,
    ) {
        self.say(rule, route, Words::new(message).help(help));
    }

    /// A problem in whatever words.
    pub(in crate::suite) fn say(&mut self, rule: Rule, route: &Route, words: Words) {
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
    pub(in crate::suite) fn is_named(&mut self, route: &Route, name: &str) {
        named(self.source, route, name, &mut self.problems);
    }

    pub(in crate::suite) fn at(&self, key: &str) -> Route {
        self.route.key(key)
    }

    pub(in crate::suite) fn workers(
        &self,
    ) -> impl Iterator<Item = (&'a String, &'a WorkerSpec)> + use<'a> {
        let scenario = self.scenario;
        scenario.workers.iter().map(|(name, spec)| (name, &spec.value))
    }

    pub(in crate::suite) fn consumers(
        &self,
    ) -> impl Iterator<Item = (&'a String, &'a WorkerSpec)> + use<'a> {
        self.workers().filter(|(_, spec)| spec.role == Role::Consumer)
    }

    pub(in crate::suite) fn worker(&self, name: &str) -> Option<&'a WorkerSpec> {
        self.scenario.workers.get(name).map(|spec| &spec.value)
    }

    /// A reference to a worker that has to exist.
    pub(in crate::suite) fn known_worker(
        &mut self,
        route: &Route,
        name: &str,
    ) -> Option<&'a WorkerSpec> {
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
    pub(in crate::suite) fn is_destination(&mut self, route: &Route, name: &str) {
        let known = &self.scenario.topology.destinations;
        if !known.contains_key(name) {
            let help = suggest(name, known.keys().map(String::as_str));
            let message = format!("unknown consumer group or subscription `{name}`");
            self.report_with_help(Rule::UnknownDestination, route, message, help);
        }
    }

    /// Whether something on this broker takes an event from a worker that is late with it.
    pub(in crate::suite) fn has_ack_timeout(&self, spec: &WorkerSpec, broker: BrokerKind) -> bool {
        let is_set = |own: &BTreeMap<_, _>| own.contains_key(ack_timeout_option(broker));
        self.scenario.topology.is_shared_out(spec) || spec.options.get(&broker).is_some_and(is_set)
    }

    pub(in crate::suite) fn puts_off(&self) -> bool {
        self.consumers().any(|(_, spec)| spec.puts_off())
    }

    pub(in crate::suite) fn is_started(&self, name: &str) -> bool {
        self.scenario.phases.iter().any(|phase| phase.value.start.iter().any(|w| w == name))
    }

    pub(in crate::suite) fn brokers(&self) -> &'a [BrokerKind] {
        &self.scenario.brokers
    }

    /// Processes that consume for one destination side by side.
    pub(in crate::suite) fn processes_of(&self, destination: Option<&str>) -> u32 {
        let serves = |spec: &&WorkerSpec| spec.destination.as_deref() == destination;
        // None at all is a problem of its own.
        let count = |spec: &WorkerSpec| spec.count.max(1);
        let counts = self.consumers().map(|(_, spec)| spec).filter(serves).map(count);
        // Not a sum: what is far too many is a problem of its own, not an overflow.
        counts.fold(0, u32::saturating_add)
    }
}

/// Names become parts of files, topics and groups: one rule for all of them.
pub(in crate::suite) fn named(
    source: &Source,
    route: &Route,
    name: &str,
    problems: &mut Vec<Problem>,
) {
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
