//! Decides whether a fault-free run shows a plain service, beside which other units may start
//! early (see `run::unit::references`). Whatever a unit takes from those runs at its start belongs
//! here.

use super::topics;
use crate::host::process::sockets;
use crate::run::unit::context::UnitContext;
use crate::run::unit::references::{self, Status};
use crate::run::unit::workload;

pub(super) fn is_plain(context: &UnitContext) -> bool {
    let has_restarted = context.supervisor().started().any(|process| process.incarnation > 1);
    context.unit.is_reference()
        && context.progress().halt_reason().is_none()
        && !has_restarted && !context.unit.is_pipeline() && context.unit.subscriptions().is_empty()
        && !context.services().has_self_managed()
        && !context.supervisor().tracker().is_busy_when_idle()
        && workload::samples_and_setup(&context.unit).1.is_empty()
        && topics::error_paths::uses_only_own_names(context)
        // Only two runs, one after the other, show whether a port is fixed.
        && listening_ports(context).is_empty()
}

/// Lets other units start early. Call it only if the service is plain so far.
pub(super) fn note_settling(context: &UnitContext) {
    let is_declared = topics::error_paths::reads_only_covered_topics(context);
    references::set_status(
        &context.unit,
        context.progress(),
        if is_declared { Status::Settling } else { Status::Discovering },
    );
}

pub(super) fn listening_ports(context: &UnitContext) -> Vec<u16> {
    let pids = context.running_processes().into_iter().flat_map(|worker| worker.pids());
    pids.flat_map(sockets::listening_ports).collect()
}
