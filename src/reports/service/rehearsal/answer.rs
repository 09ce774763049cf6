//! Decides between go, no go and no decision, and says whether the rollback works.

use std::collections::BTreeSet;

use super::Field;
use crate::checks::format_count;
use crate::names::{Outcome, ServerKind};
use crate::reports::service::facts::{ROLLBACK_SCENARIO, UPGRADE_SCENARIO, UpgradeFacts};
use crate::reports::service::result::{ServiceResult, scenario_names};
use crate::reports::service::{ServiceRun, scenario_id};
use crate::reports::wording;

/// Further reasons are counted. The details have all of them.
const MAX_REASONS: usize = 3;

/// A failure is evidence even in a partial run, but only a whole run can be a go.
pub(super) fn decide(
    run: &ServiceRun<'_>,
    result: &ServiceResult,
    upgrade: &UpgradeFacts,
) -> (Outcome, Vec<Field>) {
    let doubts = doubts(run, result, upgrade);
    let (outcome, reasons) = if run.report.exit_code() == 1 {
        (Outcome::Fail, failures(result))
    } else if doubts.is_empty() {
        (Outcome::Pass, passes(result))
    } else {
        (Outcome::Inconclusive, doubts)
    };
    let mut fields = vec![("Rollback", rollback(run, upgrade))];
    fields.extend(first_of("Reason", reasons));
    let risks = result.risks.iter().filter(|risk| !risk.is_denied);
    fields.extend(first_of("Risk", risks.map(|risk| risk.headline.clone()).collect()));
    (outcome, fields)
}

fn first_of(label: &'static str, mut texts: Vec<String>) -> impl Iterator<Item = Field> {
    if texts.len() > MAX_REASONS {
        let omitted = texts.split_off(MAX_REASONS - 1).len();
        texts.push(format!("{omitted} more in the details"));
    }
    texts.into_iter().map(move |text| (label, text))
}

fn failures(result: &ServiceResult) -> Vec<String> {
    let mut reasons = Vec::new();
    for finding in &result.findings {
        let names = scenario_names(finding.failures().map(|failure| &failure.scenario));
        let cause = finding.cause.as_ref().map(|cause| format!(": {}", cause.description));
        reasons.push(format!("{} ({names}){}", finding.headline, cause.unwrap_or_default()));
    }
    let denied = result.risks.iter().filter(|risk| risk.is_denied);
    reasons.extend(denied.map(|risk| format!("{} ({})", risk.headline, risk.scenario.full_name)));
    reasons.extend(known_failures(result));
    reasons
}

fn passes(result: &ServiceResult) -> Vec<String> {
    let passed = result.scenarios.iter().filter(|one| one.outcome == Outcome::Pass).count();
    let scenarios = format_count(passed as u64, "scenario");
    let reason = format!("in {scenarios}, the service ended as it does without an upgrade");
    [reason].into_iter().chain(known_failures(result)).collect()
}

fn known_failures(result: &ServiceResult) -> Option<String> {
    let known = result.scenarios.iter().filter(|one| one.outcome == Outcome::Known);
    let names = scenario_names(known);
    (!names.is_empty()).then(|| format!("a known defect that you accept fails {names}"))
}

/// Everything that keeps a run without failures from being a go.
fn doubts(run: &ServiceRun<'_>, result: &ServiceResult, upgrade: &UpgradeFacts) -> Vec<String> {
    let mut doubts = Vec::from_iter(wording::early_end_reason(run.report));
    for group in &result.inconclusive {
        let names = scenario_names([&group.scenario].into_iter().chain(&group.also_in));
        doubts.push(format!("{} ({names})", group.explanation.headline));
    }
    doubts.extend(wording::skipped_cells(run.report).map(|parts| format!("the run is {parts}")));

    let mut required = BTreeSet::from([UPGRADE_SCENARIO]);
    if upgrade.server != ServerKind::Postgres {
        required.insert(ROLLBACK_SCENARIO);
    }
    let planned = run.facts.exploration.iter().flat_map(|explored| explored.scenarios.values());
    required.extend(planned.flatten().map(String::as_str));
    required.extend(run.report.cells.iter().map(scenario_id));
    required.retain(|id| !matches!(outcome_of(run, id), Some(Outcome::Pass | Outcome::Known)));
    if !required.is_empty() {
        let names = Vec::from_iter(required.into_iter().map(|id| run.facts.full_name(id)));
        doubts.push(format!("there is no result for {}", names.join(", ")));
    }
    doubts
}

/// The worst outcome of a scenario's cells. `None` if it is not in the report.
fn outcome_of(run: &ServiceRun<'_>, id: &str) -> Option<Outcome> {
    run.cells_of(id).into_iter().map(|cell| cell.outcome).min()
}

fn rollback(run: &ServiceRun<'_>, upgrade: &UpgradeFacts) -> String {
    let from = &upgrade.from;
    if run.report.cells.iter().any(|cell| cell.notes.needs_new_version) {
        return format!("fails: the service does not work on {from}");
    }
    let has_upgrade_failed = outcome_of(run, UPGRADE_SCENARIO) == Some(Outcome::Fail);
    match outcome_of(run, ROLLBACK_SCENARIO) {
        Some(Outcome::Pass) if upgrade.server == ServerKind::Kafka => {
            format!("works, back to {from}, until the features are raised")
        }
        Some(Outcome::Pass) => format!("works, back to {from}"),
        Some(Outcome::Fail) if has_upgrade_failed => {
            String::from("not shown to work: its scenario fails, as does the upgrade alone")
        }
        Some(Outcome::Fail) => format!("fails, back to {from}"),
        Some(Outcome::Known) => String::from("fails, by a known defect that you accept"),
        Some(Outcome::Inconclusive) => String::from("unknown: its scenario has no result"),
        Some(Outcome::Unsupported) | None => String::from("not rehearsed"),
    }
}
