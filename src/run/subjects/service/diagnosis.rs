//! Recognises a service that cannot be tested as it is configured, and tells the user why.

use std::time::Duration;

use super::in_role;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::{Cause, Role};
use crate::run::context::{UnitContext, abort};
use crate::run::supervisor::last_errors;
use crate::suite::model::WorkerSpec;
use crate::wire::Resource;

/// After a timeout, ends the unit if a running consumer program has never asked for messages.
pub(super) fn report_unsubscribed(context: &UnitContext, waited: Duration) {
    let all = context.started_processes();
    let has_subscribed = |name: &str| {
        all.iter()
            .any(|live| live.process.belongs_to(name) && context.progress().is_ready(&live.process))
    };
    for live in context.running_processes() {
        let name = context.worker_name(&live.process);
        let is_consumer = in_role(context, Role::Consumer).any(|worker| worker == name);
        if !is_consumer || has_subscribed(name) || context.progress().halt_reason().is_some() {
            continue;
        }
        let seen = match context.progress().programs.asked(name, Duration::ZERO).is_empty() {
            true => "it sent no request for a topic or group; check that it connects to $BROKER",
            false => "it reached the broker but fetched nothing, so it may hang or lack a topic",
        };
        let mut detail = format!("`{name}` never subscribed in {} s: {seen}", waited.as_secs());
        let output = last_errors(context, &live.process).unwrap_or_else(|| live.log_tail());
        if !output.is_empty() {
            detail.push_str(&format!("; its output ends with: {output}"));
        }
        abort(context, Cause::NothingExamined, "program", detail);
    }
}

/// Ends a unit at once if its service could not be used in a fault-free run.
pub(super) fn repeat_trouble(context: &UnitContext, references: &[History]) {
    let trouble = references.iter().flat_map(History::events).find_map(|event| match event {
        Event::Trouble { cause, place, detail } if place == "program" => Some((*cause, detail)),
        _ => None,
    });
    if let Some((cause, detail)) = trouble {
        abort(context, cause, "program", detail.clone());
    }
}

/// Says which topic or group a service uses in place of the unit's, if any does.
pub(in crate::run) fn wrong_topic_or_group(context: &UnitContext) -> Option<String> {
    let mut consumers = in_role(context, Role::Consumer);
    consumers.find_map(|name| misdirected(context, name, &context.unit.workers[name]))
}

fn misdirected(context: &UnitContext, name: &str, spec: &WorkerSpec) -> Option<String> {
    // A service may set up other consumers first.
    let patience = Duration::from_secs(context.unit.limits.deadline_s.into()) / 4;
    let (mut topics, mut groups) = (Vec::new(), Vec::new());
    for resource in context.progress().programs.asked(name, patience) {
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
        || context.progress().programs.consumption.is_self_managed(destination);
    // Pulsar clients add a scheme and a partition suffix; a pattern subscription names no topic.
    let source = context.names.source.rsplit("://").next()?;
    let is_source = |topic: &String| {
        let topic = topic.rsplit("://").next().unwrap_or(topic);
        topic.split("-partition-").next() == Some(source)
    };
    let has_topic = topics.iter().any(is_source) || context.progress().events_received() > 0;
    let wrong = [
        ("topic", &topics, has_topic, &context.names.source),
        ("group", &groups, has_group, group),
    ];
    let wrong = wrong.iter().filter(|(_, used, is_right, _)| !used.is_empty() && !is_right);
    let wrong = wrong.map(|(what, used, _, expected)| {
        format!(
            "`{name}` uses {what} {} instead of {expected}: declare a fixed name with \
             `try --{what}`, read it from ${}, or pass `{{{what}}}` in an argument or variable",
            used.join(", "),
            what.to_uppercase()
        )
    });
    wrong.reduce(|first, second| format!("{first}; {second}"))
}
