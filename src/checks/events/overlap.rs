//! Check `overlap`: two processes handled the same event concurrently. The proof must come from the
//! database, because two reported deliveries could have been one after the other.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::{Tally, format_count};
use crate::checks::queries::{is_consumer, lock_waits, reports_at, writers_of};
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, Process};
use crate::names::{EventSet, EvidenceSource, Failpoint};

/// Requires each of these events to be handled by two processes concurrently.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OverlapSpec {
    /// The events to check.
    pub of: EventSet,
}

impl Check for OverlapSpec {
    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = format!("each event (set `{}`) handled by two processes at once", self.of);
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Database);
        let mut with_lock_wait = 0;
        let mut with_second_effect = 0;
        for event in history.event_ids(self.of) {
            tally.count_item();
            if !lock_waits(history, &event).is_empty() {
                with_lock_wait += 1;
            } else if has_concurrent_effect(history, &event) {
                with_second_effect += 1;
            } else if receivers(history, &event).len() > 1 {
                tally.limit_grade(EvidenceSource::Claimed);
                let reason = "multiple processes reported it, but no overlap was observed";
                tally.mark_undecided(&event, reason);
            } else {
                tally.limit_grade(EvidenceSource::Claimed);
                tally.fail_with_reason(&event, "delivered to at most one process");
            }
        }
        tally.finish(format!(
            "{} with a database lock wait, {with_second_effect} with a second effect",
            format_count(with_lock_wait, "event")
        ))
    }
}

fn receivers<'a>(history: &'a History, event: &str) -> BTreeSet<&'a Process> {
    let processes = reports_at(history, event, Failpoint::Received).map(|(_, hit)| &hit.process);
    processes.filter(|process| is_consumer(history, process)).collect()
}

/// The proof for handlers that take no lock: another effect appeared while one process was held
/// before its commit, and in the end both that process and another one have written an effect.
fn has_concurrent_effect(history: &History, event: &str) -> bool {
    let writers = writers_of(history, event);
    holds_before_commit(history, event).into_iter().any(|hold| {
        writers.len() > 1
            && writers.contains(&hold.process.to_string())
            && hold.saw_new_effect(history, event)
    })
}

/// The records during which a process was held at a failpoint before committing its effect.
struct Hold<'a> {
    process: &'a Process,
    from_seq: u64,
    to_seq: u64,
}

impl Hold<'_> {
    /// Whether the event gained an effect after the first probe of this hold. Older effects are no
    /// evidence of concurrency.
    fn saw_new_effect(&self, history: &History, event: &str) -> bool {
        let records = history.records_for_event(event);
        let mut first_count = None;
        let mut max_count = 0;
        let mut audit_rows = BTreeSet::new();
        for record in
            records.filter(|record| self.from_seq < record.seq && record.seq < self.to_seq)
        {
            match &record.event {
                Event::Probe(probe) if probe.event == event => {
                    first_count = first_count.or(Some(probe.effects));
                    max_count = max_count.max(probe.effects);
                }
                Event::AuditRow(row) if row.event == event => {
                    audit_rows.insert(row.audit_seq);
                }
                _ => {}
            }
        }
        first_count.is_some_and(|first_count| max_count.max(audit_rows.len() as u64) > first_count)
    }
}

fn holds_before_commit<'a>(history: &'a History, event: &str) -> Vec<Hold<'a>> {
    let mut holds = Vec::new();
    let mut trigger: Option<(&'a str, &'a Process, u64)> = None;
    for record in history.global_records() {
        let Event::Fault(step) = &record.event else { continue };
        match &step.stage {
            FaultStage::Triggered {
                process: Some(process),
                point: Some(point),
                event: Some(id),
            } if id == event && point.is_before_commit() => {
                trigger = Some((&step.fault, process, record.seq));
            }
            FaultStage::Held { process, .. } => {
                if let Some((fault, held_process, from_seq)) = trigger
                    && fault == step.fault
                    && held_process == process
                {
                    holds.push(Hold { process, from_seq, to_seq: record.seq });
                    trigger = None;
                }
            }
            _ => {}
        }
    }
    holds
}
