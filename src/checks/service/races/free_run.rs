//! Judges the tables that depend on order, in a scenario in which the broker chooses that order.
//!
//! One witness run has the order of the commits. A correct service need not match it, for example
//! if its events have several transactions. The overlaps then decide, unless an event was lost or
//! repeated. A table without a ruling is compared with the references as usual.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use super::noise::{Columns, Comparer, Differences, shown_digests};
use super::overlap::{Race, Undecided, Verdict};
use super::sharing::{Sharing, keys_of};
use super::tallies::{redistributed, tally};
use super::{
    Lack, Schedule, Witnesses, checkpoints, commits, final_state, is_finished, publish_order,
};
use crate::checks::completion::limits::{SERIAL_EVENTS, WITNESS_EVENTS};
use crate::checks::service::batching::Dependence;
use crate::checks::service::changes::RowChange;
use crate::checks::service::comparison::Comparison;
use crate::checks::service::dead_letters::redriven_events;
use crate::checks::service::diff::Difference;
use crate::checks::service::incomparable::Incomparable;
use crate::checks::service::order::{breaks_key_order, is_reordering, spans_topics};
use crate::checks::service::questions::Question;
use crate::checks::service::rules::{Case, RuledDifference};
use crate::checks::service::{StateSpec, footprints, recorded_tables, rows, version_in};
use crate::evidence::History;
use crate::evidence::event::table::{Table, TableKind, events_in};
use crate::evidence::source::HistorySource;
use crate::names::event_id::event_id;

/// What witness runs show about one run. The default leaves everything to the references.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Testimony {
    /// By the label of a table.
    rulings: BTreeMap<String, Ruling>,
    /// The columns that vary in the same order too.
    noise: BTreeSet<String>,
    pub(crate) lack: Option<Lack>,
    /// Set if the run fails because an overlap does.
    pub(crate) race: Option<Box<Race>>,
    /// The questions of the overlaps, if this run can have had conflicts too.
    pub(crate) questions: BTreeSet<Question>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Ruling {
    /// A serial run has the same rows.
    Explained,
    /// None has, but the overlaps pass.
    Excused,
    /// None has, the transactions of several events alternated, and no overlap shows the same.
    Undecided(Vec<Difference>),
    Wrong(Vec<Difference>),
}

impl Testimony {
    pub(in crate::checks::service) fn has_ruled_on(&self, table: &Table) -> bool {
        self.rulings.contains_key(&table.label())
    }

    /// The labels of the tables with rows that only another order gives.
    pub(in crate::checks::service) fn reordered_tables(&self) -> Vec<&String> {
        let is_reordered = |ruling: &Ruling| matches!(ruling, Ruling::Explained | Ruling::Excused);
        self.rulings
            .iter()
            .filter(|(_, ruling)| is_reordered(ruling))
            .map(|(label, _)| label)
            .collect()
    }

    pub(in crate::checks::service) fn is_undecided_on(&self, table: &Table) -> bool {
        matches!(self.rulings.get(&table.label()), Some(Ruling::Undecided(_)))
    }

    /// Whether a column that varies between the references was compared with the witness.
    pub(in crate::checks::service) fn has_compared(&self, table: &Table, column: &String) -> bool {
        let ruling = self.rulings.get(&table.label());
        ruling.is_some_and(|ruling| *ruling != Ruling::Excused) && !self.noise.contains(column)
    }

    /// The references have another order, so they need not agree, and a table that the witness
    /// does not explain is shown as it differs from that witness.
    pub(in crate::checks::service) fn replace_references(&self, comparison: &mut Comparison<'_>) {
        let Some(ruling) = self.rulings.get(&comparison.expected().label()) else { return };
        comparison.obstacle = None;
        if let Ruling::Wrong(differences) | Ruling::Undecided(differences) = ruling {
            comparison.differences =
                differences.iter().cloned().map(RuledDifference::open).collect();
        }
    }
}

