//! Decides whether a negative control was caught: the check that it names must fail on the events
//! that its defect affects, and no check may fail on other events for another reason.

use std::collections::BTreeSet;

use super::ControlReport;
use super::unit::{JudgedUnit, describe_finding};
use super::validity::EvidenceProblem;
use crate::checks::{AlwaysOn, Finding, format_ids};
use crate::names::Cause;
use crate::names::event_id::event_id;
use crate::plan::ControlRef;

/// The control's report and, unless it was caught, the problem for its cell.
pub(super) fn judge_control(
    control: &ControlRef,
    judged: &JudgedUnit<'_>,
    history_path: String,
) -> (ControlReport, Option<EvidenceProblem>) {
    let (reason, problem) = match confirm_caught(control, judged) {
        Ok(reason) => (reason, None),
        Err(mut problem) => {
            let cap_check = AlwaysOn::HotLoop.name();
            let is_capped = judged.failed_findings().any(|finding| finding.check == cap_check);
            if is_capped && control.caught_by != cap_check {
                let cap = judged.unit.scope.delivery_cap;
                problem
                    .reason
                    .insert_str(0, &format!("it stopped at `limits.deliveries` ({cap}); "));
            }
            let of_cell = problem.in_unit(&format!("negative control {}", control.id));
            (problem.reason, Some(of_cell))
        }
    };
    let finding = expected_failures(control, judged)
        .into_iter()
        .max_by_key(|finding| finding.events.len())
        .or_else(|| judged.findings.iter().find(|finding| finding.check == control.caught_by));
    let report = ControlReport {
        id: control.id.clone(),
        defect: control.defect,
        caught: problem.is_none(),
        caught_by: control.caught_by.clone(),
        reason,
        finding: finding.cloned(),
        history: history_path,
    };
    (report, problem)
}

/// The failed findings of the check that the control names.
fn expected_failures<'a>(control: &ControlRef, judged: &'a JudgedUnit<'_>) -> Vec<&'a Finding> {
    judged.failed_findings().filter(|finding| finding.check == control.caught_by).collect()
}

fn confirm_caught(
    control: &ControlRef,
    judged: &JudgedUnit<'_>,
) -> Result<String, EvidenceProblem> {
    let problem = judged.invalidating_problem().cloned().or_else(|| judged.unconfirmed_fault());
    if let Some(problem) = problem {
        return Err(problem);
    }
    let uncaught = |reason: String| Err(EvidenceProblem::new(Cause::ControlNotCaught, reason));
    let check = &control.caught_by;
    let failures = expected_failures(control, judged);
    let mut findings_of_check = judged.findings.iter().filter(|finding| finding.check == *check);
    // The control of a `state` check leaves one event unpublished.
    if let Some(event) = judged.unit.state_check().and_then(|state| state.withheld).map(event_id) {
        if failures.is_empty() {
            let observed: String = findings_of_check.map(describe_finding).collect();
            return uncaught(format!("a loss of {event} would go unnoticed ({observed})"));
        }
        return Ok(format!("{check} failed without {event}"));
    }
    let Some(affected) =
        judged.affected_events.get(&control.fails_on).filter(|ids| !ids.is_empty())
    else {
        return uncaught(format!("its defect affects no events (set `{}`)", control.fails_on));
    };
    if failures.is_empty() {
        let observed = findings_of_check.next().map(describe_finding);
        let observed = observed.as_deref().unwrap_or("the check did not run");
        return uncaught(format!("{check} did not fail: {observed}"));
    }
    let detected: BTreeSet<&String> = failures.iter().flat_map(|finding| &finding.events).collect();
    let missed: Vec<_> = affected.iter().filter(|event| !detected.contains(event)).collect();
    if !missed.is_empty() {
        return uncaught(format!("{check} did not fail on {}", format_ids(missed)));
    }
    // Other checks may fail on the same events. A failure on another event needs explaining.
    for finding in judged.failed_findings() {
        if finding.events.is_empty() {
            let observed = describe_finding(finding);
            return uncaught(format!("a check failed without naming an event: {observed}"));
        }
        let mut others = finding.events.difference(affected).collect::<Vec<_>>();
        others.retain(|event| !shows_same_defect(judged, affected, finding, event));
        if !others.is_empty() {
            return uncaught(format!(
                "{} also failed on {}, which the defect does not affect",
                finding.check,
                format_ids(others)
            ));
        }
    }
    Ok(format!("{check} failed on {}", format_ids(affected)))
}

/// A worker that does not deduplicate processes every redelivered event twice, and a broker may
/// redeliver any event, for example after a rebalance or a timeout on a slow machine.
fn shows_same_defect(
    judged: &JudgedUnit<'_>,
    affected: &BTreeSet<String>,
    finding: &Finding,
    event: &str,
) -> bool {
    let duplicated = &judged.details.duplicated_by_redelivery;
    matches!(finding.check.as_str(), "effects" | "conserved")
        && affected.is_subset(duplicated)
        && duplicated.contains(event)
        && !judged.details.anomalies.lost.contains(event)
}
