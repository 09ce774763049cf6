//! Builds one finding for each bug: its simplest scenario, the changed rows, the cause and the fix.

use std::collections::BTreeSet;

use super::diagnoses::{advice, describe_blame, describe_conditions, headline};
use super::evidence::{ScenarioEvidence, diagnosed_event};
use super::explanation::brief_reason;
use super::result::{AtFault, Failure, ResultKind, ServiceFinding};
use super::risks::fails_only_by_risks;
use super::rows::diff_lines;
use super::stall::StallKind;
use super::{ServiceRun, comparison, queries, race};
use crate::checks::service::expectations::describe_violation;
use crate::checks::{FindingResult, format_ids};
use crate::names::Outcome;
use crate::names::setting_names::SettingNames;
use crate::verdict::command::shell_quote;
use crate::verdict::diagnosis::{
    CauseKind, Diagnosis, Symptom, changed_tables, dead_letter_table, group, ignore_selectors,
    needed_conditions,
};

const MAX_TIMELINE_LINES: usize = 60;

#[derive(Clone, Copy)]
struct Diagnosed<'a> {
    scenario: &'a ScenarioEvidence<'a>,
    diagnosis: &'a Diagnosis,
}

impl ServiceRun<'_> {
    pub(super) fn findings(&self) -> Vec<ServiceFinding> {
        let mut failed = self.diagnosed_failures();
        failed.retain(|one| !fails_only_by_risks(one.scenario.cell));
        let mut undecided = self.with_outcome(Outcome::Inconclusive);
        let mut findings = Vec::new();
        for indexes in group(&Vec::from_iter(failed.iter().map(|one| one.diagnosis))) {
            let failures = Vec::from_iter(indexes.into_iter().map(|index| failed[index]));
            let Some(mut finding) = self.finding(&failures) else { continue };
            if let Some(simplest) = failures.first() {
                comparison::reword(&mut finding, &simplest.scenario.changes);
            }
            let explained = undecided.extract_if(.., |one| {
                failures.iter().any(|failed| one.is_explained_by(failed.scenario))
            });
            finding.explains = explained.map(|one| self.scenario(one.cell)).collect();
            findings.push(finding);
        }
        findings
    }

    fn diagnosed_failures(&self) -> Vec<Diagnosed<'_>> {
        let scenarios = self.with_outcome(Outcome::Fail).into_iter();
        scenarios
            .filter_map(|scenario| {
                Some(Diagnosed { scenario, diagnosis: scenario.diagnosis.as_ref()? })
            })
            .collect()
    }

    fn finding(&self, failures: &[Diagnosed<'_>]) -> Option<ServiceFinding> {
        let (simplest, others) = failures.split_first()?;
        let diagnosis = simplest.diagnosis;
        let hints = [
            simplest.query_hint(),
            ignore_hint(failures),
            failures.iter().find_map(Diagnosed::dlq_hint),
            simplest.redrive_hint(),
            simplest.settle_hint(),
            simplest.timer_hint(),
            simplest.timeout_hint(),
        ];
        let timeline = simplest.scenario.timeline.as_ref().filter(|_| diagnosis.race.is_none());
        let conditions =
            needed_conditions(&Vec::from_iter(failures.iter().map(|one| one.diagnosis)));
        Some(ServiceFinding {
            symptom: diagnosis.symptom,
            headline: self.headline_of(simplest) + &describe_conditions(&conditions),
            at_fault: diagnosis.blame.as_ref().map(|blame| AtFault {
                service: blame.service.clone(),
                description: describe_blame(blame),
            }),
            cause: advice(diagnosis),
            last_error: simplest.scenario.last_error.clone(),
            hints: hints.into_iter().flatten().collect(),
            example: self.failure(simplest),
            timeline: timeline.map(|steps| steps.lines(MAX_TIMELINE_LINES)).unwrap_or_default(),
            also_in: others.iter().map(|failed| self.failure(failed)).collect(),
            explains: Vec::new(),
        })
    }

    /// Without a cause, it says no more than the checks show.
    fn headline_of(&self, failed: &Diagnosed<'_>) -> String {
        let ScenarioEvidence { cell, changes, .. } = failed.scenario;
        let diagnosis = failed.diagnosis;
        if diagnosis.cause.is_some() {
            return headline(diagnosis);
        }
        let is_undecided = cell.findings.iter().all(|one| one.result != FindingResult::Violated);
        if is_undecided && !self.facts.against.is_empty() {
            return String::from("only the old version passes");
        }
        // A sum can also be too low because a subtraction was repeated.
        let may_be_no_loss = diagnosis.symptom == Symptom::Lost
            && diagnosis.event.is_none()
            && cell.anomalies.lost.is_empty()
            && changed_tables(&changes.tables).iter().all(|table| table.differs_only_in_values());
        let mut shown = diagnosis.clone();
        if may_be_no_loss {
            shown.symptom = Symptom::WrongValue;
        }
        headline(&shown)
    }

    fn failure(&self, failed: &Diagnosed<'_>) -> Failure {
        let ScenarioEvidence { cell, stall, .. } = failed.scenario;
        let (kind, result, diff) = failed.result();
        Failure {
            scenario: self.scenario(cell),
            nearest_fault: cell.notes.nearest_fault.as_ref().map(ToString::to_string),
            result,
            diff,
            kind,
            brief_result: brief_reason(cell).filter(|_| kind == ResultKind::Reason),
            stall: stall.clone(),
            rerun: self.rerun(cell),
        }
    }
}