pub(in crate::checks::service) fn has_another_order(case: &Case<'_>) -> bool {
    // Only the references can compare times, and only if the rows are otherwise theirs.
    let has_only_times = case.table.differences.iter().all(|difference| difference.is_time);
    // A fault moves a time through an extra or missing write, which no other order explains.
    let has_moved_time = has_only_times && case.actual().writes != case.expected().writes;
    // The search for a witness compares tables too, and must not rely on its own result.
    let testimony = case.facts.finished.map(|_| &case.spec.learned.testimony);
    let ruling = testimony.and_then(|testimony| testimony.rulings.get(&case.actual().label()));
    matches!(ruling, Some(Ruling::Explained | Ruling::Excused)) && !has_moved_time
}

/// `is_ordered` is whether the broker promises to deliver in publish order.
pub(crate) fn may_be_reordered(history: &History, is_ordered: bool) -> bool {
    !is_ordered || !redriven_events(history).is_empty()
}

impl StateSpec {
    /// Compares whole rows instead of sums where a serial run has the rows of the burst. Another
    /// order can refuse other events, and the entries of a ledger then still have the same sum.
    pub(crate) fn unlearn_sums(
        &mut self,
        burst_id: &str,
        source: HistorySource<'_>,
    ) -> Result<(), Lack> {
        let dependences = self.learned.batching.dependences.iter();
        let summed = dependences.filter(|(_, one)| matches!(one, Dependence::Totals(_)));
        let mut labels = Vec::from_iter(summed.map(|(label, _)| label.clone()));
        let first_id = self.references.first().filter(|_| !labels.is_empty());
        let Some(Ok(first)) = first_id.and_then(|id| source.load_whole(id)) else { return Ok(()) };
        // A window can have the same rows by chance.
        labels.retain(|label| {
            let tables = recorded_tables(&first).filter(|table| table.label() == *label);
            tables.flat_map(rows).all(|row| row.events.len() == 1 && row.owners.len() <= 1)
        });
        if labels.is_empty() {
            return Ok(());
        }
        let Some(Ok(burst)) = source.load_whole(burst_id) else { return Ok(()) };
        let mut by_rows = self.without_allowances();
        by_rows.learned.batching.dependences.retain(|(label, _)| !labels.contains(label));
        let Testimony { rulings, lack, .. } = by_rows.hear_witnesses(&burst, false, source);
        labels.retain(|label| rulings.get(label) == Some(&Ruling::Explained));
        self.learned.batching.dependences.retain(|(label, _)| !labels.contains(label));
        lack.map_or(Ok(()), Err)
    }

    pub(crate) fn hear_witnesses(
        &self,
        history: &History,
        is_ordered: bool,
        source: HistorySource<'_>,
    ) -> Testimony {
        if !may_be_reordered(history, is_ordered)
            || !is_finished(history)
            || breaks_key_order(history)
        {
            return Testimony::default();
        }
        let witnesses = Witnesses { references: &self.references, source };
        let Some([first, second]) = witnesses.load_references() else {
            return Testimony::default();
        };
        let references = [first.as_ref(), second.as_ref()];
        // A redrive also reorders the events of one key, which always share their data.
        let shares_data = || {
            !redriven_events(history).is_empty()
                || !Sharing::of(self, references).is_empty()
                || !redistributed(references).is_empty()
        };
        if !references.into_iter().all(can_be_repeated) || !shares_data() {
            return Testimony::default();
        }
        let comparer = Comparer::new(self, history, references);
        let mut search = WitnessSearch { spec: self, history, references, witnesses, comparer };
        search.run().unwrap_or_else(|lack| Testimony { lack: Some(lack), ..Testimony::default() })
    }
}

/// Whether the workload is small and quick enough to run one event at a time.
fn can_be_repeated(reference: &History) -> bool {
    let events = reference.planned_events().count();
    is_finished(reference)
        && events <= WITNESS_EVENTS
        && footprints::of(reference).count() >= events.min(SERIAL_EVENTS)
}

