//! The `gives_up` check: a worker must exit by itself with a fatal error before it receives the
//! selected events.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::finding::Tally;
use crate::checks::{Check, Finding, Named, Scope};
use crate::evidence::History;
use crate::evidence::event::{Event, Process};
use crate::names::{EventSet, EvidenceSource, Failpoint, ID_PATTERN};

/// The exit reason of a worker that cannot continue (`docs/worker-protocol.md`, section 4).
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
    fn examine(&self, history: &History, _scope: &Scope) -> Finding {
        let Self { worker, of } = self;
        let expected =
            format!("{worker} to exit with a fatal error before receiving any event (set `{of}`)");
        let mut tally = Tally::new(self.name(), expected, EvidenceSource::Claimed);
        let started = history.processes().filter(|process| process.belongs_to(worker));
        let errors: Vec<Option<&str>> =
            started.map(|process| fatal_error(history, process)).collect();
        let Some(&last_error) = errors.last() else {
            return tally.finish_undecided(format!("{worker} was never started"));
        };
        // If the worker was restarted, each of its processes must have given up.
        let error = if errors.iter().all(Option::is_some) { last_error } else { None };
        let received =
            history.failpoint_hits(Failpoint::Received).filter(|at| at.process.belongs_to(worker));
        let received: BTreeSet<&String> = received.map(|at| &at.event).collect();
        for event in history.event_ids(*of) {
            tally.count_item();
            if received.contains(&event) {
                tally.fail_with_reason(&event, format!("delivered to {worker}"));
            } else if error.is_none() {
                tally.fail_event(&event);
            }
        }
        tally.finish(match error {
            Some(error) => format!("{worker} exited with a fatal error: {error}"),
            None => format!("{worker} did not exit with a fatal error"),
        })
    }
}

/// The error that a process gave up with. One that the runner signalled did not give up, whatever
/// it reports.
fn fatal_error<'h>(history: &'h History, process: &'h Process) -> Option<&'h str> {
    let exited_by_itself = history.global_events().any(|event| match event {
        Event::WorkerExited { process: exited, signalled_by_us: None, .. } => exited == process,
        _ => false,
    });
    if !exited_by_itself {
        return None;
    }
    history
        .bye_messages(process)
        .filter(|(reason, _)| *reason == FATAL)
        .find_map(|(_, error)| error)
}
