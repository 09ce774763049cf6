//! Withdraws the violations that slowness explains. Losses and duplicates always stand.

use std::collections::BTreeSet;

use super::Marks;
use super::validity::Problem;
use crate::checks::{Finding, FindingResult, named};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::Cause;
use crate::plan::Unit;

/// Checks whose violations no further work could undo.
const SAFETY: [&str; 9] = [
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
/// Checks that add up several events, so that one unfinished event can break them on others.
const TOTALS: [&str; 5] = ["agrees", "issued", "numbers", "reconciled", "sums"];

/// Takes `late` events out of the violated findings; one with nothing left is indeterminate.
pub(super) fn withdraw(
    unit: &Unit,
    marks: &Marks,
    late: &BTreeSet<String>,
    findings: &mut [Finding],
) {
    // Row counts prove nothing about a service that is judged by its final state.
    let is_marked = |event: &String| {
        unit.state().is_none() && (marks.lost.contains(event) || marks.doubled.contains(event))
    };
    for finding in findings {
        let check = finding.check.as_str();
        if finding.result != FindingResult::Violated || SAFETY.contains(&check) {
            continue;
        }
        let mut proven = finding.events.clone();
        proven.retain(|event| {
            let is_explained = late.contains(event) || TOTALS.contains(&check);
            !is_explained || is_marked(event)
        });
        match proven.is_empty() {
            true => finding.result = FindingResult::Indeterminate,
            false => finding.events = proven,
        }
    }
}

/// The events that reached the ACK timeout on an overloaded machine, although the scenario's own
/// delays stay below it.
pub(super) fn overload(
    unit: &Unit,
    history: &History,
    cpus: u32,
    findings: &[Finding],
) -> Option<(BTreeSet<String>, Problem)> {
    let limit_ms = unit.scope.ack_timeout_ms?;
    let late = findings.iter().filter(|finding| finding.check == "within_limit");
    let late: BTreeSet<String> = late.flat_map(|finding| finding.events.clone()).collect();
    let load = history.events().find_map(|event| match event {
        Event::Health { load_1m, .. } => Some(*load_1m),
        _ => None,
    })?;
    let planned_ms = unit.waits.iter().fold(0_u64, |sum, wait| sum.saturating_add(wait.ms));
    if late.is_empty() || planned_ms >= limit_ms || load <= f64::from(cpus) {
        return None;
    }
    let why = format!(
        "handling {} was not shown to end within the ACK timeout of {limit_ms} ms, but the machine \
         was overloaded (load {load:.1} on {cpus} CPUs); lower `--jobs` or raise the timeout",
        named(&late)
    );
    Some((late, Problem::new(Cause::Deadline, why)))
}
