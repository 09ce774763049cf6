//! Check `gives_up`: a worker ends of its own accord, and says why, before it has certain events.
//! Its last words and what it was handed over come in; events that it has had, or that it still
//! waited for, come out.
//! It must never take a worker that was ended for one that gave up.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::finding::Tally;
use super::{Check, Finding, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, Process};
use crate::names::{EventSet, Grade, ID_PATTERN, Point};

/// What a worker says that cannot go on (`docs/worker-protocol.md`, section 4).
const FATAL: &str = "fatal";

/// Requires a worker to exit with a fatal error before it receives these events. The runner treats
/// the exit as expected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct GivesUpSpec {
    /// The worker, which must have a single process.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub worker: String,
    /// The events that the worker would have received next.
    pub of: EventSet,
}

impl Check for GivesUpSpec {
    fn name(&self) -> &'static str {
        "gives_up"
    }

    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let Self { worker, of } = self;
        let expected =
            format!("{worker} to exit with a fatal error before receiving any event (set `{of}`)");
        let mut tally = Tally::new(self.name(), expected, Grade::Claimed);
        let started = history.events().filter_map(|event| match event {
            Event::WorkerStarted { process, .. } if process.is_of(worker) => Some(process),
            _ => None,
        });
        let reasons: Vec<Option<&str>> = started.map(|process| gave_up(history, process)).collect();
        let Some(last) = reasons.last() else {
            return tally.unknown(format!("{worker} was never started"));
        };
        let reason = last.filter(|_| reasons.iter().all(Option::is_some));
        let received = history.claims_at(Point::Received).filter(|at| at.process.is_of(worker));
        let received: BTreeSet<&String> = received.map(|at| &at.event).collect();
        for event in history.ids(*of) {
            tally.examined();
            if received.contains(&event) {
                tally.broken_because(&event, format!("delivered to {worker}"));
            } else if reason.is_none() {
                tally.broken(&event);
            }
        }
        tally.decide(match reason {
            Some(why) => format!("{worker} exited with a fatal error: {why}"),
            None => format!("{worker} did not exit with a fatal error"),
        })
    }
}

/// Why a process ended itself. One that was asked to stop has not given up, whatever it says.
fn gave_up<'h>(history: &'h History, who: &'h Process) -> Option<&'h str> {
    let by_itself = history.global_events().any(|event| match event {
        Event::WorkerExited { process, signalled_by_us: None, .. } => process == who,
        _ => false,
    });
    let mut byes = history.byes(who).filter(|(reason, _)| by_itself && *reason == FATAL);
    byes.find_map(|(_, error)| error)
}
