//! Waits until a service has finished its background work.

mod early_finding;
mod finishing;
mod late_retries;
mod leases;
mod quiet_period;
mod state;
mod timers;

use std::time::Duration;

use futures_util::future::join;

use self::finishing::Finishing;
use self::quiet_period::QuietPeriod;
use self::state::Writes;
pub(crate) use self::state::{Completeness, has_expected_state, has_written_all};
use super::{fast_start, plain};
use crate::checks::completion::limits::BRIEF_REST;
use crate::checks::completion::observation::Observation;
use crate::checks::completion::rules::rest;
use crate::checks::service::{StateSpec, footprints};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::host::env::EnvError;
use crate::plan::Unit;
use crate::run::unit::context::UnitContext;
use crate::run::unit::references;
use crate::run::unit::supervisor_state::SupervisorState;

/// How long a service must be inactive before it counts as finished.
pub(super) fn learned_settle_time(supervisor: &SupervisorState, spec: &StateSpec) -> Duration {
    rest::settle_time(&supervisor.status(), spec.settle_time())
}

pub(super) fn inherit_pauses(supervisor: &SupervisorState, references: &[History]) {
    for pause in references.iter().map(footprints::longest_pause) {
        supervisor.observe(Observation::FootprintPause(pause));
    }
}

/// Whether the service has rested for so long that no more requests are expected.
pub(super) fn is_idle(context: &UnitContext) -> bool {
    let Some(spec) = context.unit.state_check() else { return false };
    let status = context.supervisor().status();
    rest::is_idle(&status, learned_settle_time(context.supervisor(), spec))
        && !context.services().is_recovering()
}

/// Whether the service has shown delayed work, which may not have followed its last event yet.
pub(crate) fn awaits_timer(unit: &Unit, supervisor: &SupervisorState) -> bool {
    let Some(spec) = unit.state_check() else { return false };
    let status = supervisor.status();
    let has_timer = spec.settle_s.is_some() || status.footprint_pause > BRIEF_REST;
    has_timer && status.idle.unstarved <= learned_settle_time(supervisor, spec)
}

/// A unit with a head start has not learned the service's pauses.
fn is_plain(context: &UnitContext, spec: &StateSpec) -> bool {
    plain::is_plain(context)
        && learned_settle_time(context.supervisor(), spec) == spec.settle_time()
}

/// Waits until the service has finished. It may acknowledge a message long before that.
pub(crate) async fn wait_until_finished(context: &UnitContext) -> Result<(), EnvError> {
    let Some(spec) = context.unit.state_check() else { return Ok(()) };
    if is_plain(context, spec) {
        plain::note_settling(context);
    }
    let mut quiet = QuietPeriod::from_now(context, Writes::new());
    tokio::select! {
        biased;
        () = references::wait_for_end(&context.unit, context.progress(), &context.deadline) => {}
        _ = join(quiet.follow(context, spec), early_finding::look(context, spec)) => {}
    }
    let fault_free_runs = context.fault_free_runs();
    inherit_pauses(context.supervisor(), &fault_free_runs);
    // In another order, the service need not write what those runs did.
    let expected = if spec.schedule.is_some() { &[] } else { fault_free_runs.as_slice() };
    let finishing = Finishing::new(context, spec, expected, quiet);
    let archiving = async {
        if context.unit.is_burst() && context.progress().halt_reason().is_none() {
            fast_start::write_archives(context).await;
        }
    };
    join(finishing.run(), archiving).await.0?;
    // Listing ports makes the kernel search all of its sockets.
    if context.unit.is_reference() {
        context.recorder.record(Event::Listening { ports: plain::listening_ports(context) });
    }
    if is_plain(context, spec) {
        references::note_settled_plainly(context.progress());
    }
    Ok(())
}
