//! Combines the questions of all scenarios into one group, with the lines that answer them.

use std::collections::BTreeSet;

use super::ServiceRun;
use super::explanation::Explanation;
use super::result::InconclusiveGroup;
use crate::checks::service::StateSpec;
use crate::checks::service::questions::Question;
use crate::checks::service::risks::Risk;
use crate::checks::service::risks::policy::Consequence;
use crate::names::Cause;
use crate::names::setting_names::SettingNames;
use crate::verdict::CellReport;

const SERVICE_KEYS: [&str; 3] = ["allow-extra", "dlq-table", "settle"];
const SUITE_KEYS: [&str; 3] = ["allow_extra", "dead_letter_tables", "settle_s"];

impl ServiceRun<'_> {
    /// Whether a cell lacks a verdict because of a question.
    pub(super) fn awaits_answer(&self, cell: &CellReport) -> bool {
        cell.cause == Some(Cause::NothingExamined) && !cell.notes.questions.is_empty()
    }

    pub(super) fn question_group(&self) -> Option<InconclusiveGroup> {
        let asking = self.scenarios.iter().filter(|one| self.awaits_answer(one.cell));
        let cells = Vec::from_iter(asking.clone().map(|one| one.cell));
        let (first, others) = cells.split_first()?;
        let questions = BTreeSet::from_iter(self.notes().flat_map(|notes| &notes.questions));
        // A scenario may ignore more than the user does.
        let checks = asking.filter_map(|one| one.unit?.state_check());
        let check = checks.min_by_key(|check| check.ignore.len()).cloned().unwrap_or_default();
        let is_generated = SettingNames::of_property(&first.property) == SettingNames::FLAGS;
        let (place, keys) = if is_generated {
            ("in the service file, or as flags of the same names", SERVICE_KEYS)
        } else {
            ("in the `state` check", SUITE_KEYS)
        };
        let mut observations = Vec::from_iter(questions.iter().map(ToString::to_string));
        observations.dedup();
        let observations = observations.join("\n");
        let explanation = Explanation {
            headline: "a difference may be intended",
            reason: format!("{observations}\nnothing else differs in these scenarios"),
            next_step: format!("if that is intended, accept it {place}; otherwise it is a bug"),
        };
        let mut settings = setting_lines(&check, &questions, keys);
        if questions.iter().any(|question| matches!(question, Question::Risk { .. })) {
            // The answer to a question must not also accept a failure.
            settings.extend(self.allow_line(|consequence| consequence == Consequence::Asks));
        }
        Some(InconclusiveGroup {
            cause: first.cause,
            reason: explanation.reason.clone(),
            next_step: explanation.next_step.clone(),
            explanation,
            settings,
            scenario: self.scenario(first),
            also_in: self.scenarios_of(others),
            rerun: None,
        })
    }
}

/// A key can occur only once, so each line repeats the entries that it already has.
fn setting_lines(
    check: &StateSpec,
    questions: &BTreeSet<&Question>,
    [extra_key, dlq_key, settle_key]: [&str; 3],
) -> Vec<String> {
    let columns = BTreeSet::from_iter(questions.iter().filter_map(|one| one.ignored_column()));
    let tables = BTreeSet::from_iter(questions.iter().filter_map(|one| one.growing_table()));
    let dlqs = BTreeSet::from_iter(questions.iter().filter_map(|one| one.dead_letter_table()));
    // A parked event that has its effects makes a DLQ table look like a log of attempts.
    let logs = &tables - &dlqs;
    let mut lines = Vec::new();
    for (key, present, added) in [
        ("ignore", &check.ignore, columns),
        (extra_key, &check.allow_extra, logs),
        (dlq_key, &check.dead_letter_tables, dlqs),
    ] {
        if !added.is_empty() {
            let kept = present.iter().filter(|name| !check.accepted.contains(name));
            lines.push(format!("{key}: {}", yaml_list(kept.chain(added))));
        }
    }
    let settle_s = questions.iter().filter_map(|one| one.settle_s()).max();
    lines.extend(settle_s.map(|seconds| format!("{settle_key}: {seconds}")));
    lines
}

pub(super) fn yaml_list<'a>(entries: impl Iterator<Item = &'a String>) -> String {
    format!("[{}]", Vec::from_iter(entries.map(|entry| yaml_string(entry))).join(", "))
}

fn yaml_string(name: &str) -> String {
    let is_risk = Risk::ALL.iter().any(|risk| risk.name() == name);
    let is_plain = is_risk || name.chars().all(|c| c.is_ascii_alphanumeric() || "_.".contains(c));
    if is_plain { name.to_owned() } else { format!("'{}'", name.replace('\'', "''")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lines_keep_present_entries_and_quote_placeholders() {
        let check = StateSpec { ignore: vec![String::from("t.host")], ..StateSpec::default() };
        let version = Question::BatchVersion(String::from("topic {topic}-out.value.version"));
        let log = Question::AttemptLog(String::from("attempts"));
        assert_eq!(
            setting_lines(&check, &BTreeSet::from([&version, &log]), SERVICE_KEYS),
            ["ignore: [t.host, 'topic {topic}-out.value.version']", "allow-extra: [attempts]"]
        );
        let dlq = Question::DeadLetterTable(String::from("attempts"));
        let late = Question::LateWrites { table: String::from("totals"), settle_s: 15 };
        assert_eq!(
            setting_lines(&check, &BTreeSet::from([&log, &dlq, &late]), SERVICE_KEYS),
            ["dlq-table: [attempts]", "settle: 15"]
        );
    }
}
