//! Writes the section of one cause of failure: its simplest scenario, the changed rows and the fix.

use std::collections::BTreeSet;

use super::groups::{Failure, FailureGroup};
use super::hints::{dead_letter_table, ignore_selectors};
use super::page::{Page, UNLIMITED};
use super::rows::diff_lines;
use super::symptom::{Symptom, changed_tables};
use super::{MAX_LIST_LINES, ServiceReport, scenario_count, scenario_name, scenario_names};
use crate::checks::format_ids;
use crate::names::Outcome;
use crate::verdict::CellReport;
use crate::verdict::command::shell_quote;

/// The limit for the reason of a failure that has no rows to show.
const MAX_REASON_LINES: usize = 10;

impl ServiceReport<'_> {
    pub(super) fn write_failure(&self, page: &mut Page, group: &FailureGroup<'_>) {
        let [simplest, others @ ..] = group.failures.as_slice() else { return };
        let cell = simplest.cell;
        let diagnosis = group.diagnosis;
        let count = scenario_count(group.failures.len());
        page.heading(Outcome::Fail, &format!("{} ({count})", diagnosis.headline));
        page.field("Scenario", &format!("{}: {}", scenario_name(cell), cell.title), UNLIMITED);
        if simplest.symptom.is_about_rows() {
            let result = format!("{} (- without faults, + in this scenario)", describe(simplest));
            page.field("Result", &result, UNLIMITED);
            for line in diff_lines(&changed_tables(simplest.tables)) {
                page.diff_line(&line);
            }
        } else {
            page.field("Result", &cell.reason, MAX_REASON_LINES);
        }
        let other_cells: Vec<&CellReport> = others.iter().map(|failure| failure.cell).collect();
        page.field("Also in", &scenario_names(&other_cells), MAX_LIST_LINES);
        page.field("Likely cause", diagnosis.cause, UNLIMITED);
        page.field("Usual fix", diagnosis.fix, UNLIMITED);
        let hints = [
            ignore_hint(group),
            self.dlq_hint(group),
            self.redrive_hint(simplest),
            self.settle_hint(simplest),
        ];
        for hint in hints {
            page.field("Hint", &hint.unwrap_or_default(), UNLIMITED);
        }
        self.write_rerun(page, cell);
    }

    fn dlq_hint(&self, group: &FailureGroup<'_>) -> Option<String> {
        if self.has_dlq {
            return None;
        }
        let mut losses = group.failures.iter().filter(|failure| failure.symptom == Symptom::Lost);
        let table =
            losses.find_map(|failure| dead_letter_table(failure.tables, &failure.cell.marks.lost));
        table.map(|table| {
            format!(
                "A lost event is in {table}, which fault-free runs never write. If that table \
                 holds dead letters, pass `--dlq-table {}`.",
                shell_quote(table)
            )
        })
    }

    fn redrive_hint(&self, failure: &Failure<'_>) -> Option<String> {
        let dead_lettered = &self.changes.get(&failure.cell.id)?.dead_lettered;
        (!dead_lettered.is_empty()).then(|| {
            format!(
                "{} went to the DLQ, but a redrive did not give the right state. Roll back all \
                 writes of an event, including its inbox row, before you dead-letter it.",
                format_ids(dead_lettered)
            )
        })
    }

    fn settle_hint(&self, failure: &Failure<'_>) -> Option<String> {
        let changes = self.changes.get(&failure.cell.id)?;
        let hint = "The service still polled its database. If a job is only waiting for its lease \
            to expire, raise `--settle`.";
        (failure.symptom == Symptom::Lost && changes.was_still_polling).then(|| hint.to_owned())
    }
}

/// `e-0007 lost`. The event behind a wrong value is not known.
fn describe(failure: &Failure<'_>) -> String {
    let marks = &failure.cell.marks;
    match failure.symptom {
        Symptom::Lost if !marks.lost.is_empty() => format!("{} lost", format_ids(&marks.lost)),
        Symptom::Duplicated if !marks.doubled.is_empty() => {
            format!("{} processed twice", format_ids(&marks.doubled))
        }
        _ => String::from("The final state differs"),
    }
}

/// Suggests `--ignore` only for scenarios that would pass with it.
fn ignore_hint(group: &FailureGroup<'_>) -> Option<String> {
    let mut selectors: BTreeSet<String> = BTreeSet::new();
    for failure in group.failures.iter().filter(|failure| failure.symptom == Symptom::AttemptsOnly)
    {
        for table in changed_tables(failure.tables) {
            selectors.extend(ignore_selectors(table, failure.tables).unwrap_or_default());
        }
    }
    if selectors.is_empty() {
        return None;
    }
    let value = shell_quote(&Vec::from_iter(selectors).join(","));
    Some(format!("If a retry or redelivery may change this, pass `--ignore {value}`."))
}
