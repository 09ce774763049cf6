//! Confirms that each instance of a consumer was replaced, and that work followed.

use super::{Receipt, Stages, admin};
use crate::checks::format_ids;
use crate::evidence::History;
use crate::evidence::event::{Event, FaultStage};

pub(super) fn confirm(stages: &Stages<'_>, history: &History) -> Receipt {
    if let Some((_, reason, false)) = admin::find_action(stages) {
        return Err(reason.to_owned());
    }
    let healing = stages.iter().find(|(_, stage)| matches!(stage, FaultStage::Healed { .. }));
    let (healed_seq, _) = healing.ok_or("the instances were not all replaced")?;
    let ended = stages.iter().filter_map(|(_, stage)| match stage {
        FaultStage::Killed { process, .. } => Some(process.to_string()),
        _ => None,
    });
    let outcome = format!("{} ended and came back in turn", format_ids(&Vec::from_iter(ended)));
    let mut later_records = history.records().iter().filter(|record| record.seq > *healed_seq);
    if !later_records.any(|record| matches!(record.event, Event::Delivered { .. })) {
        return Err(format!("{outcome}, but no event was delivered afterwards"));
    }
    Ok(outcome)
}
