//! The period in which each fault was active.

use std::collections::BTreeMap;

use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, Record};
use crate::names::ServerKind;

/// The time from a fault's first record to its last.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FaultWindow {
    pub(crate) fault: String,
    pub(crate) from_us: u64,
    pub(crate) to_us: u64,
    /// Whether the broker may have reloaded its state from storage.
    pub(crate) may_reload_broker: bool,
}

/// The windows of all faults, in order of their start.
pub(crate) fn fault_windows(records: &[Record]) -> Vec<FaultWindow> {
    let mut windows = Vec::new();
    let mut index_by_fault = BTreeMap::new();
    for record in records {
        let Event::Fault(step) = &record.event else { continue };
        let index = *index_by_fault.entry(&step.fault).or_insert_with(|| {
            let fault = step.fault.clone();
            windows.push(FaultWindow {
                fault,
                from_us: record.at_us,
                to_us: 0,
                may_reload_broker: false,
            });
            windows.len() - 1
        });
        windows[index].to_us = record.at_us;
        windows[index].may_reload_broker |= match &step.stage {
            FaultStage::ServerDown { then, .. } => then.server != ServerKind::Postgres,
            stage => matches!(stage, FaultStage::Administered { .. }),
        };
    }
    windows
}

/// The stages of one fault, each with the sequence number of its record.
pub(crate) fn stages_of<'a>(history: &'a History, fault: &str) -> Vec<(u64, &'a FaultStage)> {
    let stages = history.global_records().filter_map(|record| match &record.event {
        Event::Fault(step) if step.fault == fault => Some((record.seq, &step.stage)),
        _ => None,
    });
    stages.collect()
}
