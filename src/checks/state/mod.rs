//! Check `state`: faults do not change the final state of a service. The state is compared with two
//! serial runs, called references, which also show the columns that vary without a fault.

mod attempts;
mod bad_message;
pub(crate) mod batching;
pub(crate) mod changes;
pub(crate) mod check_ins;
mod comparison;
mod data_keys;
pub(crate) mod dead_letters;
mod diff;
pub(crate) mod disclosure;
#[cfg(test)]
mod disclosure_tests;
mod doubts;
pub(crate) mod error_topics;
pub(crate) mod expectations;
mod extra_rows;
pub(crate) mod failed_requests;
pub(crate) mod footprints;
pub(crate) mod heartbeats;
pub(crate) mod ignored;
mod incomparable;
mod kinds;
mod late_effects;
#[cfg(test)]
mod message_tests;
mod metadata;
mod offset_columns;
pub(crate) mod order;
pub(crate) mod ownership;
pub(crate) mod pending;
pub(crate) mod questions;
pub(crate) mod races;
mod references;
#[cfg(test)]
mod request_tests;
pub(crate) mod risks;
mod scale;
mod seeded;
#[cfg(test)]
mod seeded_tests;
pub(crate) mod serial_defects;
#[cfg(test)]
mod source_tests;
pub(crate) mod sources;
mod stored_failures;
mod table_topics;
#[cfg(test)]
mod tests;
mod timed_columns;
mod times;
pub(crate) mod totals;
mod unfinished_work;
mod vanished;
mod versions;
pub(crate) mod warnings;

use std::collections::BTreeSet;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use self::batching::Batching;
use self::diff::{Difference, rows};
use self::questions::Question;
use self::races::Schedule;
use self::races::free_run::Testimony;
use self::risks::Risk;
pub(crate) use self::scale::WorkloadSize;
use self::times::{RunPeriod, TimedValue};
use self::versions::version_in;
use super::caveat::Caveat;
use super::finding::{Tally, format_count, format_ids};
use super::queries::final_reads_done;
use super::{Examination, FindingResult, Named, Rule, Scope};
use crate::completion::limits::DEFAULT_SETTLE;
use crate::evidence::History;
use crate::evidence::event::table::{Purpose, Table, TableKind};
use crate::evidence::event::{Event, SettleStep};
use crate::names::EvidenceSource;
use crate::names::id_scope::IdScope;
use crate::names::message_time::MessageTime;
use crate::names::setting_names::SettingNames;
use crate::names::unique_names::UniqueNames;

// Saved plans mix the planner's keys with the user's, and flattening loses the locations of errors.
/// Compares the effects of black-box programs, such as rows and messages, with two serial runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StateSpec {
    /// The tables that decide the verdict. Differences in others are warnings. Defaults to all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) tables: Vec<String>,
    /// Tables, columns or JSON fields that may vary, such as `attempts` or `orders.version`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) ignore: Vec<String>,
    /// Tables that may have further rows, such as a log of attempts. None may be missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) allow_extra: Vec<String>,
    /// Tables that the service uses as its DLQ. Their rows must contain the event id.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) dead_letter_tables: Vec<String>,
    /// The `outputs` that are read as tables. Only the last value of each key is compared.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) table_topics: Vec<String>,
    /// PostgreSQL or MySQL queries that must return no rows at the end of each complete run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) expect: Vec<String>,
    /// Seconds without a write after which background work counts as finished. Defaults to 6.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) settle_s: Option<u16>,
    /// The risks that fail the cell if they are observed. Others are only reported.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) deny: Vec<Risk>,
    /// Treats the last event of the workload as a bad message, such as a tombstone. It gets a key
    /// of its own, and is published before this event (1-based). Only the other events are judged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub(crate) bad_message_before: Option<u32>,
    /// Treats this many events at the end of the workload as bad messages. Defaults to 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub(crate) bad_messages: Option<u32>,
    /// Reports this risk instead of a failure if the service stops working: `bad_field`,
    /// `tombstone`, `malformed`, `expired_offset` or `refused_fetch`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) may_stop: Option<Risk>,
    /// Accepts an event without its effects if the service has stored that it failed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) allow_stored_failures: bool,
    /// Also compares the Kafka partition of each output message that has a key.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) compare_partitions: bool,
    /// Compares the tables that depend on the order across keys or topics with a serial run in the
    /// order of the commits, instead of ignoring their columns.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) witness: bool,
    /// Overlaps pairs of events in two instances. After each step, the state must be that of some
    /// serial run. It needs two partitions, a consumer with `count: 2`, and no fault.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) schedule: Option<Schedule>,
    /// Set by the planner: the overlaps that decide what a witness run does not explain.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub(crate) overlaps: Vec<String>,
    /// Set by `try --against`: the entries of `ignore` that the references need not have.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub(crate) accepted: Vec<String>,
    /// For a workload that is too large for a serial run: a small one, which has the negative
    /// control and shows the varying columns. The large one is published in groups instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) scaled_from: Option<WorkloadSize>,
    /// Set by the planner: the serial runs of that small workload.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub(crate) small_references: Vec<String>,
    /// Set by the planner if copies or gaps move the events to other offsets than without faults.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub(crate) has_other_offsets: bool,
    /// Set by the planner: the serial runs that precede this unit.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(skip)]
    pub(crate) references: Vec<String>,
    /// Set by the planner: the fault-free unit that gets all events at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub(crate) burst: Option<String>,
    /// Set by the planner for a fault-free unit that gets one event at a time.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub(crate) is_serial: bool,
    /// Set by a negative control: the event that is not published.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    pub(crate) withheld: Option<u32>,
    /// Set by the planner: the requests that a fault-free unit leaves out.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    #[schemars(skip)]
    pub(crate) unsent: BTreeSet<u32>,
    /// Set by `try` and `chaos` for the unit from which they learn the service's topics and group.
    #[serde(skip)]
    pub(crate) is_discovery: bool,
    #[serde(skip)]
    pub(crate) generated: GeneratedValues,
    #[serde(skip)]
    pub(crate) learned: LearnedFacts,
}

