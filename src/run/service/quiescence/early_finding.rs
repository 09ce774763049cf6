//! Shows the duplicate of a head start while the fault-free burst still waits for a timer.
//!
//! It is only a line of progress, because a timer can change the verdict. For example, it may merge
//! a staging table that has the duplicate.

use super::state::Rows;
use crate::checks::completion::rules::pending::Review;
use crate::checks::format_ids;
use crate::checks::service::StateSpec;
use crate::names::identity::{TRY_PROPERTY, UnitId};
use crate::run::unit::context::UnitContext;

pub(super) async fn show(context: &UnitContext, spec: &StateSpec) {
    let Some(references) = context.progress().reference_link.references.get() else { return };
    let Some(scenario) = UnitId::parse(&context.unit.id).scenario_in(TRY_PROPERTY) else { return };
    if !references.wait_for_serial_runs(&context.unit).await || references.has_shown_early_finding()
    {
        return;
    }
    let serial_runs = context.fault_free_runs();
    let [first, second] = serial_runs.as_slice() else { return };
    let Ok(rows) = Rows::read(context, spec).await else { return };
    if let Review::Duplicated(events) = rows.review(spec, [first, second], None) {
        references.show_early_finding(format!(
            "{} processed twice in {scenario}; the verdict follows the wait for late effects",
            format_ids(&events)
        ));
    }
}
