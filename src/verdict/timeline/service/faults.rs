//! The entries for the faults in a service's timeline. The receipt of a held frame is recorded when
//! the frame is released, so it is moved back to the start of its fault.

use std::collections::BTreeMap;

use crate::checks::events::disposition::EventAccounts;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::frame::FrameAction;
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage, Process, Record};
use crate::names::kind_matches;
use crate::plan::Unit;
use crate::verdict::timeline::TimelineEntry;
use crate::verdict::timeline::entries::{TimelineBuilder, fault_label};
use crate::wire;

/// The records of one fault.
struct FaultRecords<'a> {
    /// The time of its interception, its first probe or its first stage.
    start_us: u64,
    stages: Vec<(&'a Record, &'a FaultStage)>,
}

pub(super) fn entries<'a>(
    unit: &Unit,
    history: &'a History,
    builder: &mut TimelineBuilder<'a>,
) -> Vec<TimelineEntry> {
    let no_accounts = EventAccounts::new();
    let mut entries = Vec::new();
    for (id, fault) in records_by_fault(history) {
        let trigger_index = fault.triggering_frame_index();
        let mut fault_entries = Vec::new();
        for (index, (record, stage)) in fault.stages.iter().copied().enumerate() {
            // A frame has one trigger for each of its events, and its receipt lists them again.
            if trigger_index.is_some() && matches!(stage, FaultStage::Triggered { .. }) {
                continue;
            }
            let is_trigger = trigger_index == Some(index);
            let at_us = if is_trigger { fault.start_us } else { record.at_us };
            let Some(mut entry) = builder.entries_for(at_us, &record.event, &no_accounts).pop()
            else {
                continue;
            };
            if let FaultStage::FrameInjected { process, frame, passed, .. } = stage {
                let verb = if is_trigger { "triggered by" } else { "affects" };
                let request = match unit.scope.faults.iter().find(|spec| spec.id() == id) {
                    Some(FaultSpec::Interaction(spec)) if is_trigger => {
                        format!("{} ({process}), which {}", spec.at, spec.describe_handling())
                    }
                    spec => describe_frame(frame, process) + &describe_action(spec, *passed),
                };
                entry.words = format!("{}: {verb} {request}", fault_label(id));
            }
            if let FaultStage::Healed { proof, verified: true } = stage {
                entry.words = format!("{} ends: {proof}", fault_label(id));
            }
            let position = if is_trigger { 0 } else { fault_entries.len() };
            fault_entries.insert(position, entry);
        }
        entries.extend(fault_entries);
    }
    entries
}

fn records_by_fault(history: &History) -> BTreeMap<&str, FaultRecords<'_>> {
    let mut faults = BTreeMap::new();
    for record in history.global_records() {
        let (id, stage) = match &record.event {
            Event::Intercepted { fault } => (fault, None),
            Event::Probe(probe) => (&probe.fault, None),
            Event::Fault(step) => (&step.fault, Some(&step.stage)),
            _ => continue,
        };
        let first = FaultRecords { start_us: record.at_us, stages: Vec::new() };
        let fault = faults.entry(id.as_str()).or_insert(first);
        fault.stages.extend(stage.map(|stage| (record, stage)));
    }
    faults
}

impl FaultRecords<'_> {
    /// The index of the receipt of the frame that triggered the fault, if a frame did.
    fn triggering_frame_index(&self) -> Option<usize> {
        let trigger_index =
            self.stages.windows(2).position(|pair| match (pair[0].1, pair[1].1) {
                (
                    FaultStage::Triggered { process, event, .. },
                    FaultStage::FrameInjected { .. },
                ) => process.is_some() || event.is_some(),
                _ => false,
            })?;
        Some(trigger_index + 1)
    }
}

fn describe_frame(kind: &str, process: &Process) -> String {
    let noun = match kind {
        _ if wire::is_delivery(kind) => return format!("a delivery to {process}"),
        _ if kind_matches(kind, "CommitComplete") => "the response to a commit",
        _ if kind_matches(kind, "Commit") => "a commit",
        "Query" | "Query+Begin" | "Bind" | "Execute" | "CopyData" => "a statement",
        "OffsetCommitRequest" => "an offset commit",
        "OffsetCommitResponse" => "the response to an offset commit",
        "Ack" => "an ACK",
        "AckResponse" => "the response to an ACK",
        "ProduceRequest" | "Send" => "a publish",
        "ProduceResponse" | "SendReceipt" => "the response to a publish",
        _ if kind.starts_with("HTTP ") => kind,
        _ => return format!("the {kind} frame of {process}"),
    };
    format!("{noun} of {process}")
}

/// What the proxy did with a frame, as the end of a sentence.
fn describe_action(fault: Option<&FaultSpec>, forwarded_copies: u32) -> String {
    let action = match fault {
        Some(FaultSpec::Interaction(spec)) => {
            return format!(", which {}", spec.describe_handling());
        }
        Some(fault) => fault.frame_action(),
        // A chaos step records its frame before the proxy has acted on it.
        None => return String::new(),
    };
    if let Some(error) = action.and_then(FrameAction::error_name) {
        return format!(", which gets {error}");
    }
    let text = match action {
        Some(FrameAction::Sever) => "; the connection is closed instead",
        Some(FrameAction::SeverAfter) => "; the connection is closed after it",
        Some(FrameAction::Duplicate) => ", which is forwarded twice",
        Some(FrameAction::Forget) => ", which is confirmed but not forwarded",
        Some(FrameAction::Delay(_) | FrameAction::Hold | FrameAction::HandOver) => {
            ", which is held back"
        }
        Some(FrameAction::Terminate) => "",
        _ if forwarded_copies == 0 => ", which is not forwarded",
        _ => ", which is forwarded",
    };
    text.to_owned()
}
