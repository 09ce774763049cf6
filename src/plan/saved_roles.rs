//! Restores the roles of units and cells when `plan.json` is read.
//!
//! The file has only three kinds of unit. It spells the other roles in the keys of a unit's `state`
//! check, and in a cell's ids. That spelling stays, because the ids of fault-free runs and the
//! fingerprints are hashes of it, and a merged or repeated run must find the same units again.

use serde::{Deserialize, Deserializer, Serialize};

use super::{Cell, PairMember, Unit, UnitRole};
use crate::checks::state::StateSpec;
use crate::names::identity::{ScenarioId, TRY_PROPERTY, UnitId};

/// The `kind` of a saved unit.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum UnitKind {
    Subject,
    Control(String),
    /// Any fault-free run.
    Baseline,
}

impl From<UnitRole> for UnitKind {
    fn from(role: UnitRole) -> Self {
        match role {
            UnitRole::Subject => Self::Subject,
            UnitRole::Control(id) => Self::Control(id),
            UnitRole::Baseline
            | UnitRole::Serial(_)
            | UnitRole::WithoutRequests(_)
            | UnitRole::Burst
            | UnitRole::Witness { .. } => Self::Baseline,
        }
    }
}

/// [`read_units`] then tells the fault-free runs apart.
impl From<UnitKind> for UnitRole {
    fn from(kind: UnitKind) -> Self {
        match kind {
            UnitKind::Subject => Self::Subject,
            UnitKind::Control(id) => Self::Control(id),
            UnitKind::Baseline => Self::Baseline,
        }
    }
}

pub(super) fn read_units<'de, D: Deserializer<'de>>(parser: D) -> Result<Vec<Unit>, D::Error> {
    let mut units = Vec::<Unit>::deserialize(parser)?;
    for unit in units.iter_mut().filter(|unit| unit.role == UnitRole::Baseline) {
        unit.role = unit.state_check().map_or(UnitRole::Baseline, fault_free_role);
    }
    Ok(units)
}

/// A check's `references` are the serial runs that precede its unit.
fn fault_free_role(spec: &StateSpec) -> UnitRole {
    if let Some(schedule) = &spec.schedule {
        return UnitRole::Witness { is_repetition: schedule.is_repetition };
    }
    let member = match spec.references.len() {
        0 => PairMember::First,
        1 => PairMember::Second,
        _ => return UnitRole::Burst,
    };
    if spec.unsent.is_empty() {
        UnitRole::Serial(member)
    } else {
        UnitRole::WithoutRequests(member)
    }
}

pub(super) fn read_cells<'de, D: Deserializer<'de>>(parser: D) -> Result<Vec<Cell>, D::Error> {
    let mut cells = Vec::<Cell>::deserialize(parser)?;
    for cell in &mut cells {
        cell.reference_kind = UnitId::parse(&cell.baseline).reference_kind();
        if cell.property == TRY_PROPERTY {
            cell.trial = ScenarioId::parse(&cell.scenario).trial().unwrap_or_default();
        }
    }
    Ok(cells)
}
