//! The causes that lie in an upgrade of a server, or in the loss of one.

use super::cause::{CauseKind, LikelyCause};
use super::step::Step;
use super::trace::Trace;
use crate::evidence::event::{Event, FaultStage};
use crate::names::ServerKind;
use crate::names::client_setting::ClientSetting;
use crate::names::interaction::Operation;
use crate::names::kafka_versions::{JOIN_GROUP, OLDEST_SERVED};
use crate::plan::Unit;

pub(super) fn refused_data(trace: &Trace<'_>) -> Option<LikelyCause> {
    let refusal = trace.history.all_fault_steps().find_map(|step| {
        let FaultStage::Refused { pin, .. } = &step.stage else { return None };
        Some(pin.clone())
    })?;
    Some(LikelyCause {
        refused: Some(refusal),
        ..LikelyCause::new(CauseKind::RefusedData, trace, "")
    })
}

/// The `serial` run on Kafka 3 shows the versions of the service's requests.
pub(super) fn refused_request(
    unit: &Unit,
    trace: &Trace<'_>,
    serial: &Trace<'_>,
) -> Option<LikelyCause> {
    let path = unit.scope.path.as_ref().filter(|path| path.server == ServerKind::Kafka)?;
    let major = |pin: &str| pin.split('.').next()?.parse::<u32>().ok();
    if major(&path.from)? >= 4 || major(&path.to)? < 4 {
        return None;
    }
    let requests = serial.history.used_settings().filter_map(|used| {
        let ClientSetting::RequestVersion { api, version } = used.setting else { return None };
        let (_, name, oldest) = OLDEST_SERVED.into_iter().find(|(key, ..)| *key == api)?;
        let is_restored = api == JOIN_GROUP && path.to != "4.0.0";
        (version < oldest && !is_restored).then(|| format!("{name} v{version}"))
    });
    let refused = Some(Vec::from_iter(requests).join(", ")).filter(|list| !list.is_empty())?;
    let cause = LikelyCause::new(CauseKind::RefusedRequest, trace, "");
    Some(LikelyCause { refused: Some(refused), ..cause })
}

/// A consumer that still runs has done nothing since the last broker came back. Deliveries do not
/// count, because its client library can go on fetching.
pub(super) fn stops_after_failover(trace: &Trace<'_>, event: &str) -> Option<LikelyCause> {
    let last_return = trace.history.global_records().rfind(|record| {
        let Event::Fault(step) = &record.event else { return false };
        let FaultStage::ServerBack { now, .. } = &step.stage else { return false };
        now.server != ServerKind::Postgres
    });
    let back_us = last_return?.at_us;
    let own_steps = trace.all_steps().filter(|step| step.operation != Operation::Deliver);
    let last = own_steps.max_by_key(|step| step.first_us)?;
    let has_failed_in_store = |step: &Step| step.uses_store() && step.is_failure();
    let is_shown = last.first_us < back_us
        && trace.exit(&last.process).is_none()
        && !trace.steps(event).iter().any(has_failed_in_store);
    is_shown.then(|| LikelyCause::new(CauseKind::StopsAfterFailover, trace, event).related_to(last))
}
