//! The period in which each fault was active.

use std::collections::BTreeMap;

use crate::evidence::event::{Event, FaultStage, Record};
use crate::names::ServerKind;

/// The time from a fault's first record to its last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Window {
    pub(crate) fault: String,
    pub(crate) from_us: u64,
    pub(crate) to_us: u64,
    /// Whether the broker may have reloaded its state from storage.
    pub(crate) reloads: bool,
}

/// The windows of all faults, in order of their start.
pub(crate) fn windows(records: &[Record]) -> Vec<Window> {
    let mut windows = Vec::new();
    let mut index_by_fault = BTreeMap::new();
    for record in records {
        let Event::Fault(step) = &record.event else { continue };
        let index = *index_by_fault.entry(&step.fault).or_insert_with(|| {
            let fault = step.fault.clone();
            windows.push(Window { fault, from_us: record.at_us, to_us: 0, reloads: false });
            windows.len() - 1
        });
        windows[index].to_us = record.at_us;
        windows[index].reloads |= match &step.stage {
            FaultStage::ServerDown { then, .. } => then.server != ServerKind::Postgres,
            stage => matches!(stage, FaultStage::Administered { .. }),
        };
    }
    windows
}