/// What the overlaps of the same service have come to.
#[derive(Default)]
struct Overlaps {
    has_passed: bool,
    columns: Columns,
    questions: BTreeSet<Question>,
    race: Option<Box<Race>>,
}

/// Why a run may differ from its witness.
struct Signs {
    /// Rows are missing or extra, with nothing in exchange.
    has_odd_rows: bool,
    /// An event changed a table more or less often than any event does in a serial run.
    has_odd_commits: bool,
    /// Each event changed the same tables as some event does in a serial run.
    has_usual_paths: bool,
    is_interleaved: bool,
    /// Events ran at the same time, and stored rows differ.
    is_concurrent: bool,
}

struct WitnessSearch<'a> {
    spec: &'a StateSpec,
    history: &'a History,
    references: [&'a History; 2],
    witnesses: Witnesses<'a>,
    comparer: Comparer<'a>,
}

impl<'a> WitnessSearch<'a> {
    fn run(&mut self) -> Result<Testimony, Lack> {
        self.learn_noise()?;
        let schedule =
            Schedule::serial(&commits::order(self.history, &keys_of(self.references[0])));
        let witness = self.find_witness(&schedule)?;
        loop {
            let Some(columns) = self.order_dependent_columns(&witness) else {
                return Ok(Testimony::default());
            };
            let testimony = self.rule(&witness, columns)?;
            let digests = shown_digests(&wrong_tables(&testimony));
            if digests.is_empty() || testimony.race.is_some() || !self.comparer.disclosed.is_empty()
            {
                return Ok(testimony);
            }
            let state = final_state(&witness);
            let end = schedule.steps.len();
            let repetition =
                self.comparer.repeat(self.witnesses, &schedule, end, &state, digests)?;
            if repetition.is_some() && self.comparer.disclosed.is_empty() {
                return Ok(testimony);
            }
        }
    }

    fn learn_noise(&mut self) -> Result<(), Lack> {
        if !self.comparer.learn_from_references() {
            let first = final_state(self.references[0]);
            let order = publish_order(self.references[0]);
            let repetition = Schedule::serial(&order).repetition(BTreeSet::new());
            self.comparer.learn_noise(&first, &final_state(&*self.witnesses.load(&repetition)?));
        }
        Ok(())
    }

