//! Judges an overlap. Its state is compared after each pair, because later events can hide a lost
//! update. At the first pair that differs, other witness runs of that pair are tried.

use std::collections::BTreeSet;
use std::fmt;

use super::noise::{Columns, Comparer, Differences, State, shown_digests};
use super::{
    Lack, Schedule, Witnesses, checkpoints, conflicts, has_followed_schedule, state_after,
};
use crate::checks::service::batching::Dependence;
use crate::checks::service::changes::RowChange;
use crate::checks::service::dead_letters::dlq_events;
use crate::checks::service::incomparable::Incomparable;
use crate::checks::service::questions::{Question, describe};
use crate::checks::service::{StateSpec, recorded_tables, rows};
use crate::checks::{Finding, format_count, format_ids};
use crate::evidence::History;
use crate::evidence::event::checkpoint::Checkpoint;
use crate::evidence::event::table::{Table, TableKind};
use crate::evidence::source::HistorySource;
use crate::names::event_id::event_id;
use crate::names::setting_names::SettingNames;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Verdict {
    Explained(Explanation),
    Race(Box<Race>),
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Explanation {
    /// The number of pairs that ran at the same time.
    pub(crate) pairs: usize,
    /// The first pair whose state no order of whole events gives.
    pub(crate) interleaved: BTreeSet<String>,
    /// The columns in which that or a later pair differs from such an order.
    pub(crate) columns: Columns,
}

/// A step whose state no witness run has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Race {
    pub(crate) step: Checkpoint,
    pub(crate) orders: Vec<SerialOrder>,
}

/// How the state of a race differs from that of one order of its events.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SerialOrder {
    pub(crate) first_event: u32,
    /// Each with the label of its table.
    pub(crate) changes: Vec<(String, RowChange)>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Undecided {
    #[error(transparent)]
    Lacks(#[from] Lack),
    #[error("the service did not finish a step of the overlap")]
    Unfinished,
    #[error("no first event of a pair got as far as this hold point")]
    NeverHeld,
    #[error("no second event of a pair sent a statement while the first was held")]
    NeverOverlapped,
    #[error("a witness run could not keep the transactions of a pair apart")]
    SplitWitness,
    #[error(
        "the same events, one at a time and in the same order, leave different rows in {0}; if the \
         service chooses them at random, check them with `expect`, and add the table to `ignore`"
    )]
    Random(String),
    #[error(transparent)]
    Incomparable(Incomparable),
    #[error("{}", describe(.0, SettingNames::KEYS))]
    Asks(BTreeSet<Question>),
}

impl Undecided {
    pub(crate) fn lacks_witness(&self) -> bool {
        matches!(self, Self::Lacks(_) | Self::Incomparable(Incomparable::Witness(_)))
    }
}

impl Race {
    pub(crate) fn events(&self) -> BTreeSet<String> {
        self.step.events.iter().copied().map(event_id).collect()
    }

    pub(crate) fn tables(&self) -> BTreeSet<&String> {
        self.orders.iter().flat_map(|order| &order.changes).map(|(label, _)| label).collect()
    }
}

impl fmt::Display for Race {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let events = Vec::from_iter(self.events()).join(" and ");
        let tables = format_ids(self.tables());
        if self.step.is_overlapped() {
            write!(f, "{events} overlapped, and left a state of {tables} that neither order gives")
        } else {
            write!(f, "{events} left another state of {tables} with two instances than with one")
        }
    }
}

impl StateSpec {
    pub(crate) fn is_overlap(&self) -> bool {
        self.schedule.as_ref().is_some_and(|schedule| schedule.hold.is_some())
    }

    /// The `state` finding of an overlap.
    pub(crate) fn examine_overlap(&self, verdict: &Result<Verdict, Undecided>) -> Finding {
        let mut tally = self.tally();
        let mut finding = match verdict {
            Err(reason) => tally.finish_undecided(reason),
            Ok(Verdict::Explained(explanation)) => {
                (0..explanation.pairs).for_each(|_| tally.count_item());
                tally.finish(format_count(explanation.pairs as u64, "overlapped pair"))
            }
            Ok(Verdict::Race(race)) => {
                tally.count_item();
                race.events().iter().for_each(|event| tally.fail_event(event));
                tally.fail_check(race);
                tally.finish("a race")
            }
        };
        finding.expected = String::from("the state of a serial run after each pair");
        finding
    }

