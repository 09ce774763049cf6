//! Lets a burst look for a timer that is too slow for the serial runs, which may have ended without
//! its effects. The driver then repeats them with a longer settle time.

use super::state::{Rows, Writes, current_writes};
use crate::checks::state::StateSpec;
use crate::completion::rules::pending::Pause;
use crate::completion::rules::rest::Resumption;
use crate::env::EnvError;
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::run::context::UnitContext;
use crate::run::subjects::service::table_writes::{any_comes_to_rest, judged_tables};

/// `None` unless the unit is a burst, and it or the serial runs may lack the writes of a timer.
pub(super) async fn allowed_pause(
    context: &UnitContext,
    references: &[History],
    has_expected_state: bool,
) -> Result<Option<Pause>, EnvError> {
    let spec = context.unit.state_check().filter(|_| context.unit.is_burst());
    let (Some(spec), [first, second]) = (spec, references) else { return Ok(None) };
    let tables = judged_tables(context, spec).await?;
    if tables.iter().any(|table| spec.lacks_declared_effect(table)) || spec.may_await_poll(first) {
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

/// Takes the pauses that a write has ended, each with the writes before it. Returns whether the
/// service was watched for longer, in which case it may have begun to write again.
pub(super) async fn record_late_effects(
    context: &UnitContext,
    spec: &StateSpec,
    pauses: &[(Resumption, Writes)],
) -> Result<bool, EnvError> {
    let status = context.supervisor().status();
    let mut late = pauses.iter().filter_map(|(resumption, writes)| {
        Some((resumption.needed_settle_time(&status, spec.settle_time())?, writes))
    });
    let Some((first_needed, prompt_writes)) = late.next() else { return Ok(false) };
    if context.progress().halt_reason().is_some() {
        return Ok(false);
    }
    let needed = late.map(|(needed, _)| needed).fold(first_needed, Ord::max);
    let mut late_writes = current_writes(context, spec).await?;
    late_writes.retain(|label, version| prompt_writes.get(label) != Some(&*version));
    if any_comes_to_rest(context, spec, late_writes.into_keys(), needed).await? {
        let settle_s = u16::try_from(needed.as_secs() + 1).unwrap_or(u16::MAX);
        context.recorder.record(Event::LateEffects { settle_s });
    }
    Ok(true)
}