    /// A reference is enough if it has the same state or the same order.
    fn find_witness(&self, schedule: &Schedule) -> Result<Cow<'a, History>, Lack> {
        let state = final_state(self.history);
        let has_state = |run: &&History| self.comparer.are_equal(&state, &final_state(run));
        let has_order = |run: &&History| Schedule::serial(&publish_order(run)) == *schedule;
        let references = || self.references.into_iter();
        match references().find(has_state).or_else(|| references().find(has_order)) {
            Some(reference) => Ok(Cow::Borrowed(reference)),
            None => self.witnesses.load(schedule),
        }
    }

    /// The columns in which the serial runs differ. `None` if one of them seems to lose an event,
    /// because a witness repeats such a bug.
    fn order_dependent_columns(&self, witness: &History) -> Option<Columns> {
        let first = final_state(self.references[0]);
        let mut columns = Columns::default();
        for other in [self.references[1], witness] {
            let differences = self.comparer.compare(&final_state(other), &first).ok()?;
            if self.count_stored_events(other) != self.count_stored_events(self.references[0])
                || drops_events(other, self.references[0])
                || is_one_sided(&differences)
            {
                return None;
            }
            columns.add(&differences);
        }
        Some(columns)
    }

    fn count_stored_events(&self, history: &History) -> usize {
        events_in(recorded_tables(history).filter(|table| self.spec.judges(table))).len()
    }

    fn signs(&self, witness: &History, unexplained: &Differences) -> Signs {
        let history = self.history;
        let serial = [self.references[0], self.references[1], witness];
        let labels = Vec::from_iter(unexplained.keys());
        let unnamed = |label: &String| commits::compare_unnamed(history, &serial, label);
        let is_miscounted = |label: &&String| {
            commits::have_unusual_event(history, &serial, &[label]) || unnamed(label).is_gt()
        };
        let is_interleaved = commits::are_interleaved(history);
        let mut stored = recorded_tables(history).filter(|table| table.kind == TableKind::Database);
        Signs {
            has_odd_rows: is_one_sided(unexplained)
                || self.count_stored_events(history) < self.count_stored_events(witness),
            has_odd_commits: labels.iter().any(is_miscounted),
            has_usual_paths: !commits::have_unusual_event(history, &serial, &labels)
                && labels.iter().all(|label| unnamed(label).is_eq()),
            is_interleaved,
            is_concurrent: (is_interleaved || commits::have_several_writers(history))
                && stored.any(|table| unexplained.contains_key(&table.label())),
        }
    }

    fn rule(&self, witness: &History, mut columns: Columns) -> Result<Testimony, Lack> {
        let [state, expected] = [self.history, witness].map(final_state);
        let Ok(mut unexplained) = self.comparer.compare(&state, &expected) else {
            return Ok(Testimony::default());
        };
        let signs = self.signs(witness, &unexplained);
        let is_faulty = signs.has_odd_rows || signs.has_odd_commits;
        let needs_overlaps = !unexplained.is_empty() && (signs.is_concurrent || !is_faulty);
        let overlaps = if needs_overlaps { self.overlaps()? } else { Overlaps::default() };
        // A saga may also write the same values again after a redelivery.
        let may_be_saga =
            signs.is_interleaved && !signs.has_odd_rows && !overlaps.columns.is_empty();
        columns.merge(overlaps.columns);
        let took_turns = signs.is_concurrent && signs.is_interleaved && !columns.is_empty();

        let mut testimony = Testimony { noise: self.comparer.noise(), ..Testimony::default() };
        if signs.is_concurrent {
            testimony.questions = overlaps.questions;
        }
        let versions = self.comparer.versions(&state, &expected);
        for [table, serial, _] in versions.iter().filter(|one| !self.may_lose_rows(&one[0])) {
            let label = table.label();
            let differences = unexplained.remove(&label).unwrap_or_default();
            let is_covered = differences.iter().all(|one| columns.covers(&label, one));
            let may_be_order = is_covered
                && signs.has_usual_paths
                && (signs.is_concurrent
                    || is_reordering(table, serial, &Vec::from_iter(&differences)));
            let has_race = overlaps
                .race
                .as_ref()
                .is_some_and(|race| may_be_order || race.tables().contains(&label));
            let ruling = if differences.is_empty() {
                columns.has_table(&label).then_some(Ruling::Explained)
            } else if signs.is_concurrent && has_race {
                testimony.race.clone_from(&overlaps.race);
                Some(Ruling::Wrong(differences))
            } else if is_faulty && may_be_saga && is_covered {
                Some(Ruling::Undecided(differences))
            } else if is_faulty {
                columns.has_table(&label).then_some(Ruling::Wrong(differences))
            } else if may_be_order && overlaps.has_passed {
                Some(Ruling::Excused)
            } else if took_turns && self.differs(table) {
                Some(Ruling::Undecided(differences))
            } else {
                self.has_other_tally(table, serial).then_some(Ruling::Wrong(differences))
            };
            testimony.rulings.extend(ruling.map(|ruling| (label, ruling)));
        }
        // Neither this run nor its witness has written these, although another order does.
        for table in self.references.into_iter().flat_map(recorded_tables) {
            let label = table.label();
            let is_unwritten = versions.iter().all(|one| one[0].label() != label);
            if is_unwritten && columns.has_table(&label) && !self.may_lose_rows(table) {
                testimony.rulings.insert(label, Ruling::Explained);
            }
        }
        Ok(testimony)
    }

    fn against_references(&self, table: &Table) -> Result<Vec<Difference>, Incomparable> {
        let table = version_in(self.history, table);
        let versions = self.spec.readable_versions(&table, self.references);
        self.spec.compare_table(&versions, self.comparer.histories()).into_result()
    }

    /// Whether a value is more or less frequent than in every serial order that was run.
    fn has_other_tally(&self, table: &Table, witness: &Table) -> bool {
        let first = version_in(self.references[0], table);
        let counts = |table: &Table, column: &str| {
            let mut counts = Vec::from_iter(tally(table, column).into_values());
            counts.sort_unstable();
            counts
        };
        redistributed(self.references).iter().any(|(label, column)| {
            *label == table.label()
                && !self.spec.ignores_column(table, column)
                && counts(witness, column) == counts(&first, column)
                && tally(table, column) != tally(witness, column)
        })
    }

    fn differs(&self, table: &Table) -> bool {
        !self.against_references(table).is_ok_and(|differences| differences.is_empty())
    }

    /// Whether the order of the topics decides which rows exist. A join that loses its result if
    /// the wrong side is first looks like that, so only the user can accept it.
    fn may_lose_rows(&self, table: &Table) -> bool {
        spans_topics(self.history) && self.against_references(table).is_err()
    }

    fn overlaps(&self) -> Result<Overlaps, Lack> {
        let source = self.witnesses.source;
        let mut overlaps = Overlaps::default();
        let mut are_decided = true;
        let mut missing: Option<Vec<_>> = None;
        for id in &self.spec.overlaps {
            let Some(Ok(history)) = source.load_whole(id) else {
                // The overlap is still running, or is deferred.
                missing.get_or_insert_default();
                continue;
            };
            match self.spec.judge_overlap(&history, source) {
                Ok(Verdict::Race(race)) => {
                    return Ok(Overlaps { race: Some(race), ..Overlaps::default() });
                }
                Ok(Verdict::Explained(explanation)) => {
                    overlaps.has_passed = true;
                    overlaps.columns.merge(explanation.columns);
                }
                Err(Undecided::Lacks(Lack::Runs(runs))) => {
                    missing.get_or_insert_default().extend(runs);
                }
                Err(Undecided::NeverHeld | Undecided::NeverOverlapped) => {}
                Err(Undecided::Asks(questions)) => {
                    overlaps.questions.extend(questions);
                    are_decided = false;
                }
                Err(_) => are_decided = false,
            }
        }
        overlaps.has_passed &= are_decided;
        missing.map_or(Ok(overlaps), |runs| Err(Lack::Runs(runs)))
    }
}

