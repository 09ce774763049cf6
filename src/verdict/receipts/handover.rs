//! Confirms that another instance took over a consumer's work, and then received an event.

use super::{Receipt, Stages, admin};
use crate::evidence::History;
use crate::evidence::event::Event;

pub(super) fn confirm(stages: &Stages<'_>, history: &History) -> Receipt {
    let outcome = admin::outcome(stages)?.ok_or("the handover never began")?;
    let handover_seq = stages.last().map_or(0, |(seq, _)| *seq);
    confirm_delivery_after(handover_seq, outcome, history)
}

pub(super) fn confirm_delivery_after(seq: u64, outcome: String, history: &History) -> Receipt {
    let mut later_records = history.records().iter().filter(|record| record.seq > seq);
    if !later_records.any(|record| matches!(record.event, Event::Delivered { .. })) {
        return Err(missing!("{outcome}, but no event was delivered afterwards"));
    }
    Ok(outcome)
}
