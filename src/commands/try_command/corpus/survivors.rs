//! Damages each recorded pass, and lists the damage with which it still passes under the defaults
//! of a new plan. Any that `survivors.tsv` does not explain is a false pass.

use std::collections::{BTreeMap, BTreeSet};

use super::damage::{Damage, Victim};
use super::defaults::CASES;
use super::{RECORDINGS, Recording, map_recordings};
use crate::checks::completion::limits::SERIAL_EVENTS;
use crate::checks::service::changes::{RowChange, RuledChange, StateChanges};
use crate::checks::service::failed_requests::failed_requests;
use crate::checks::service::risks::policy::AllowEntry;
use crate::checks::service::{StateSpec, recorded_tables};
use crate::evidence::History;
use crate::evidence::event::table::{Row, Table, TableKind};
use crate::evidence::source::HistorySource;
use crate::names::Outcome;
use crate::names::event_id::ordinal_of;
use crate::names::manual;
use crate::plan::Cell;
use crate::verdict::run_report::{CellJudge, RunEvidence};

/// A line of `survivors.tsv`.
struct Allowance {
    /// The rule or the setting that lets the damage pass.
    cause: String,
    damages: Vec<String>,
    reason: String,
}

struct Survivor {
    damage: Damage,
    /// Empty if nothing explains it.
    causes: BTreeSet<&'static str>,
    place: String,
}

fn allowances() -> Vec<Allowance> {
    let text = std::fs::read_to_string(format!("{RECORDINGS}/survivors.tsv")).expect("the list");
    let parse = |line: &str| {
        let [cause, damages, reason] = Vec::from_iter(line.split('\t')).try_into().expect(line);
        let damages = damages.split(", ").map(str::to_owned).collect();
        Allowance { cause: cause.to_owned(), damages, reason: reason.to_owned() }
    };
    text.lines().filter(|line| !line.starts_with('#')).map(parse).collect()
}

/// What a recording must allow to pass. An allowed stop excuses all unfinished work, and has a test
/// of its own.
fn entries_of(recording: &str) -> Vec<&'static str> {
    let cases = CASES.into_iter().filter(|(name, ..)| *name == recording);
    let mut entries = Vec::from_iter(cases.flat_map(|(.., entries)| entries).copied());
    entries.retain(|text| !text.parse::<AllowEntry>().expect("an entry").risk.is_about_stopping());
    entries
}

fn survivors_of(mut recording: Recording) -> Vec<Survivor> {
    let entries = entries_of(&recording.name);
    recording.adopt_defaults(&entries);
    let plan = recording.evidence.plan.clone();
    let run = recording.evidence.run.clone();
    let source = HistorySource::Memory(&recording.evidence.histories);
    let mut judge = CellJudge::new(RunEvidence { plan: &plan, run: &run, source }, &plan);
    let mut survivors = Vec::new();
    for cell in &plan.cells {
        if judge.report(cell, &run).outcome != Outcome::Pass {
            continue;
        }
        let spec = plan.unit(&cell.subject).and_then(|unit| unit.state_check()).expect("a check");
        let load = |id: &String| recording.evidence.histories[id].clone().expect("a history");
        let history = load(&cell.subject);
        let reference = load(spec.references.first().unwrap_or(&cell.baseline));
        let usual_changes = recording.changes(&cell.subject);
        for event in victims(spec, &history) {
            let victim = Victim { event: &event, history: &history, reference: &reference };
            for damage in Damage::ALL {
                let Some(damaged) = victim.damaged(damage) else { continue };
                recording.evidence.histories.insert(cell.subject.clone(), Ok(damaged.clone()));
                let source = HistorySource::Memory(&recording.evidence.histories);
                judge.judge_again(RunEvidence { plan: &plan, run: &run, source }, &cell.subject);
                if judge.report(cell, &run).outcome == Outcome::Pass {
                    let changes = [&usual_changes, &recording.changes(&cell.subject)];
                    let causes = causes(spec, damage, &victim, &damaged, changes);
                    survivors.push(Survivor {
                        damage,
                        causes,
                        place: place(&recording, cell, &event),
                    });
                }
            }
        }
        // Other cells may use this unit, as they use an overlap.
        recording.evidence.histories.insert(cell.subject.clone(), Ok(history));
    }
    survivors
}

fn place(recording: &Recording, cell: &Cell, event: &str) -> String {
    format!("{event} in {} of {}", cell.scenario, recording.name)
}

/// The valid events. Of a volume, whose events are alike, the first and those that a fault hit.
fn victims(spec: &StateSpec, history: &History) -> BTreeSet<String> {
    let mut valid = Vec::from_iter(history.planned_events().map(|planned| planned.event.clone()));
    valid.truncate(valid.len() - spec.bad_message_count() as usize);
    let affected = history.affected_events().into_keys().filter(|event| valid.contains(event));
    affected.take(SERIAL_EVENTS).chain(valid.iter().take(SERIAL_EVENTS).cloned()).collect()
}

