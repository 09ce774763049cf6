//! Builds one finding for each bug: its simplest scenario, the changed rows, the cause and the fix.

use std::collections::BTreeSet;

use super::ServiceRun;
use super::diagnoses::{advice, describe_blame, headline};
use super::evidence::ScenarioEvidence;
use super::result::{AtFault, CauseAndFix, Failure, ServiceFinding};
use super::risks::fails_only_by_risks;
use super::rows::diff_lines;
use crate::checks::format_ids;
use crate::names::Outcome;
use crate::names::setting_names::SettingNames;
use crate::reports::wording;
use crate::verdict::command::shell_quote;
use crate::verdict::diagnosis::{
    Diagnosis, Symptom, changed_tables, dead_letter_table, group, ignore_selectors,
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
        let cause = advice(diagnosis).map(|advice| CauseAndFix {
            kind: diagnosis.cause.as_ref().map(|cause| cause.kind),
            description: advice.cause,
            evidence: advice.evidence,
            fix: advice.fix,
        });
        let hints = [
            ignore_hint(failures),
            failures.iter().find_map(Diagnosed::dlq_hint),
            simplest.redrive_hint(),
            simplest.settle_hint(),
        ];
        let timeline = simplest.scenario.timeline.as_ref();
        Some(ServiceFinding {
            symptom: diagnosis.symptom,
            headline: headline(diagnosis),
            at_fault: diagnosis.blame.as_ref().map(|blame| AtFault {
                service: blame.service.clone(),
                description: describe_blame(blame),
            }),
            cause,
            hints: hints.into_iter().flatten().collect(),
            example: self.failure(simplest),
            timeline: timeline.map(|steps| steps.lines(MAX_TIMELINE_LINES)).unwrap_or_default(),
            also_in: others.iter().map(|failed| self.failure(failed)).collect(),
            explains: Vec::new(),
        })
    }

    fn failure(&self, failed: &Diagnosed<'_>) -> Failure {
        let ScenarioEvidence { cell, changes, stall, .. } = failed.scenario;
        let is_about_rows = failed.diagnosis.symptom.is_about_rows();
        let diff =
            if is_about_rows { diff_lines(&changed_tables(&changes.tables)) } else { Vec::new() };
        let result = if diff.is_empty() { cell.reason.clone() } else { failed.describe_rows() };
        let stall_cause =
            failed.diagnosis.cause.as_ref().filter(|_| failed.diagnosis.symptom == Symptom::Stuck);
        Failure {
            scenario: self.scenario(cell),
            nearest_fault: wording::nearest_fault(cell, self.notes).map(ToString::to_string),
            result,
            diff,
            stall: stall.clone(),
            stuck_event: stall_cause.map(|cause| cause.event.clone()),
            rerun: self.rerun(cell),
        }
    }
}

impl Diagnosed<'_> {
    /// `e-0007 lost`. The event behind a wrong value is not known.
    fn describe_rows(&self) -> String {
        let marks = &self.scenario.cell.marks;
        match self.diagnosis.symptom {
            Symptom::Lost if !marks.lost.is_empty() => format!("{} lost", format_ids(&marks.lost)),
            Symptom::Duplicated if !marks.doubled.is_empty() => {
                format!("{} processed twice", format_ids(&marks.doubled))
            }
            _ => String::from("The final state differs"),
        }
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

    fn dlq_hint(&self) -> Option<String> {
        let ScenarioEvidence { cell, changes, has_dlq, .. } = self.scenario;
        if *has_dlq || self.diagnosis.symptom != Symptom::Lost {
            return None;
        }
        let table = dead_letter_table(&changes.tables, &cell.marks.lost)?;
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

    fn settle_hint(&self) -> Option<String> {
        let is_lost = self.diagnosis.symptom == Symptom::Lost;
        (is_lost && self.scenario.changes.was_still_polling).then(|| {
            format!(
                "The service still polled its database. If a job is only waiting for its lease to \
                 expire, raise {}.",
                self.setting_names().settle
            )
        })
    }
}

/// Suggests `--ignore` only for scenarios that would pass with it.
fn ignore_hint(failures: &[Diagnosed<'_>]) -> Option<String> {
    let mut selectors: BTreeSet<String> = BTreeSet::new();
    for failed in failures.iter().filter(|one| one.diagnosis.symptom == Symptom::AttemptsOnly) {
        let tables = &failed.scenario.changes.tables;
        for table in changed_tables(tables) {
            selectors.extend(ignore_selectors(table, tables).unwrap_or_default());
        }
    }
    if selectors.is_empty() {
        return None;
    }
    let value = Vec::from_iter(selectors).join(",");
    let action = failures.first()?.how_to_add(&value, "--ignore", SettingNames::KEYS.ignore);
    Some(format!("If a retry or redelivery may change this, {action}."))
}
