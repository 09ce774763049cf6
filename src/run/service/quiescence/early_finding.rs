//! Looks for a repeated row in a head start, while the fault-free burst still waits for a timer.

use std::collections::BTreeSet;

use super::state::Rows;
use crate::checks::completion::limits::BRIEF_REST;
use crate::checks::completion::rules::pending::Review;
use crate::checks::format_ids;
use crate::checks::service::{StateSpec, footprints};
use crate::evidence::History;
use crate::run::unit::context::UnitContext;
use crate::run::unit::early_findings::scenario_of;

pub(super) async fn look(context: &UnitContext, spec: &StateSpec) {
    let (Some(references), Some(scenario)) = (context.references(), scenario_of(&context.unit))
    else {
        return;
    };
    let _comparison = references.early_findings.announce_comparison().await;
    if !references.wait_for_serial_runs(&context.unit).await {
        return;
    }
    let serial_runs = context.fault_free_runs();
    let [first, second] = serial_runs.as_slice() else { return };
    let Ok(rows) = Rows::read(context, spec).await else { return };
    let Review::Duplicated { repeated } = rows.review(spec, [first, second], None) else { return };
    if repeated.is_empty() {
        return;
    }
    let events = format_ids(&repeated);
    references.show_early_finding(format!(
        "{events} processed twice in {scenario} so far; the verdict follows"
    ));
    if is_final(context, spec, &repeated, &rows, [first, second]) {
        references.early_findings.add(scenario);
    }
}

/// Whether a redelivery explains the rows, and nothing suggests that more writes will follow. A
/// timer may merge the rows of a staging table, which would cure the repetition.
fn is_final(
    context: &UnitContext,
    spec: &StateSpec,
    repeated: &BTreeSet<String>,
    rows: &Rows,
    serial_runs: [&History; 2],
) -> bool {
    let is_redelivered = repeated.iter().all(|event| context.progress().delivery_count(event) > 1);
    let has_timer = spec.settle_s.is_some()
        || serial_runs.iter().any(|run| footprints::longest_pause(run) > BRIEF_REST);
    let lacks_writes = spec.lacks_writes(&rows.tables, &serial_runs)
        || rows.tables.iter().any(|table| spec.lacks_declared_effect(table));
    is_redelivered && !has_timer && !lacks_writes && spec.bad_message_before.is_none()
}

/// Call it once the unit's burst has ended.
pub(super) fn has_decided_run(context: &UnitContext, spec: &StateSpec) -> bool {
    context.references().is_some_and(|references| references.early_findings.contains(&context.unit))
        && context.finished_runs(spec.burst.as_slice()).iter().any(History::ends_at_repeated_row)
}

pub(super) async fn wait_until_run_is_decided(context: &UnitContext) {
    match context.references() {
        Some(references) => references.early_findings.wait_until_decided().await,
        None => std::future::pending().await,
    }
}