/// What has kept the damage from failing. `changes` are those without it, and then with it.
fn causes(
    spec: &StateSpec,
    damage: Damage,
    victim: &Victim<'_>,
    damaged: &History,
    changes: [&StateChanges; 2],
) -> BTreeSet<&'static str> {
    let Victim { event, history, .. } = victim;
    let [usual, with_damage] = changes;
    let names_event = |ruled: &&RuledChange| match &ruled.change {
        RowChange::Count { events, .. } => events.contains(*event),
        RowChange::Value { .. } => false,
    };
    let is_extra_dead_letter =
        usual.ruled.iter().filter(names_event).any(|one| one.kind == TableKind::Dlq);
    let has_all_rows =
        !with_damage.ruled.iter().any(|one| names_event(&one) && is_missing_row(&one.change));
    let has_failed_request =
        ordinal_of(event).is_some_and(|one| failed_requests(history).contains(&one));
    let cause = match damage {
        Damage::MissingAck if history.self_managed_destinations().next().is_some() => {
            Some("own position")
        }
        Damage::MissingDeadLetter if is_extra_dead_letter && has_all_rows => {
            Some("extra-dead-letter")
        }
        Damage::Loss | Damage::MissingOutput if has_failed_request => Some("failed request"),
        _ => None,
    };
    if let Some(cause) = cause {
        return BTreeSet::from([cause]);
    }
    let tables = recorded_tables(history).zip(recorded_tables(damaged));
    let changed = tables.filter(|(before, after)| before != after);
    let causes = changed.map(|(before, after)| cause_in_table(spec, [before, after], changes));
    causes.collect::<Option<_>>().unwrap_or_default()
}

fn is_missing_row(change: &RowChange) -> bool {
    matches!(change, RowChange::Count { expected, actual, .. } if actual < expected)
}

fn cause_in_table(
    spec: &StateSpec,
    [before, after]: [&Table; 2],
    [usual, damaged]: [&StateChanges; 2],
) -> Option<&'static str> {
    let label = before.label();
    let is_new = |change| !usual.ruled.iter().any(|one| one.table == label && one.change == change);
    let mut ruled = damaged.ruled.iter().filter(|one| one.table == label);
    if let Some(excused) = ruled.find(|one| is_new(one.change.clone())) {
        return Some(excused.rule.name);
    }
    let without_ignored = |table: &Table| {
        let mut rows = table.rows.clone().unwrap_or_default();
        for Row { values, .. } in &mut rows {
            let is_ignored = |column: &String| {
                damaged.ignored.iter().any(|(name, _)| *name == format!("{label}.{column}"))
            };
            values.retain(|column, _| !is_ignored(column));
        }
        rows
    };
    let count_rows = |table: &Table| table.rows.as_ref().map(Vec::len);
    // An overlap lists no rulings.
    if before.kind.is_topic() && count_rows(after) > count_rows(before) {
        Some("copied-message")
    } else if !spec.judges(before) {
        Some("unjudged table")
    } else if spec.allow_extra.iter().any(|name| before.is_selected_by(name)) {
        Some("allow-extra")
    } else if without_ignored(before) == without_ignored(after) {
        Some("ignored column")
    } else {
        None
    }
}

/// Fails on a survivor that `survivors.tsv` lacks. Returns the causes and damages of the others.
fn expect_listed(survivors: Vec<Survivor>) -> BTreeSet<(String, String)> {
    let listed = listed_pairs();
    let mut seen = BTreeSet::new();
    let mut false_passes: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for Survivor { damage, causes, place } in survivors {
        let pair = |cause: &&str| (String::from(*cause), damage.name().to_owned());
        let pairs = BTreeSet::from_iter(causes.iter().map(pair));
        if pairs.is_empty() || !pairs.is_subset(&listed) {
            false_passes.entry((damage.name(), causes)).or_default().push(place);
        }
        seen.extend(pairs);
    }
    assert!(false_passes.is_empty(), "these pass in spite of their damage: {false_passes:#?}");
    seen
}

#[test]
fn only_listed_damage_survives_in_a_recording_of_each_broker() {
    for name in ["kafka-api-fixed", "pulsar-dlq-table-fixed"] {
        expect_listed(survivors_of(Recording::named(name)));
    }
}

fn listed_pairs() -> BTreeSet<(String, String)> {
    let mut pairs = BTreeSet::new();
    for Allowance { cause, damages, .. } in allowances() {
        pairs.extend(damages.into_iter().map(|damage| (cause.clone(), damage)));
    }
    pairs
}

#[test]
fn the_manual_lists_the_damage_that_survives() {
    let mut list = String::from("| Damage | When it passes |\n|---|---|\n");
    for Allowance { damages, reason, .. } in allowances() {
        list += &format!("| {} | {reason} |\n", damages.join(", "));
    }
    manual::assert_generated(
        "docs/reference/limits.md",
        &format!("{RECORDINGS}/survivors.tsv"),
        &list,
    );
}

mod extended {
    use super::*;

    #[test]
    #[ignore = "judges thousands of damaged histories"]
    fn exactly_the_listed_damage_survives() {
        let seen = expect_listed(map_recordings(survivors_of));
        assert_eq!(seen, listed_pairs(), "remove what no longer survives from survivors.tsv");
    }
}