impl Diagnosed<'_> {
    /// The text of the result, and the lines below it.
    fn result(&self) -> (ResultKind, String, Vec<String>) {
        let ScenarioEvidence { cell, changes, violated_queries, stall_kind, .. } = self.scenario;
        if let Some(kind) = stall_kind {
            let sentence = kind.describe(&cell.findings, diagnosed_event(self.diagnosis));
            return (ResultKind::Stall, sentence, Vec::new());
        }
        if let Some(race) = &self.diagnosis.race {
            return (ResultKind::Race, race.to_string(), race::lines(race));
        }
        if self.diagnosis.symptom == Symptom::Unexpected && !violated_queries.is_empty() {
            let rows = queries::row_lines(violated_queries);
            return (ResultKind::Queries, queries::describe(violated_queries), rows);
        }
        let is_about_rows = self.diagnosis.symptom.is_about_rows();
        let diff =
            if is_about_rows { diff_lines(&changed_tables(&changes.tables)) } else { Vec::new() };
        // The cell's reason describes the backlog as a pause.
        if diff.is_empty() && self.diagnosis.cause_kind() == Some(CauseKind::StartsAtEnd) {
            let sentence = "The events that were published before the restart are skipped.";
            return (ResultKind::Reason, sentence.to_owned(), diff);
        }
        if diff.is_empty() {
            return (ResultKind::Reason, cell.reason.clone(), diff);
        }
        let is_burst = self.diagnosis.needs_no_fault;
        let kind = if is_burst { ResultKind::BurstComparison } else { ResultKind::Comparison };
        (kind, self.describe_rows(), diff)
    }

    /// Such as `e-0007 lost`.
    fn describe_rows(&self) -> String {
        let anomalies = &self.scenario.cell.anomalies;
        match self.diagnosis.symptom {
            Symptom::Lost if !anomalies.lost.is_empty() => {
                format!("{} lost", format_ids(&anomalies.lost))
            }
            Symptom::Duplicated if !anomalies.duplicated.is_empty() => {
                format!("{} processed twice", format_ids(&anomalies.duplicated))
            }
            _ => match self.diagnosis.event.as_deref().or(self.event_of_cause()) {
                Some(event) => format!("The effect of {event} differs"),
                None => String::from("The final state differs"),
            },
        }
    }

    /// Without a fault, the cause names only an example of the events in the burst.
    fn event_of_cause(&self) -> Option<&str> {
        let cause = self.diagnosis.cause.as_ref().filter(|_| !self.diagnosis.needs_no_fault)?;
        Some(&cause.event)
    }

    fn setting_names(&self) -> SettingNames {
        SettingNames::of_property(&self.scenario.cell.property)
    }

    /// How to add a value to a setting: with its flag, or in a hand-written suite with its key.
    fn how_to_add(&self, value: &str, flag: &str, key: &str) -> String {
        if self.setting_names() == SettingNames::FLAGS {
            format!("pass `{flag} {}`", shell_quote(value))
        } else {
            format!("add {value} to {key}")
        }
    }

    /// The result shows a query's rows only if the state is the expected one.
    fn query_hint(&self) -> Option<String> {
        let is_shown = self.diagnosis.symptom == Symptom::Unexpected;
        let result = self.scenario.violated_queries.first().filter(|_| !is_shown)?;
        Some(format!("{}. The first is ({}).", describe_violation(result), result.rows.first()?))
    }

    fn dlq_hint(&self) -> Option<String> {
        let ScenarioEvidence { cell, changes, has_dlq, .. } = self.scenario;
        if *has_dlq || self.diagnosis.symptom != Symptom::Lost {
            return None;
        }
        let table = dead_letter_table(&changes.tables, &cell.anomalies.lost)?;
        Some(format!(
            "A lost event is in {table}, which fault-free runs never write. If that table holds \
             dead letters, {}.",
            self.how_to_add(table, "--dlq-table", SettingNames::KEYS.dead_letter_tables)
        ))
    }

    fn redrive_hint(&self) -> Option<String> {
        let dead_lettered = &self.scenario.changes.dead_lettered;
        (!dead_lettered.is_empty()).then(|| {
            format!(
                "{} went to the DLQ, but a redrive did not give the right state. Roll back all \
                 writes of an event, including its inbox row, before you dead-letter it.",
                format_ids(dead_lettered)
            )
        })
    }

    fn timeout_hint(&self) -> Option<String> {
        let is_pause = self.scenario.stall_kind == Some(StallKind::Pause);
        (is_pause && self.diagnosis.cause.is_none()).then(|| {
            format!("If such a pause is expected, raise {}.", self.setting_names().deadline)
        })
    }

    fn timer_hint(&self) -> Option<String> {
        self.scenario.changes.ends_at_repeated_row.then(|| {
            let settle = self.setting_names().settle;
            format!(
                "If a timer of the service merges such rows later, set {settle} above its period."
            )
        })
    }

    fn settle_hint(&self) -> Option<String> {
        let is_lost = self.diagnosis.symptom == Symptom::Lost;
        let is_deleted = self.diagnosis.cause.as_ref().is_some_and(|cause| cause.has_deleted_job());
        (is_lost && !is_deleted && self.scenario.changes.was_still_polling).then(|| {
            format!(
                "The service still polled its database. If a job is only waiting for its lease to \
                 expire, raise {}.",
                self.setting_names().settle
            )
        })
    }
}

/// Suggests `--allow-extra` or `--ignore` only for scenarios that would pass with them.
fn ignore_hint(failures: &[Diagnosed<'_>]) -> Option<String> {
    let mut logs: BTreeSet<String> = BTreeSet::new();
    let mut counters: BTreeSet<String> = BTreeSet::new();
    for failed in failures.iter().filter(|one| one.diagnosis.symptom == Symptom::AttemptsOnly) {
        let tables = &failed.scenario.changes.tables;
        for table in changed_tables(tables) {
            let mut selectors = ignore_selectors(table, tables).unwrap_or_default();
            logs.extend(selectors.take(&table.name));
            counters.extend(selectors);
        }
    }
    let mut actions = Vec::new();
    for (selectors, flag, key) in [
        (logs, "--allow-extra", SettingNames::KEYS.allow_extra),
        (counters, "--ignore", SettingNames::KEYS.ignore),
    ] {
        if !selectors.is_empty() {
            let value = Vec::from_iter(selectors).join(",");
            actions.push(failures.first()?.how_to_add(&value, flag, key));
        }
    }
    (!actions.is_empty())
        .then(|| format!("If a retry or redelivery may change this, {}.", actions.join(" and ")))
}
