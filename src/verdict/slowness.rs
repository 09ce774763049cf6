//! Withdraws the check violations that late events explain, and finds the events that an overloaded
//! machine made late. Losses and duplicates still count, unless only the final state is judged.

use std::collections::BTreeSet;

use super::EventAnomalies;
use super::validity::EvidenceProblem;
use crate::checks::{Finding, FindingResult, format_ids};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::starvation::Starvation;
use crate::names::{Cause, ServerKind};
use crate::plan::Unit;

/// Checks whose violations no further work could undo.
const SAFETY_CHECKS: [&str; 9] = [
    "balance",
    "envelope",
    "hot_loop",
    "links_only",
    "not_advanced",
    "not_redelivered",
    "order",
    "published",
    "takes_over",
];
/// Checks that add up several events, so one unfinished event can make them report other events.
const AGGREGATE_CHECKS: [&str; 5] = ["agrees", "issued", "numbers", "reconciled", "sums"];

/// Removes the late events from the failed findings. A finding with no event left becomes
/// indeterminate.
pub(super) fn withdraw_violations(
    unit: &Unit,
    anomalies: &EventAnomalies,
    late_events: &BTreeSet<String>,
    findings: &mut [Finding],
) {
    // Row counts prove nothing about a service that is judged by its final state.
    let is_lost_or_duplicated = |event: &String| {
        unit.state_check().is_none()
            && (anomalies.lost.contains(event) || anomalies.duplicated.contains(event))
    };
    for finding in findings {
        let check = finding.check.as_str();
        if finding.result != FindingResult::Violated || SAFETY_CHECKS.contains(&check) {
            continue;
        }
        let mut proven_events = finding.events.clone();
        proven_events.retain(|event| {
            let is_explained = late_events.contains(event) || AGGREGATE_CHECKS.contains(&check);
            !is_explained || is_lost_or_duplicated(event)
        });
        if proven_events.is_empty() {
            finding.result = FindingResult::Indeterminate;
        } else {
            finding.events = proven_events;
        }
    }
}

/// A crash loses an asynchronous commit only if it precedes the next write of the WAL, which no
/// setting can prevent. A commit that survives shows that the crash came too late, and no defect.
pub(super) fn allow_for_late_crash(
    unit: &Unit,
    findings: &mut [Finding],
) -> Option<EvidenceProblem> {
    let commit_mode = unit.database.settings.get("synchronous_commit")?;
    let has_crash = unit.faults.iter().any(|fault| fault.takes_down(ServerKind::Postgres));
    if commit_mode != "off" || !has_crash || unit.role.is_control() {
        return None;
    }
    let survived = findings
        .iter_mut()
        .find(|finding| finding.check == "lost" && finding.result == FindingResult::Violated)?;
    survived.result = FindingResult::Indeterminate;
    let reason = format!(
        "{} survived, so PostgreSQL wrote its WAL before the crash; run the cell again",
        format_ids(&survived.events)
    );
    Some(EvidenceProblem::new(Cause::FaultNotLanded, reason))
}

/// The events that reached the ACK timeout for lack of CPU time.
pub(super) fn delayed_by_overload(
    unit: &Unit,
    history: &History,
    cpus: u32,
    findings: &[Finding],
) -> Option<(BTreeSet<String>, EvidenceProblem)> {
    let by_load = delayed_by_load(unit, history, cpus, findings);
    let Some((mut late_events, problem)) = delayed_by_starvation(unit, history, findings) else {
        return by_load;
    };
    late_events.extend(by_load.into_iter().flat_map(|(events, _)| events));
    Some((late_events, problem))
}

/// The events that were late or redelivered while a worker starved for half of the time that the
/// scenario's delays leave of the ACK timeout.
fn delayed_by_starvation(
    unit: &Unit,
    history: &History,
    findings: &[Finding],
) -> Option<(BTreeSet<String>, EvidenceProblem)> {
    let limit_ms = unit.scope.ack_timeout_ms?;
    let planned_ms = unit.waits.iter().map(|wait| wait.ms).fold(0, u64::saturating_add);
    let is_planned_in_time = planned_ms < limit_ms;
    let spare_ms = if is_planned_in_time { limit_ms - planned_ms } else { limit_ms };
    let starvation = Starvation::of_ready_processes(history.records());
    let mut late_events = BTreeSet::new();
    for finding in findings {
        let min_deliveries = match finding.check.as_str() {
            "within_limit" if is_planned_in_time => 1,
            "deliveries" => 2,
            _ => continue,
        };
        for event in &finding.events {
            let deliveries_us = history.delivery_times(event);
            let was_starved = deliveries_us.iter().any(|at_us| {
                let timeout_us = at_us.saturating_add(limit_ms.saturating_mul(1000));
                starvation.during(*at_us, timeout_us) / 1000 > spare_ms / 2
            });
            if was_starved && deliveries_us.len() >= min_deliveries {
                late_events.insert(event.clone());
            }
        }
    }
    if late_events.is_empty() {
        return None;
    }
    let reason = format!(
        "{} may have reached the ACK timeout of {limit_ms} ms because a worker waited for a CPU; \
         lower `--jobs` or raise the timeout",
        format_ids(&late_events)
    );
    Some((late_events, EvidenceProblem::new(Cause::Deadline, reason)))
}

/// The events that reached the ACK timeout on an overloaded machine, although the scenario's
/// delays stay below it. A handler also waits for the servers, whose starvation is not measured.
fn delayed_by_load(
    unit: &Unit,
    history: &History,
    cpus: u32,
    findings: &[Finding],
) -> Option<(BTreeSet<String>, EvidenceProblem)> {
    let limit_ms = unit.scope.ack_timeout_ms?;
    let load = load_average(history)?;
    let timing_findings = findings.iter().filter(|finding| finding.check == "within_limit");
    let late_events: BTreeSet<String> =
        timing_findings.flat_map(|finding| finding.events.clone()).collect();
    let planned_ms = unit.waits.iter().map(|wait| wait.ms).fold(0, u64::saturating_add);
    if late_events.is_empty() || planned_ms >= limit_ms || load <= f64::from(cpus) {
        return None;
    }
    let reason = format!(
        "handling {} was not shown to end within the ACK timeout of {limit_ms} ms, but the machine \
         was overloaded (load {load:.1} on {cpus} CPUs); lower `--jobs` or raise the timeout",
        format_ids(&late_events)
    );
    Some((late_events, EvidenceProblem::new(Cause::Deadline, reason)))
}

/// The machine's one-minute load average, as recorded for the unit.
pub(super) fn load_average(history: &History) -> Option<f64> {
    history.global_events().find_map(|event| match event {
        Event::Health { load_1m, .. } => Some(*load_1m),
        _ => None,
    })
}
