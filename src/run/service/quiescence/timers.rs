//! Lets the fault-free runs look for a timer that is slower than the settle time. `try` then
//! repeats them with a longer one.

use parking_lot::Mutex;

use super::state::Rows;
use crate::checks::completion::limits::SHORT_REACTION;
use crate::checks::completion::rules::pending::Pause;
use crate::checks::completion::rules::rest::Resumption;
use crate::checks::service::StateSpec;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::host::env::EnvError;
use crate::plan::Unit;
use crate::run::service::table_writes::judged_tables;
use crate::run::unit::context::UnitContext;
use crate::run::unit::supervisor_state::SupervisorState;
use crate::suite::definition::program::ServiceSpec;

/// The programs of the bursts that have waited for a timer in vain. Neither later bursts nor later
/// rounds of `--watch` spend that time again.
static WITHOUT_TIMER: Mutex<Vec<Vec<ServiceSpec>>> = Mutex::new(Vec::new());

/// Whether the unit is a burst, or a serial run in which a timer may have fired unnoticed.
pub(super) fn seeks_timer(unit: &Unit, supervisor: &SupervisorState) -> bool {
    unit.is_burst() || supervisor.status().since_rare_write.is_some()
}

/// Nothing shows a timer before it has fired, so any service may have one.
fn may_have_timer(context: &UnitContext) -> bool {
    !WITHOUT_TIMER.lock().iter().any(|programs| context.unit.services().eq(programs))
}

/// Call it when an [`allowed_pause`] has ended without a write.
pub(super) fn note_no_write(unit: &Unit, supervisor: &SupervisorState) {
    // A pause in a serial run shows a timer, which other runs can still miss.
    let is_prompt = supervisor.status().footprint_pause <= SHORT_REACTION;
    if unit.is_burst() && is_prompt {
        WITHOUT_TIMER.lock().push(unit.services().cloned().collect());
    }
}

/// `None` unless a fault-free run may lack the writes of a timer.
pub(super) async fn allowed_pause(
    context: &UnitContext,
    references: &[History],
    has_expected_state: bool,
) -> Result<Option<Pause>, EnvError> {
    if context.unit.is_serial() {
        return Ok(seeks_timer(&context.unit, context.supervisor()).then(Pause::for_unknown_timer));
    }
    let spec = context.unit.state_check().filter(|_| context.unit.is_burst());
    let (Some(spec), [first, second]) = (spec, references) else { return Ok(None) };
    let tables = judged_tables(context, spec).await?;
    let lacks_effect = tables.iter().any(|table| spec.lacks_declared_effect(table));
    if lacks_effect || spec.settle_s.is_none() && may_have_timer(context) {
        return Ok(Some(Pause::for_unknown_timer()));
    }
    // The timer may have fired in only one of the serial runs.
    let is_behind = [first, second].iter().any(|run| spec.lacks_writes(&tables, &[run]));
    if has_expected_state || !is_behind {
        return Ok(None);
    }
    let are_merged = Rows::read(context, spec).await?.are_merged(context, [first, second]);
    Ok((!are_merged).then(Pause::for_unknown_timer))
}

/// Records the settle time that the pauses before these writes need, if it is a longer one.
pub(super) fn record_late_effects(context: &UnitContext, spec: &StateSpec, writes: &[Resumption]) {
    let status = context.supervisor().status();
    let needed =
        writes.iter().filter_map(|write| write.needed_settle_time(&status, spec.settle_time()));
    if let Some(settle_time) = needed.max()
        && context.progress().halt_reason().is_none()
    {
        let settle_s = u16::try_from(settle_time.as_secs() + 1).unwrap_or(u16::MAX);
        context.recorder.record(Event::LateEffects { settle_s });
    }
}
