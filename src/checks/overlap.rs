//! Check `overlap`: two processes were in the same event at once.
//! Waits that the database names, and looks at the ledger while one was held, come in; events
//! without any such proof come out.
//! It must never hold on claims alone: that two received it says nothing about *at once*.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::{Tally, counted};
use super::observed::{is_consumer, waits, writers_of};
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, Process};
use crate::names::{EventSet, Grade, Point};

/// Requires each of these events to be handled by two processes concurrently.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct OverlapSpec {
    /// The events to check.
    pub of: EventSet,
}

impl Check for OverlapSpec {
    fn name(&self) -> &'static str {
        "overlap"
    }

    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let expected = format!("each event (set `{}`) handled by two processes at once", self.of);
        let mut tally = Tally::new(self.name(), expected, Grade::Ledger);
        let (mut waited, mut worked) = (0, 0);
        for event in history.ids(self.of) {
            tally.examined();
            if !waits(history, &event).is_empty() {
                waited += 1;
            } else if worked_meanwhile(history, &event) {
                worked += 1;
            } else if receivers(history, &event).len() > 1 {
                tally.rests_on(Grade::Claimed);
                tally.undecided(
                    &event,
                    "multiple processes reported it, but no overlap was observed",
                );
            } else {
                tally.rests_on(Grade::Claimed);
                tally.broken_because(&event, "delivered to at most one process");
            }
        }
        let waited = counted(waited, "event");
        tally.decide(format!("{waited} with a database lock wait, {worked} with a second effect"))
    }
}

fn receivers<'a>(history: &'a History, event: &str) -> BTreeSet<&'a Process> {
    let received = history.about(event).filter_map(|record| match &record.event {
        Event::ClaimAt(at) if at.point == Point::Received => Some(&at.process),
        _ => None,
    });
    received.filter(|process| is_consumer(history, process)).collect()
}

/// Without a lock nobody waits. Then it takes both: while one process was held before its effect,
/// the runner saw more effects than when that began (so they are another's), and in the end both
/// have made one.
fn worked_meanwhile(history: &History, event: &str) -> bool {
    let made = writers_of(history, event);
    holds(history, event).into_iter().any(|hold| {
        let another = made.iter().any(|application| *application != hold.process.to_string());
        let seen = hold.effects(history, event).is_some_and(|(first, most)| most > first);
        seen && another && made.contains(&hold.process.to_string())
    })
}

/// A stretch of the history in which a process was held before its effect was committed.
struct Hold<'a> {
    process: &'a Process,
    from: u64,
    to: u64,
}

impl Hold<'_> {
    /// Effects of the event when the runner first looked during the hold, and the most that it saw
    /// then; older ones say nothing of who was in the event meanwhile.
    fn effects(&self, history: &History, event: &str) -> Option<(u64, u64)> {
        let inside = history.about(event);
        let inside = inside.filter(|record| self.from < record.seq && record.seq < self.to);
        let (mut first, mut most) = (None, 0);
        let mut rows = BTreeSet::new();
        for record in inside {
            match &record.event {
                Event::Probe(probe) if probe.event == event => {
                    first = first.or(Some(probe.effects));
                    most = most.max(probe.effects);
                }
                Event::AuditRow(row) if row.event == event => {
                    rows.insert(row.audit_seq);
                }
                _ => {}
            }
        }
        Some((first?, most.max(rows.len() as u64)))
    }
}

fn holds<'a>(history: &'a History, event: &str) -> Vec<Hold<'a>> {
    let mut holds = Vec::new();
    let mut open: Option<(&'a str, &'a Process, u64)> = None;
    for record in history.global() {
        let Event::Fault(step) = &record.event else { continue };
        match &step.stage {
            FaultStage::Triggered {
                process: Some(process),
                point: Some(point),
                event: Some(id),
            } if id == event && point.is_before_commit() => {
                open = Some((&step.fault, process, record.seq));
            }
            FaultStage::Held { process, .. } => {
                if let Some((fault, holder, from)) = open
                    && fault == step.fault
                    && holder == process
                {
                    holds.push(Hold { process, from, to: record.seq });
                    open = None;
                }
            }
            _ => {}
        }
    }
    holds
}
