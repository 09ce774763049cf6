//! Confirms that each instance of a consumer was replaced, and that work followed.

use super::{Receipt, Stages, admin, handover};
use crate::checks::format_ids;
use crate::checks::spec::rolling_restart::RollingRestartSpec;
use crate::evidence::History;
use crate::evidence::event::FaultStage;

pub(super) fn confirm(
    spec: &RollingRestartSpec,
    stages: &Stages<'_>,
    history: &History,
) -> Receipt {
    admin::outcome(stages)?;
    let healing = stages.iter().find(|(_, stage)| matches!(stage, FaultStage::Healed { .. }));
    let (healed_seq, _) = healing.ok_or("the instances were not all replaced")?;
    let ended = stages.iter().filter_map(|(_, stage)| match stage {
        FaultStage::Killed { process, .. } => Some(process.to_string()),
        _ => None,
    });
    let ending = if spec.surge { "left for good" } else { "ended and came back in turn" };
    let outcome = format!("{} {ending}", format_ids(&Vec::from_iter(ended)));
    handover::confirm_delivery_after(*healed_seq, outcome, history)
}
