//! Turns the rulings of a comparison into the finding of the `state` check.
//!
//! One failed difference fails it. Otherwise it is undecided if any difference is, and asks its
//! questions only if their answers would make it pass.

use std::collections::BTreeSet;

use super::comparison::{Comparison, RunComparison};
use super::diff::Difference;
use super::incomparable::Incomparable;
use super::questions::{Question, describe};
use super::races::overlap::Undecided;
use super::rules::{Ruling, SET_ASIDE};
use super::{EventAttribution, StateSpec, rows};
use crate::checks::Finding;
use crate::checks::finding::{Tally, format_count, format_ids};
use crate::names::setting_names::SettingNames;

/// How many differences of a table that is not judged become warnings.
const MAX_WARNINGS: usize = 3;

/// What keeps the judged tables from passing.
#[derive(Default)]
struct Obstacles<'a> {
    failures: Vec<&'a Difference>,
    undecided: Vec<&'a Incomparable>,
    questions: BTreeSet<Question>,
}

impl<'a> Obstacles<'a> {
    fn of(tables: &[&'a Comparison<'_>]) -> Self {
        let mut obstacles = Self::default();
        for table in tables {
            obstacles.undecided.extend(&table.obstacle);
            for ruled in &table.differences {
                match &ruled.ruling {
                    Ruling::Fails => obstacles.failures.push(&ruled.difference),
                    Ruling::Undecided(reason) => obstacles.undecided.push(reason),
                    Ruling::Asks(questions) => obstacles.questions.extend(questions.clone()),
                    Ruling::Excused | Ruling::Risk => {}
                }
            }
        }
        // A rule gives all differences of a table the same reason.
        obstacles.undecided.dedup();
        // A DLQ table also looks like a log of attempts, whose answer would hide its events.
        let dlqs = obstacles.questions.iter().filter_map(Question::dead_letter_table);
        let logs = Vec::from_iter(dlqs.cloned().map(Question::AttemptLog));
        obstacles.questions.retain(|question| !logs.contains(question));
        obstacles
    }
}

impl StateSpec {
    pub(super) fn conclude(&self, comparison: &RunComparison<'_>) -> (Finding, EventAttribution) {
        let names = comparison.run.names;
        let mut judged = Vec::from_iter(&comparison.tables);
        judged.retain(|table| self.judges(table.expected()));
        let Obstacles { failures, undecided, questions } = Obstacles::of(&judged);
        let mut tally = self.tally();
        if let Some(reason) = undecided.iter().find(|reason| reason.is_unfinished_run()) {
            return self.undecided((*reason).clone());
        }
        if failures.is_empty() && undecided.is_empty() && !questions.is_empty() {
            let finding = tally.finish_undecided(describe(&questions, names));
            return (finding, EventAttribution { open_questions: questions, ..Default::default() });
        }
        judged.iter().flat_map(|table| rows(table.expected())).for_each(|_| tally.count_item());
        for reason in &undecided {
            tally.mark_check_undecided(with_advice(reason, names));
        }
        let obstacle = undecided.first().map(|reason| Undecided::Incomparable((*reason).clone()));
        let attribution = EventAttribution { obstacle, ..tally_failures(&mut tally, &failures) };
        let count = judged.iter().flat_map(|table| table.unexplained()).count();
        let mut finding = tally.finish(format_count(count as u64, "difference"));
        for note in self.notes(comparison, &judged) {
            finding.observed += &format!("; {note}");
        }
        (finding, attribution)
    }

    /// The warnings of a comparison, and what it has left out.
    fn notes(&self, comparison: &RunComparison<'_>, judged: &[&Comparison<'_>]) -> Vec<String> {
        let RunComparison { run, tables, ignored_tables } = comparison;
        let history = run.histories.run;
        let mut warnings = Vec::new();
        for table in tables.iter().filter(|table| !self.judges(table.expected())) {
            let listed = table.unexplained().take(MAX_WARNINGS);
            warnings.extend(listed.map(|ruled| ruled.difference.text.clone()));
        }
        let mut rules =
            judged.iter().flat_map(|table| &table.differences).filter_map(|one| one.rule);
        if !run.stored_failures.is_empty() && rules.any(|rule| rule.name == SET_ASIDE) {
            let events = format_ids(&run.stored_failures);
            warnings.push(format!("{events} was given up, and stored as failed"));
        }
        let differs = judged.iter().any(|table| table.unexplained().next().is_some());
        if !differs && !run.dead_lettered.is_empty() {
            warnings.push(format!("also in the DLQ: {}", format_ids(&run.dead_lettered)));
        }
        let redriven = self.redriven(history);
        if !redriven.is_empty() {
            warnings
                .push(format!("{} went to the DLQ, and needed a redrive", format_ids(&redriven)));
        }
        let mut notes = Vec::from_iter(warnings.iter().map(|text| format!("warning: {text}")));
        notes.extend(super::pending::lease_note(history, run.names).filter(|_| differs));
        let timed = judged.iter().flat_map(|table| table.timed());
        notes.extend(list_note("compared as times", timed.collect()));
        let columns = judged.iter().flat_map(|table| table.ignored(self)).map(|(name, _)| name);
        notes.extend(list_note("ignored", ignored_tables.iter().cloned().chain(columns).collect()));
        notes
    }
}

fn with_advice(reason: &Incomparable, names: SettingNames) -> String {
    if reason.is_cured_by_ignoring() {
        format!("{reason}; add it to {}", names.ignore)
    } else {
        reason.to_string()
    }
}

fn list_note(label: &str, names: Vec<String>) -> Option<String> {
    (!names.is_empty()).then(|| format!("{label}: {}", names.join(", ")))
}

fn tally_failures(tally: &mut Tally, failures: &[&Difference]) -> EventAttribution {
    let mut total = EventAttribution { is_complete: true, ..EventAttribution::default() };
    for Difference { text, events, .. } in failures {
        total.is_complete &= !(events.lost.is_empty() && events.duplicated.is_empty());
        tally.fail_check(text);
        let affected = events.lost.iter().chain(&events.duplicated).chain(&events.off_by_amount);
        affected.for_each(|event| tally.fail_event(event));
        if !events.may_be_changed {
            total.lost.extend(events.lost.clone());
        }
        total.duplicated.extend(events.duplicated.clone());
    }
    total
}
