//! The causes that lie in an upgrade of a server, or in the loss of one.

use super::cause::{CauseKind, LikelyCause};
use super::step::Step;
use super::trace::Trace;
use crate::checks::FindingResult;
use crate::checks::completion::limits::CRASH_LOOP_EXITS;
use crate::evidence::event::{Event, Exit, FaultStage};
use crate::names::ServerKind;
use crate::names::client_setting::ClientSetting;
use crate::names::interaction::Operation;
use crate::names::kafka_versions::{JOIN_GROUP, OLDEST_SERVED};
use crate::plan::Unit;
use crate::verdict::CellReport;
use crate::verdict::server_versions::FailedStart;

/// A version that rejects a setting exits before it examines the data.
pub(super) fn refused_data(trace: &Trace<'_>) -> Option<LikelyCause> {
    let rejection = trace.history.global_events().find_map(|event| match event {
        Event::RejectedSettings { pin, keys } => Some((pin.clone(), keys.clone())),
        _ => None,
    });
    if let Some((pin, keys)) = rejection {
        let cause = LikelyCause::new(CauseKind::RefusedSetting, trace, "");
        return Some(LikelyCause { refused: Some(pin), targets: keys, ..cause });
    }
    let refusal = trace.history.all_fault_steps().find_map(|step| {
        let FaultStage::Refused { pin, .. } = &step.stage else { return None };
        Some(pin.clone())
    })?;
    Some(LikelyCause {
        refused: Some(refusal),
        ..LikelyCause::new(CauseKind::RefusedData, trace, "")
    })
}

/// The cause of a service that an upgrade stops, or only delays for too long.
pub(super) fn of_upgrade(
    unit: &Unit,
    cell: &CellReport,
    trace: &Trace<'_>,
    serial: Option<&Trace<'_>>,
) -> Option<LikelyCause> {
    wrong_version(unit, cell, trace, serial).or_else(|| exceeds_limit(cell, trace))
}

/// The cause of a service that one of the two versions cannot start or run.
fn wrong_version(
    unit: &Unit,
    cell: &CellReport,
    trace: &Trace<'_>,
    serial: Option<&Trace<'_>>,
) -> Option<LikelyCause> {
    if cell.notes.needs_new_version {
        return Some(LikelyCause::new(CauseKind::NeedsNewVersion, trace, ""));
    }
    let version = FailedStart::find(trace.history.global_events())?.version;
    let is_rolled_back = unit.scope.path.as_ref().is_some_and(|path| path.from == version);
    let serial = serial.filter(|_| !is_rolled_back);
    let refusal = serial.and_then(|serial| refused_request(unit, trace, serial));
    refusal.or_else(|| Some(fails_on(version, trace)))
}

/// A service that is only too slow. A loss or a stall has a cause of its own.
fn exceeds_limit(cell: &CellReport, trace: &Trace<'_>) -> Option<LikelyCause> {
    let failed = cell.findings.iter().filter(|one| one.result == FindingResult::Violated);
    let is_only_slow = failed.map(|one| one.check.as_str()).eq(["load"]);
    is_only_slow.then(|| LikelyCause::new(CauseKind::ExceedsLimit, trace, ""))
}

/// A service whose crashes went on after the last change of a server's version.
pub(super) fn crashes_after_change(trace: &Trace<'_>) -> Option<LikelyCause> {
    let mut versions: Vec<&str> = Vec::new();
    let mut crashes = 0;
    for record in trace.history.records_during_work() {
        match &record.event {
            Event::Fault(step) => {
                if let FaultStage::Attested { version, .. } = &step.stage {
                    versions.push(version);
                    crashes = 0;
                }
            }
            Event::ServiceExited { exit, .. } if *exit != Exit::Code(0) => crashes += 1,
            _ => {}
        }
    }
    let version = *versions.last()?;
    let has_changed = versions.iter().any(|earlier| *earlier != version);
    (has_changed && crashes >= CRASH_LOOP_EXITS).then(|| fails_on(version, trace))
}

fn fails_on(version: &str, trace: &Trace<'_>) -> LikelyCause {
    let cause = LikelyCause::new(CauseKind::FailsOnOtherVersion, trace, "");
    LikelyCause { refused: Some(version.to_owned()), ..cause }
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