/// The values that the runner generates when a unit starts. They differ between runs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct GeneratedValues {
    pub(crate) ids: Option<IdScope>,
    pub(crate) unique_names: UniqueNames,
    /// Set when the unit has its servers, if a message has `{now}`.
    pub(crate) now: Option<MessageTime>,
}

/// What other runs have shown before a comparison.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct LearnedFacts {
    /// From the burst.
    pub(crate) batching: Batching,
    /// From the burst. `ignore` and `allow_extra` have their answers.
    pub(crate) conflicts: BTreeSet<Question>,
    /// From the witness runs.
    pub(crate) testimony: Testimony,
}

/// The events that a comparison found lost or duplicated.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct EventAttribution {
    pub(crate) lost: BTreeSet<String>,
    pub(crate) duplicated: BTreeSet<String>,
    /// Whether these events explain every difference.
    pub(crate) is_complete: bool,
    /// Events whose amount equals the error in a sum. They may be either lost or duplicated.
    off_by_amount: BTreeSet<String>,
    /// The missing row may only have another value, which a duplicate causes too.
    may_be_changed: bool,
    /// The comparison has assumed their answers, so the cell must not pass.
    pub(crate) assumed_questions: BTreeSet<Question>,
    /// The comparison is undecided, and has no difference apart from these.
    pub(crate) attempt_questions: BTreeSet<Question>,
}

/// The versions of a judged table, and its differences.
type WrongTable = ([Table; 3], Vec<Difference>);

/// The result of comparing all tables, before any question is asked.
struct StateComparison {
    examination: Examination,
    attribution: EventAttribution,
    wrong_tables: Vec<WrongTable>,
}

impl StateComparison {
    fn undecided(examination: Examination) -> Self {
        Self { examination, attribution: EventAttribution::default(), wrong_tables: Vec::new() }
    }
}

impl Rule for StateSpec {
    fn apply(&self, _history: &History, _scope: &Scope) -> Examination {
        self.tally().finish_undecided("the fault-free runs are missing")
    }
}

/// The service's final tables and topics.
pub(crate) fn recorded_tables(history: &History) -> impl Iterator<Item = &Table> {
    history.events().filter_map(|event| match event {
        Event::Table(table) => Some(table),
        _ => None,
    })
}

/// Whether any recorded value contains a time.
pub(crate) fn has_times(history: &History) -> bool {
    let Some(period) = RunPeriod::of(history) else { return false };
    let mut values = recorded_tables(history).flat_map(rows).flat_map(|row| row.values.values());
    values.any(|value| TimedValue::parse(value, period).has_time())
}

/// Whether an output has two identical messages for each of its events.
pub(crate) fn has_copied_output(history: &History) -> bool {
    recorded_tables(history).any(|table| diff::always_has_copies([table, table]))
}

