//! Confirms that a withheld topic or subscription did not exist.

use super::{Receipt, Stages};
use crate::checks::service::recorded_tables;
use crate::checks::spec::withhold::WithholdSpec;
use crate::evidence::History;
use crate::evidence::event::FaultStage;
use crate::names::serialized_name;

pub(super) fn confirm(spec: &WithholdSpec, stages: &Stages<'_>, history: &History) -> Receipt {
    let piece = serialized_name(&spec.piece);
    let mut lookups = stages.iter().filter_map(|&(_, stage)| match stage {
        FaultStage::Withheld { proof, absent, .. } => Some((proof, *absent)),
        _ => None,
    });
    let Some((first_proof, was_absent)) = lookups.next() else {
        return Err(missing!("the absence of the {piece} was not checked"));
    };
    if !was_absent {
        return Err(mismatch!("the {piece} exists: {first_proof}"));
    }
    // A service that is judged by its final state may create the missing piece itself.
    let may_appear = recorded_tables(history).next().is_some();
    if !may_appear && let Some((later_proof, _)) = lookups.find(|(_, is_absent)| !is_absent) {
        return Err(mismatch!("the {piece} exists: {later_proof}"));
    }
    Ok(format!("the {piece} is absent: {first_proof}"))
}
