//! Reads from a script's history which calls it made, which faults fired and what the proxy saw.

use std::collections::{BTreeMap, BTreeSet};

use crate::checks::spec::script::Action;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::script::ScriptRecord;

/// Two exchanges on the wire that followed each other.
pub(super) type Sequence = (String, String);

#[derive(Debug, Clone, Default)]
pub(super) struct Activity {
    pub(super) calls: BTreeSet<Action>,
    /// The indexes of the steps whose fault was injected.
    pub(super) fired_steps: BTreeSet<usize>,
    pub(super) sequences: BTreeSet<Sequence>,
    /// A hang or a crash ended the script before the end of its drain.
    pub(super) has_halted: bool,
    /// It spent most of its time waiting for a hung call or a stalled consumer.
    pub(super) was_stuck: bool,
}

impl Activity {
    pub(super) fn of_scenario(history: &History) -> Self {
        let has_timed_out = |event: &Event| matches!(event, Event::Waited { met: false, .. });
        Self { was_stuck: history.events().any(has_timed_out), ..Self::default() }
    }

    pub(super) fn of_script(history: &History) -> Self {
        let mut activity = Self { has_halted: true, ..Self::default() };
        let mut faults = BTreeMap::new();
        for event in history.events() {
            let Event::Script(record) = event else { continue };
            match record {
                ScriptRecord::Invoked(fault) if fault.action.is_fault() => {
                    faults.insert(fault.id, fault);
                }
                ScriptRecord::Invoked(call) => {
                    activity.calls.insert(call.action);
                }
                ScriptRecord::Disrupted { id, .. } => {
                    activity.fired_steps.extend(faults.get(id).and_then(|fault| fault.step));
                }
                // An optional `disrupt` also returns without an error if it has met no request.
                ScriptRecord::Returned { id, error: None, .. } => {
                    let fault = faults.get(id).filter(|fault| fault.action != Action::Disrupt);
                    activity.fired_steps.extend(fault.and_then(|fault| fault.step));
                }
                ScriptRecord::Traffic { sequences, .. } => activity.sequences.clone_from(sequences),
                ScriptRecord::DrainEnded { is_stalled, .. } => {
                    activity.has_halted = false;
                    activity.was_stuck |= is_stalled;
                }
                ScriptRecord::GaveUp { .. } => activity.was_stuck = true,
                _ => {}
            }
        }
        activity
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_scenario_is_stuck_if_a_wait_timed_out() {
        for met in [true, false] {
            let wait = json!({"what": "drain", "waited_us": 1, "met": met, "last_seen": ""});
            let waited = json!({"seq": 0, "at_us": 1, "event": {"waited": wait}});
            let sealed = json!({"seq": 1, "at_us": 2, "event": {"sealed": {"records": 1}}});
            let history = History::parse(&format!("{waited}\n{sealed}\n")).expect("a history");
            assert_eq!(Activity::of_scenario(&history).was_stuck, !met);
        }
    }
}