    /// Asks about a record of conflicts only if the later pairs pass with the answers.
    pub(crate) fn judge_overlap(
        &self,
        history: &History,
        source: HistorySource<'_>,
    ) -> Result<Verdict, Undecided> {
        let questions = match self.search_witnesses(history, source) {
            Err(Undecided::Asks(questions)) => questions,
            verdict => return verdict,
        };
        match self.with_answers(&questions).judge_overlap(history, source) {
            Ok(Verdict::Explained(_)) => Err(Undecided::Asks(questions)),
            Err(Undecided::Asks(further)) => Err(Undecided::Asks(&questions | &further)),
            verdict => verdict,
        }
    }

    fn search_witnesses(
        &self,
        history: &History,
        source: HistorySource<'_>,
    ) -> Result<Verdict, Undecided> {
        let steps = checkpoints(history);
        let first_step = steps.first().filter(|_| has_followed_schedule(history));
        let references = &first_step.ok_or(Undecided::Unfinished)?.references;
        let witnesses = Witnesses { references, source };
        let [first, second] = witnesses.load_references().ok_or(Lack::UnfinishedRun)?;
        let spec = self.for_single_events(&first);
        let comparer = Comparer::new(&spec, history, [&first, &second]);
        let mut search = Search { history, steps, witnesses, comparer };
        search.learn_noise()?;
        match search.run()? {
            Verdict::Explained(_) if search.steps.iter().all(|step| step.hold.is_none()) => {
                Err(Undecided::NeverHeld)
            }
            Verdict::Explained(Explanation { pairs: 0, .. }) => Err(Undecided::NeverOverlapped),
            verdict => Ok(verdict),
        }
    }

    /// Compares the columns of shared rows, even if a burst has changed them by its order.
    fn for_single_events(&self, reference: &History) -> Self {
        let has_shared_rows = |label: &String| {
            let tables = recorded_tables(reference).filter(|table| table.label() == *label);
            tables.flat_map(rows).any(|row| row.owners.len() > 1)
        };
        let mut spec = self.without_allowances();
        spec.learned.batching.dependences.retain(|(label, dependence)| {
            !(matches!(dependence, Dependence::Columns(_)) && has_shared_rows(label))
        });
        spec
    }
}

/// A step that no witness run explains, with the schedules that have its events in each order.
struct DeadEnd {
    step: usize,
    orders: Vec<Schedule>,
}

enum Path {
    Complete(Explanation),
    Ends(DeadEnd),
}

struct Search<'a> {
    history: &'a History,
    steps: Vec<&'a Checkpoint>,
    witnesses: Witnesses<'a>,
    comparer: Comparer<'a>,
}

/// The stored rows that name only this event.
fn rows_of_event(history: &History, step: usize, event: u32) -> Vec<Table> {
    let events = BTreeSet::from([event_id(event)]);
    let mut tables = Vec::from_iter(state_after(history, step).into_iter().cloned());
    tables.retain(|table| table.kind == TableKind::Database);
    for table in &mut tables {
        table.seed = None;
        table.totals.clear();
        table.rows.get_or_insert_default().retain(|row| row.events == events);
    }
    tables
}

