//! Counts the writes to a running service's tables.

use std::time::{Duration, Instant};

use crate::checks::state::StateSpec;
use crate::completion::limits::SERIAL_SILENCE;
use crate::completion::rules::heartbeat::Watch;
use crate::completion::rules::serial::Writes;
use crate::effects;
use crate::env::EnvError;
use crate::evidence::event::table::{Table, TableKind};
use crate::run::activity::Stopwatch;
use crate::run::context::UnitContext;
use crate::run::triggers::interaction;
use crate::wait;

/// A heartbeat in any other table must not look like work.
pub(super) async fn judged_tables(
    context: &UnitContext,
    spec: &StateSpec,
) -> Result<Vec<Table>, EnvError> {
    let mut tables = effects::activity(&context.effect_sources()).await?;
    tables.retain(|table| spec.judges(table));
    Ok(tables)
}

pub(super) fn new_writes(spec: &StateSpec, before: &[Table], after: &[Table]) -> Writes {
    let count = |table: &Table| {
        let earlier = before.iter().find(|earlier| earlier.label() == table.label());
        let writes = match table.kind {
            // A probe cannot count its writes.
            TableKind::Probe => {
                let fingerprint = |probe: &Table| spec.fingerprint(probe);
                u64::from(earlier.map(fingerprint) != Some(fingerprint(table)))
            }
            _ => table.writes.saturating_sub(earlier.map_or(0, |earlier| earlier.writes)),
        };
        (writes > 0).then(|| (table.label(), writes))
    };
    after.iter().filter_map(count).collect()
}

/// A service that has been `quiet` for some time is not polled again until it sends something.
pub(super) async fn wait_for_next_poll(context: &UnitContext, quiet: Duration) {
    wait::sleep_until(Instant::now() + SERIAL_SILENCE).await;
    if quiet > SERIAL_SILENCE {
        interaction::wait_for_traffic(context).await;
    }
}

/// Watches a service that gets no input, and returns whether its writes to any of the tables stop
/// for `rest`. Those of a heartbeat never do.
pub(super) async fn any_comes_to_rest(
    context: &UnitContext,
    spec: &StateSpec,
    labels: impl IntoIterator<Item = String>,
    rest: Duration,
) -> Result<bool, EnvError> {
    let mut watch = Watch::new(labels, rest);
    let since_start = Stopwatch::start(context);
    let mut tables = judged_tables(context, spec).await?;
    while context.progress().halt_reason().is_none() {
        wait_for_next_poll(context, since_start.unstarved(context)).await;
        context.deadline.note_progress();
        let watched = since_start.unstarved(context);
        let earlier = std::mem::replace(&mut tables, judged_tables(context, spec).await?);
        if let Some(has_rested) = watch.decide(&new_writes(spec, &earlier, &tables), watched) {
            return Ok(has_rested);
        }
    }
    Ok(false)
}
