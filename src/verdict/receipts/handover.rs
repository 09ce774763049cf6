//! Confirms that another instance took over a consumer's work, and then received an event.

use super::{Receipt, Stages, admin};
use crate::evidence::History;
use crate::evidence::event::Event;

pub(super) fn confirm(stages: &Stages<'_>, history: &History) -> Receipt {
    let (_, outcome, took_effect) = admin::find_action(stages).ok_or("the handover never began")?;
    if !took_effect {
        return Err(outcome.to_owned());
    }
    let handover_seq = stages.last().map_or(0, |(seq, _)| *seq);
    let mut later_records = history.records().iter().filter(|record| record.seq > handover_seq);
    if !later_records.any(|record| matches!(record.event, Event::Delivered { .. })) {
        return Err(format!("{outcome}, but no event was delivered afterwards"));
    }
    Ok(outcome.to_owned())
}