/// Why the recorded state is not final.
fn unfinished_reason(history: &History, names: SettingNames) -> Option<String> {
    let timeout = history.events().find_map(|event| match event {
        Event::Waited { met: false, last_seen, .. } => Some(last_seen.clone()),
        Event::Settle { step: SettleStep::Expected, done: false, detail } => Some(format!(
            "{detail}; raise {} if the service is only slow, or add tables or columns that never \
             stop changing to {}",
            names.deadline, names.ignore
        )),
        _ => None,
    });
    if let Some(detail) = timeout {
        return Some(format!("the service did not finish its work: {detail}"));
    }
    (!final_reads_done(history)).then(|| String::from("the final reads did not complete"))
}

impl StateSpec {
    fn tally(&self) -> Tally {
        Tally::new(
            self.name(),
            String::from("the final state of a fault-free run"),
            EvidenceSource::Ledger,
        )
    }

    /// `--settle`, or its default.
    pub(crate) fn settle_time(&self) -> Duration {
        self.settle_s.map_or(DEFAULT_SETTLE, |seconds| Duration::from_secs(seconds.into()))
    }

    /// The ids of the serial runs, and then that of the burst.
    pub(crate) fn fault_free_ids(&self) -> impl Iterator<Item = &String> {
        self.references.iter().chain(&self.small_references).chain(&self.burst)
    }

    /// The same comparison, without what one scenario allows.
    pub(crate) fn without_allowances(&self) -> Self {
        Self {
            bad_message_before: None,
            bad_messages: None,
            may_stop: None,
            allow_stored_failures: false,
            has_other_offsets: false,
            witness: false,
            schedule: None,
            overlaps: Vec::new(),
            ..self.clone()
        }
    }

    pub(crate) fn ignores(&self, table: &Table) -> bool {
        self.ignore.iter().any(|name| table.is_selected_by(name))
    }

    /// Whether a difference in this table fails the check.
    pub(crate) fn judges(&self, table: &Table) -> bool {
        let is_named = self.tables.iter().any(|name| table.resolve_selector(name).is_some());
        let is_default =
            self.tables.is_empty() && matches!(table.purpose, None | Some(Purpose::Marker));
        !self.ignores(table) && (is_default || is_named || table.kind != TableKind::Database)
    }

    /// Names each table that is left out for its purpose, and not by the user's choice.
    fn unjudged_keys(&self, histories: &[&History]) -> Vec<Caveat> {
        let mut seen = BTreeSet::new();
        let tables = histories.iter().copied().flat_map(recorded_tables);
        let written = tables.filter(|table| table.writes > 0 && seen.insert(table.label()));
        let unjudged = written
            .filter(|table| self.tables.is_empty() && !self.ignores(table) && !self.judges(table));
        let to_caveat = |table: &Table| {
            Some(Caveat::UnjudgedKeys { table: table.label(), purpose: table.purpose? })
        };
        unjudged.filter_map(to_caveat).collect()
    }

    /// Compares a unit with two fault-free ones. `is_ordered` is whether its broker promises to
    /// deliver in publish order.
    pub(crate) fn compare(
        &self,
        history: &History,
        references: [&History; 2],
        is_ordered: bool,
        names: SettingNames,
    ) -> (Examination, EventAttribution) {
        let (mut examination, attribution) =
            self.compare_or_ask(history, references, is_ordered, names);
        if examination.finding.result == FindingResult::Indeterminate {
            return (examination, attribution);
        }
        match self.caveats(history, references, is_ordered, names) {
            Ok(mut caveats) => {
                caveats.extend(self.unjudged_keys(&[references[0], history]));
                caveats.into_iter().for_each(|caveat| examination.add_caveat(caveat));
                (examination, attribution)
            }
            Err(reason) => (self.tally().finish_undecided(reason), EventAttribution::default()),
        }
    }

    /// Why one of the states is not final. The first run may end at its bad message.
    fn unfinished_run(&self, histories: [&History; 3], names: SettingNames) -> Option<String> {
        let excused = usize::from(self.rests_at_bad_message(histories[0]));
        histories.into_iter().skip(excused).find_map(|run| unfinished_reason(run, names))
    }

