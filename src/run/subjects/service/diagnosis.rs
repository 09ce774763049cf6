//! Recognises a service that cannot be tested as it is configured, and explains why.

use std::time::Duration;

use super::{compose, workers_in_role};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::{Cause, Role};
use crate::run::context::{UnitContext, abort};
use crate::run::supervisor::error_output;
use crate::suite::model::WorkerSpec;
use crate::wire::Resource;

/// After a timeout, aborts the unit if a running consumer has never asked for messages.
pub(super) fn report_unsubscribed(context: &UnitContext, waited: Duration) {
    let progress = context.progress();
    let started = context.started_processes();
    let has_subscribed = |name: &str| {
        let mut processes = started.iter().map(|worker| &worker.process);
        processes.any(|process| process.belongs_to(name) && progress.is_ready(process))
    };
    for worker in context.running_processes() {
        let name = context.worker_name(&worker.process);
        let is_consumer = workers_in_role(context, Role::Consumer).any(|consumer| consumer == name);
        if !is_consumer || has_subscribed(name) || progress.halt_reason().is_some() {
            continue;
        }
        let is_silent = progress.supervisor.requested_resources(name, Duration::ZERO).is_empty();
        let hint = if is_silent && compose::of(context).is_some() {
            "it sent no request for a topic or group; check that it connects to a broker of the \
             Compose file, or pass `{broker}` in a variable"
        } else if is_silent {
            "it sent no request for a topic or group; check that it connects to $BROKER"
        } else {
            "it reached the broker but fetched nothing, so it may hang or lack a topic"
        };
        let mut detail = format!("`{name}` never subscribed in {} s: {hint}", waited.as_secs());
        let output = error_output(context, &worker);
        if !output.is_empty() {
            detail.push_str(&format!("; its output ends with: {output}"));
        }
        abort(context, Cause::NothingExamined, "program", detail);
    }
}

/// Aborts a unit at once if its service could not be used in a fault-free run.
pub(super) fn abort_if_known_unusable(context: &UnitContext, references: &[History]) {
    for event in references.iter().flat_map(History::events) {
        if let Event::Trouble { cause, place, detail } = event
            && place == "program"
        {
            return abort(context, *cause, "program", detail.clone());
        }
    }
}

/// Describes the topic or group that a service uses instead of the unit's, if any does.
pub(in crate::run) fn wrong_topic_or_group(context: &UnitContext) -> Option<String> {
    let mut consumers = workers_in_role(context, Role::Consumer);
    consumers.find_map(|name| describe_wrong_names(context, name, &context.unit.workers[name]))
}

fn describe_wrong_names(context: &UnitContext, name: &str, spec: &WorkerSpec) -> Option<String> {
    // A service may set up other consumers first.
    let unchanged_for = Duration::from_secs(context.unit.limits.deadline_s.into()) / 4;
    let mut topics = Vec::new();
    let mut groups = Vec::new();
    for resource in context.progress().supervisor.requested_resources(name, unchanged_for) {
        match resource {
            Resource::Topic(topic) => topics.push(topic),
            Resource::Group(group) => groups.push(group),
        }
    }
    topics.retain(|topic| !topic.is_empty());
    let destination = spec.destination.as_deref()?;
    let group = context.names.destinations.get(destination)?;
    // The group of a service that commits nothing is not read, so its name does not matter.
    let has_group = groups.contains(group)
        || context.progress().supervisor.consumption.is_self_managed(destination);
    // Pulsar clients add a scheme and a partition suffix; a pattern subscription names no topic.
    let source = context.names.source.rsplit("://").next()?;
    let is_source = |topic: &String| {
        let topic = topic.rsplit("://").next().unwrap_or(topic);
        topic.split("-partition-").next() == Some(source)
    };
    let has_topic = topics.iter().any(is_source) || context.progress().events_received() > 0;
    let describe = |kind: &str, used: &[String], expected: &str| {
        format!(
            "`{name}` uses {kind} {} instead of {expected}: declare a fixed name with \
             `try --{kind}`, read it from ${}, or pass `{{{kind}}}` in an argument or variable",
            used.join(", "),
            kind.to_uppercase()
        )
    };
    let mut problems = Vec::new();
    if !has_topic && !topics.is_empty() {
        problems.push(describe("topic", &topics, &context.names.source));
    }
    if !has_group && !groups.is_empty() {
        problems.push(describe("group", &groups, group));
    }
    (!problems.is_empty()).then(|| problems.join("; "))
}