impl Search<'_> {
    fn schedule(&self, order_of: fn(&Checkpoint) -> Vec<u32>) -> Schedule {
        let in_second = self.steps.iter().flat_map(|step| &step.in_second_partition);
        Schedule {
            steps: self.steps.iter().copied().map(order_of).collect(),
            second_partition: in_second.copied().collect(),
            ..Schedule::default()
        }
    }

    fn start_order(&self) -> Schedule {
        self.schedule(|step| step.events.clone())
    }

    fn learn_noise(&mut self) -> Result<(), Lack> {
        if self.comparer.learn_from_references() {
            return Ok(());
        }
        let schedule = self.start_order();
        let runs = self.witnesses.load_all(&[schedule.repetition(BTreeSet::new()), schedule])?;
        let last = self.steps.len() - 1;
        self.comparer.learn_noise(&state_after(&runs[1], last), &state_after(&runs[0], last));
        Ok(())
    }

    fn run(&mut self) -> Result<Verdict, Undecided> {
        loop {
            // All hold points share this witness, and it is enough if the later event waits.
            let in_start_order = self.witnesses.load(&self.start_order())?;
            if self.first_mismatch(&in_start_order).is_none() {
                return Ok(Verdict::Explained(self.explanation_up_to(self.steps.len())));
            }
            let mut dead_end = match self.follow(self.schedule(Checkpoint::commit_order))? {
                Path::Complete(explanation) => return Ok(Verdict::Explained(explanation)),
                Path::Ends(dead_end) => dead_end,
            };
            // Generated ids and times can keep the order in which an earlier pair started.
            if !self.comparer.noise().is_empty() {
                match self.follow(self.start_order())? {
                    Path::Complete(explanation) => return Ok(Verdict::Explained(explanation)),
                    Path::Ends(later) if later.step > dead_end.step => dead_end = later,
                    Path::Ends(_) => {}
                }
            }
            if let Some(race) = self.confirm(&dead_end)? {
                return Ok(Verdict::Race(Box::new(race)));
            }
        }
    }

    /// Changes one step of the schedule after another, until its run has every state.
    fn follow(&self, mut schedule: Schedule) -> Result<Path, Undecided> {
        let mut explanation = self.explanation_up_to(self.steps.len());
        while let Some(step) = self.first_mismatch(&*self.witnesses.load(&schedule)?) {
            let orders = orders_of(&schedule, step);
            let mut candidates = orders.clone();
            candidates.extend(self.without_dead_letters(&schedule, step));
            candidates.extend(self.in_turns(&schedule, step));
            let runs = self.witnesses.load_all(&candidates)?;
            let explains = |run: &History| self.first_mismatch(run).is_none_or(|next| next > step);
            let found = runs.iter().position(|run| explains(run)).map(|index| &candidates[index]);
            if let Some(serial) = found.filter(|candidate| candidate.turns == schedule.turns) {
                schedule = serial.clone();
                continue;
            }
            let by_order = self.differences_from(&orders, step)?;
            // Write skew across two columns is such a mix too.
            let is_explained = found.is_some()
                || is_mix_of_orders(&by_order) && self.has_avoided_lock(&schedule, step)?;
            if !is_explained {
                return Ok(Path::Ends(DeadEnd { step, orders }));
            }
            by_order.iter().for_each(|differences| explanation.columns.add(differences));
            if explanation.interleaved.is_empty() {
                explanation.interleaved.extend(schedule.steps[step].iter().copied().map(event_id));
            }
            let Some(in_turns) = found else {
                // No run has this state, so the later pairs cannot be compared.
                explanation.pairs = self.explanation_up_to(step + 1).pairs;
                break;
            };
            // Such a run may have repeated the race.
            let witness = self.witnesses.load(in_turns)?;
            if checkpoints(&witness).get(step).is_some_and(|pair| pair.has_split_transaction) {
                return Err(Undecided::SplitWitness);
            }
            schedule = in_turns.clone();
        }
        Ok(Path::Complete(explanation))
    }

    /// Whether the second event went round a lock of the held one. In a race it cannot notice an
    /// open transaction, so its rows are those that it writes alone, or before the other event.
    fn has_avoided_lock(&self, schedule: &Schedule, step: usize) -> Result<bool, Lack> {
        let checkpoint = self.steps[step];
        // Rows without an event's id cannot show it.
        if checkpoint.skips_locked_rows() {
            return Ok(true);
        }
        let (Some(hold), &[held, rival]) = (checkpoint.hold, checkpoint.events.as_slice()) else {
            return Ok(false);
        };
        if !hold.is_overtaken || checkpoint.is_interleaved() {
            return Ok(false);
        }
        let actual = rows_of_event(self.history, step, rival);
        let differences_after = |events: Vec<u32>| -> Result<Differences, Lack> {
            let mut changed = schedule.clone();
            changed.steps[step] = events;
            let witness = self.witnesses.load(&changed)?;
            let expected = rows_of_event(&witness, step, rival);
            let compared =
                self.comparer.compare(&Vec::from_iter(&actual), &Vec::from_iter(&expected));
            Ok(compared.unwrap_or_default())
        };
        let from_going_first = differences_after(vec![rival, held])?;
        if from_going_first.is_empty() {
            return Ok(false);
        }
        Ok(have_common_column(&from_going_first, &differences_after(vec![rival])?))
    }

    fn explanation_up_to(&self, steps: usize) -> Explanation {
        let pairs = self.steps.iter().take(steps).filter(|step| step.is_overlapped()).count();
        Explanation { pairs, ..Explanation::default() }
    }

    fn first_mismatch(&self, witness: &History) -> Option<usize> {
        let states = |step| [self.history, witness].map(|history| state_after(history, step));
        let is_equal = |step| {
            let [actual, expected] = states(step);
            self.comparer.are_equal(&actual, &expected)
        };
        let has_same_writes = |step| {
            let count = |state: State<'_>| state.iter().map(|table| table.writes).sum::<u64>();
            let [actual, expected] = states(step).map(count);
            actual == expected
        };
        // Background work can be late in either run. It has then caught up after the next step.
        let is_late =
            |step| !has_same_writes(step) && has_same_writes(step + 1) && is_equal(step + 1);
        (0..self.steps.len()).find(|step| !is_equal(*step) && !is_late(*step))
    }

    /// An event that loses a conflict may end in the DLQ, if it leaves nothing else.
    fn without_dead_letters(&self, schedule: &Schedule, step: usize) -> Option<Schedule> {
        let dead_letters = dlq_events(self.steps[step].tables.iter());
        let mut changed = schedule.clone();
        changed.steps[step].retain(|event| !dead_letters.contains(&event_id(*event)));
        (changed != *schedule && !changed.steps[step].is_empty()).then_some(changed)
    }

    /// The same transactions, one at a time.
    fn in_turns(&self, schedule: &Schedule, step: usize) -> Option<Schedule> {
        let checkpoint = self.steps[step];
        let mut changed = schedule.clone();
        changed.turns.push(checkpoint.commits.clone());
        checkpoint.is_interleaved().then_some(changed)
    }

    fn differences_from(
        &self,
        orders: &[Schedule],
        step: usize,
    ) -> Result<Vec<Differences>, Undecided> {
        let actual = state_after(self.history, step);
        let runs = self.witnesses.load_all(orders)?;
        let by_order =
            runs.iter().map(|run| self.comparer.compare(&actual, &state_after(run, step)));
        by_order.collect::<Result<_, _>>().map_err(Undecided::Incomparable)
    }

    /// Repeats a witness run, which also discloses the values of the finding. `None` if that shows
    /// further noise, so that the search must start again.
    fn confirm(&mut self, dead_end: &DeadEnd) -> Result<Option<Race>, Undecided> {
        let DeadEnd { step, orders } = dead_end;
        let concealed = self.differences_from(orders, *step)?;
        let digests = concealed.iter().flat_map(shown_digests).collect();
        let witness = self.witnesses.load(&orders[0])?;
        let state = state_after(&witness, *step);
        let check_ins = self.comparer.check_ins(&state_after(self.history, *step), &state);
        if !check_ins.is_empty() {
            return Err(Undecided::Asks(check_ins));
        }
        let repetition =
            self.comparer.repeat(self.witnesses, &orders[0], *step, &state, digests)?;
        let Some(repetition) = repetition else { return Ok(None) };
        let repeated = state_after(&repetition, *step);
        let varying = self.comparer.compare(&repeated, &state).map_err(Undecided::Incomparable)?;
        if !varying.is_empty() {
            return Err(Undecided::Random(Vec::from_iter(varying.into_keys()).join(", ")));
        }
        for serial in self.witnesses.load_all(orders)? {
            if let Some(questions) = conflicts::questions(&self.comparer, &serial, *step) {
                return Err(Undecided::Asks(questions));
            }
        }
        let mut race = Race { step: self.steps[*step].clone(), orders: Vec::new() };
        for (schedule, differences) in orders.iter().zip(self.differences_from(orders, *step)?) {
            let mut changes = Vec::new();
            for (label, of_table) in differences {
                changes.extend(of_table.into_iter().map(|one| (label.clone(), one.change)));
            }
            let first_event = schedule.steps[*step].first().copied().unwrap_or_default();
            race.orders.push(SerialOrder { first_event, changes });
        }
        race.orders.sort_by_key(|order| order.first_event);
        Ok(Some(race))
    }
}

/// The schedule, and then the same with this pair in the other order.
fn orders_of(schedule: &Schedule, step: usize) -> Vec<Schedule> {
    let mut orders = vec![schedule.clone(), schedule.clone()];
    orders[1].steps[step].reverse();
    orders.dedup();
    orders
}

/// Whether each column has the values of one of the two orders, as with `SKIP LOCKED`.
fn is_mix_of_orders(by_order: &[Differences]) -> bool {
    matches!(by_order, [one, other] if !have_common_column(one, other))
}

fn have_common_column(one: &Differences, other: &Differences) -> bool {
    let is_apart = |differences: &Differences, others: &Differences| {
        let mut columns = Columns::default();
        columns.add(others);
        differences.iter().all(|(label, of_table)| {
            of_table.iter().all(|difference| !columns.covers(label, difference))
        })
    };
    !is_apart(one, other) || !is_apart(other, one)
}