fn wrong_tables(testimony: &Testimony) -> Differences {
    let wrong = testimony.rulings.iter().filter_map(|(label, ruling)| match ruling {
        Ruling::Wrong(differences) => Some((label.clone(), differences.clone())),
        Ruling::Explained | Ruling::Excused | Ruling::Undecided(_) => None,
    });
    wrong.collect()
}

/// Whether an event that writes in the reference writes nothing in another serial run, and none
/// writes in its place, as the next request for a seat would.
fn drops_events(serial: &History, reference: &History) -> bool {
    let footprints = footprints::of(serial).filter(|footprint| footprint.tables.is_empty());
    let mut idle = BTreeSet::from_iter(footprints.map(|footprint| footprint.event.clone()));
    let steps = checkpoints(serial).into_iter().filter(|step| step.wrote_nothing);
    idle.extend(steps.flat_map(|step| &step.events).copied().map(event_id));
    let (usually_idle, usually_writing): (Vec<_>, Vec<_>) =
        footprints::of(reference).partition(|usual| usual.tables.is_empty());
    let dropped = usually_writing.iter().filter(|usual| idle.contains(&usual.event));
    let in_their_place = usually_idle.iter().filter(|usual| !idle.contains(&usual.event));
    dropped.count() > in_their_place.count()
}

/// Whether one state is the other without some rows. Another order gives something in exchange.
fn is_one_sided(differences: &Differences) -> bool {
    let direction = |difference: &Difference| match difference.change {
        RowChange::Count { expected, actual, .. } => Some(actual < expected),
        RowChange::Value { .. } => None,
    };
    let directions = BTreeSet::from_iter(differences.values().flatten().map(direction));
    directions.len() == 1 && !directions.contains(&None)
}