    fn compare_tables(
        &self,
        histories: [&History; 3],
        is_ordered: bool,
        names: SettingNames,
    ) -> StateComparison {
        let mut tally = self.tally();
        let [history, references @ ..] = histories;
        let unfinished = self.unfinished_run(histories, names);
        let unusable = unfinished.or_else(|| self.unusable_probe(histories, names));
        let unusable =
            unusable.or_else(|| self.learned.testimony.lack.as_ref().map(ToString::to_string));
        if let Some(reason) = unusable.or_else(|| self.unusable_reason(references[0], names)) {
            return StateComparison::undecided(tally.finish_undecided(reason));
        }
        let redriven = self.redriven(history);
        let is_ordered = order::is_same_order(histories, is_ordered);
        let mut notes = Vec::new();
        let mut ignored = Vec::new();
        let mut timed = Vec::new();
        let mut differences = Vec::new();
        let mut wrong_tables = Vec::new();
        for versions in self.written_tables(histories) {
            let [table, reference, _] = &versions;
            if self.ignores(reference) {
                ignored.push(reference.label());
                continue;
            }
            let comparison = self.witnessed_comparison(&versions, histories);
            if !self.judges(reference) {
                let warnings = comparison.differences.unwrap_or_default().into_iter().take(3);
                notes.extend(warnings.map(|difference| format!("; warning: {}", difference.text)));
                continue;
            }
            ignored.extend(comparison.ignored);
            ignored.extend(self.learned.batching.left_out_of(reference));
            timed.extend(comparison.timed);
            rows(reference).iter().for_each(|_| tally.count_item());
            match &comparison.differences {
                Err(reason) if seeded::has_seed(versions.each_ref()) => {
                    tally.mark_check_undecided(reason)
                }
                Err(reason) => {
                    tally.mark_check_undecided(format!("{reason}; add it to {}", names.ignore))
                }
                Ok(diffs) if !is_ordered && self.may_be_reordering(table, reference, diffs) => {
                    let reason = "the state depends on the delivery order, which is not guaranteed";
                    tally.mark_check_undecided(format!("{reason}: {}", diffs[0].text));
                }
                Ok(diffs) => differences.extend_from_slice(diffs),
            }
            let found = comparison.differences.ok().filter(|diffs| !diffs.is_empty());
            wrong_tables.extend(found.map(|diffs| (versions, diffs)));
        }
        notes.extend(self.excuse_stored_failures(&mut differences, histories));
        let diverted = &self.diverted(history, references[0]) - &redriven;
        notes.extend(dlq_warnings(&diverted, &redriven, &differences));
        let summary = format_count(differences.len() as u64, "difference");
        match self.lease_advice(history, references, &differences, names) {
            Ok(advice) => notes.extend(advice),
            Err(reason) => return StateComparison::undecided(tally.finish_undecided(reason)),
        }
        let attribution = tally_differences(&mut tally, differences, &diverted);
        let mut examination = tally.finish(summary);
        notes.extend(list_note("compared as times", &timed));
        notes.extend(list_note("ignored", &ignored));
        examination.finding.observed.extend(notes);
        StateComparison { examination, attribution, wrong_tables }
    }
}

fn dlq_warnings(
    diverted: &BTreeSet<String>,
    redriven: &BTreeSet<String>,
    differences: &[Difference],
) -> Vec<String> {
    let mut notes = Vec::new();
    if !diverted.is_empty() && differences.is_empty() {
        notes.push(format!("; warning: also in the DLQ: {}", format_ids(diverted)));
    }
    if !redriven.is_empty() {
        let events = format_ids(redriven);
        notes.push(format!("; warning: {events} went to the DLQ, and needed a redrive"));
    }
    notes
}

fn list_note(label: &str, names: &[String]) -> Option<String> {
    (!names.is_empty()).then(|| format!("; {label}: {}", names.join(", ")))
}

/// An event that a fault `diverted` to the DLQ is not lost. Without a redrive, its effect cannot be
/// checked.
fn tally_differences(
    tally: &mut Tally,
    differences: Vec<Difference>,
    diverted: &BTreeSet<String>,
) -> EventAttribution {
    let mut total = EventAttribution { is_complete: true, ..EventAttribution::default() };
    for Difference { text, events, .. } in differences {
        let is_explained = !diverted.is_empty()
            && events.duplicated.is_empty()
            && events.lost.union(&events.off_by_amount).all(|event| diverted.contains(event));
        if is_explained {
            let dead_letters = format_ids(diverted);
            tally.mark_check_undecided(format!(
                "{text}, but the DLQ holds {dead_letters} for a redrive"
            ));
            continue;
        }
        total.is_complete &= !(events.lost.is_empty() && events.duplicated.is_empty());
        tally.fail_check(text);
        let affected = events.lost.iter().chain(&events.duplicated).chain(&events.off_by_amount);
        affected.for_each(|event| tally.fail_event(event));
        if !events.may_be_changed {
            total.lost.extend(events.lost);
        }
        total.duplicated.extend(events.duplicated);
    }
    total
}
