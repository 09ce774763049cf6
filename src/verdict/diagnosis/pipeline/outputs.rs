//! Lists what each service wrote in one run. That needs no event ids, which the statements of a
//! relay or a read model often lack.

use std::collections::{BTreeMap, BTreeSet};

use super::super::step::ChangeKind;
use super::super::trace::sql_changes;
use crate::checks::service::changes::TableChanges;
use crate::checks::service::failed_requests::request_in_flight;
use crate::evidence::History;
use crate::evidence::event::table::{TableKind, topic_label};
use crate::evidence::event::trace::{RequestTarget, TracedAction};
use crate::evidence::event::{CommittedWrite, Event, Process};

/// The writes of one service to one table, topic or endpoint.
#[derive(Default)]
pub(super) struct Output<'a> {
    pub times_us: Vec<u64>,
    /// The events for which it added a row.
    pub created: BTreeSet<&'a str>,
    /// When it updated or deleted rows without a request or a delivery, as a relay does.
    pub marks_us: Vec<u64>,
}

impl Output<'_> {
    pub(super) fn first_us(&self) -> Option<u64> {
        self.times_us.iter().copied().min()
    }
}

/// A traced publish lacks the Pulsar namespace that its table may have.
fn label_of(history: &History, local_name: &str) -> String {
    let written = history.used_names().flat_map(|used| &used.written);
    let mut names = written.map(|write| write.topic.as_str());
    let full_name = names.find(|name| name.rsplit('/').next() == Some(local_name));
    topic_label(full_name.unwrap_or(local_name))
}

pub(super) struct Outputs<'a> {
    services: &'a [&'a str],
    by_target: BTreeMap<String, BTreeMap<&'a str, Output<'a>>>,
}

impl<'a> Outputs<'a> {
    pub(super) fn read(
        history: &'a History,
        services: &'a [&'a str],
        tables: &[TableChanges],
    ) -> Self {
        let mut outputs = Self { services, by_target: BTreeMap::new() };
        let mut committers = BTreeSet::new();
        let mut statements = Vec::new();
        for record in history.records() {
            match &record.event {
                Event::Committed(write) => {
                    committers.extend(&write.process);
                    outputs.add_commit(history, write);
                }
                Event::Requested(request) => {
                    let RequestTarget::Topic(topic) = &request.target else { continue };
                    let label = label_of(history, topic);
                    let with_id = request.times_by_event.values().flatten();
                    for at_us in with_id.chain(&request.times_without_id) {
                        outputs.add(&request.process, label.clone(), *at_us);
                    }
                }
                Event::HttpCall(call) if call.is_effect => {
                    let Some(process) = &call.process else { continue };
                    outputs.add(process, format!("http.{}", call.endpoint), record.at_us);
                }
                Event::Traced(step) if step.action == TracedAction::Statement => {
                    statements.push(step);
                }
                _ => {}
            }
        }
        // A probed store records no commits, so only the requests show who uses one.
        statements.retain(|step| !committers.contains(&step.process));
        let users = BTreeSet::from_iter(statements.iter().map(|step| &step.process.worker));
        let probes = tables.iter().filter(|table| table.kind == TableKind::Probe);
        for probe in probes.filter(|_| users.len() == 1) {
            for step in &statements {
                outputs.add(&step.process, probe.name.clone(), step.first_us);
            }
        }
        outputs
    }

    fn add(&mut self, process: &Process, target: String, at_us: u64) -> Option<&mut Output<'a>> {
        let service = self.services.iter().copied().find(|name| process.belongs_to(name))?;
        let output = self.by_target.entry(target).or_default().entry(service).or_default();
        output.times_us.push(at_us);
        Some(output)
    }

    fn add_commit(&mut self, history: &'a History, write: &'a CommittedWrite) {
        let Some(process) = &write.process else { return };
        let at_us = write.committed_us;
        let requested = request_in_flight(history, process, at_us);
        let event = Some(write.event.as_str()).filter(|id| !id.is_empty()).or(requested);
        let is_delivered = history.records_for_event(&write.event).any(|record| {
            let Event::Delivered { process: receiver, .. } = &record.event else { return false };
            receiver == process && record.at_us <= at_us
        });
        for change in sql_changes(write) {
            let Some(output) = self.add(process, change.target, at_us) else { return };
            if change.kind == ChangeKind::Create {
                output.created.extend(event);
            } else if requested.is_none() && !is_delivered {
                output.marks_us.push(at_us);
            }
        }
    }

    /// Each output, after its service and its target.
    pub(super) fn all(&self) -> Vec<(&'a str, &str, &Output<'a>)> {
        let mut all = Vec::new();
        for (target, writers) in &self.by_target {
            all.extend(writers.iter().map(|(name, output)| (*name, target.as_str(), output)));
        }
        all
    }

    pub(super) fn get(&self, service: &str, target: &str) -> Option<&Output<'a>> {
        self.by_target.get(target)?.get(service)
    }

    /// The other services that write to a target.
    pub(super) fn others(&self, service: &str, target: &str) -> Vec<(&'a str, &Output<'a>)> {
        let writers = self.by_target.get(target).into_iter().flatten();
        writers.map(|(name, output)| (*name, output)).filter(|(name, _)| *name != service).collect()
    }

    /// The services that add the rows which this one marks or deletes.
    pub(super) fn feeders(&self, service: &str) -> Vec<&'a str> {
        let mut outputs = self.all();
        outputs.retain(|(_, target, output)| {
            !output.created.is_empty()
                && self.get(service, target).is_some_and(|own| !own.marks_us.is_empty())
        });
        outputs.into_iter().map(|(name, ..)| name).collect()
    }

    /// When a service last marked or deleted a row that an event had added.
    pub(super) fn last_mark_us(&self, service: &str) -> Option<u64> {
        let tables = self.by_target.values();
        let queues = tables.filter(|writers| writers.values().any(|one| !one.created.is_empty()));
        let own = queues.filter_map(|writers| writers.get(service));
        own.flat_map(|output| &output.marks_us).copied().max()
    }
}
