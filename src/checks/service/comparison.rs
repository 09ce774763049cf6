//! The one comparison of a run with its fault-free runs. It learns the baseline of each table,
//! finds its differences, and applies the rules to them.
//!
//! The verdict and the reports compare a finished run. Waiting and redaction compare single tables
//! of a run that has no history yet, so the rules that need one do not apply there.

use std::borrow::Cow;

use super::bad_message::BadMessage;
use super::baseline::{Baseline, IgnoreReason, Periods};
use super::chance::is_off_by_amount;
use super::diff::Difference;
use super::incomparable::Incomparable;
use super::rules::{self, FinishedRun, RuledDifference, Ruling, RunFacts};
use super::times::RunPeriod;
use super::{Histories, StateSpec, order};
use crate::evidence::History;
use crate::evidence::event::table::Table;
use crate::names::setting_names::SettingNames;

/// The comparison of one table.
pub(super) struct Comparison<'a> {
    /// The table in the run, and then in its two references.
    pub(super) versions: Cow<'a, [Table; 3]>,
    pub(super) baseline: Baseline,
    pub(super) differences: Vec<RuledDifference>,
    /// Set if the fault-free runs do not agree on a state.
    pub(super) obstacle: Option<Incomparable>,
}

/// The comparison of every table that a finished run or its references wrote to.
pub(super) struct RunComparison<'a> {
    pub(super) run: FinishedRun<'a>,
    /// Without the ignored ones.
    pub(super) tables: Vec<Comparison<'static>>,
    pub(super) ignored_tables: Vec<String>,
}

impl<'a> Comparison<'a> {
    /// No rule has been applied to its differences yet.
    fn new(
        spec: &StateSpec,
        versions: Cow<'a, [Table; 3]>,
        periods: Periods,
        workload: &History,
    ) -> Self {
        let mut baseline = Baseline::learn(spec, &versions, periods);
        let mut found = baseline.differences(&versions, periods, workload);
        let random_columns = spec.learned.random_columns.of(&versions[1]);
        if !random_columns.is_empty() && !found.iter().flatten().any(is_off_by_amount) {
            baseline.leave_out(&random_columns);
            found = baseline.differences(&versions, periods, workload);
        }
        let (differences, obstacle) = match found {
            Ok(differences) => (differences, None),
            Err(reason) => (Vec::new(), Some(reason)),
        };
        let differences = differences.into_iter().map(RuledDifference::open).collect();
        Self { versions, baseline, differences, obstacle }
    }

    /// The table in the first reference.
    pub(super) fn expected(&self) -> &Table {
        &self.versions[1]
    }

    /// The differences that keep the table from passing.
    pub(super) fn unexplained(&self) -> impl Iterator<Item = &RuledDifference> {
        self.differences.iter().filter(|one| !one.ruling.allows_pass())
    }

    /// The unexplained differences, or why they show nothing.
    pub(super) fn into_result(self) -> Result<Vec<Difference>, Incomparable> {
        let mut failures = Vec::new();
        for RuledDifference { difference, ruling, .. } in self.differences {
            match ruling {
                Ruling::Undecided(reason) => return Err(reason),
                Ruling::Fails | Ruling::Asks(_) => failures.push(difference),
                Ruling::Excused | Ruling::Risk => {}
            }
        }
        self.obstacle.map_or(Ok(failures), Err)
    }

    /// The columns that were left out, and the table if that was left out whole.
    pub(super) fn ignored(&self, spec: &StateSpec) -> Vec<(String, IgnoreReason)> {
        let mut ignored = self.baseline.ignored_columns(spec, &self.versions);
        ignored.retain(|(name, _)| !spec.learned.testimony.has_compared(self.expected(), name));
        let batched = spec.learned.batching.left_out_of(self.expected());
        ignored.extend(batched.into_iter().map(|name| (name, IgnoreReason::Batching)));
        ignored
    }

    /// The columns that were compared with a tolerance.
    pub(super) fn timed(&self) -> Vec<String> {
        self.baseline.timed_columns(self.expected())
    }
}

impl StateSpec {
    /// Compares one table without the history of its run. `workload` is any history with the same
    /// events.
    pub(super) fn compare_snapshot<'a>(
        &self,
        versions: &'a [Table; 3],
        periods: Periods,
        workload: &History,
    ) -> Comparison<'a> {
        let mut comparison = Comparison::new(self, Cow::Borrowed(versions), periods, workload);
        self.decide(RunFacts::default(), &mut [&mut comparison]);
        comparison
    }

    /// Compares one table by itself, as the search for a witness and some rules do. `histories`
    /// holds the run, and then its two references.
    pub(super) fn compare_table<'a>(
        &self,
        versions: &'a [Table; 3],
        histories: Histories<'_>,
    ) -> Comparison<'a> {
        let history = histories.run;
        let periods = histories.all().map(RunPeriod::of);
        let mut comparison = Comparison::new(self, Cow::Borrowed(versions), periods, history);
        let bad_message = BadMessage::of(self, histories);
        let facts = RunFacts { bad_message: bad_message.as_ref(), finished: None };
        self.decide(facts, &mut [&mut comparison]);
        comparison
    }

    /// `is_ordered` is whether the run's broker promises to deliver in publish order.
    pub(super) fn compare_run<'a>(
        &self,
        histories: Histories<'a>,
        is_ordered: bool,
        names: SettingNames,
    ) -> RunComparison<'a> {
        let history = histories.run;
        let periods = histories.all().map(RunPeriod::of);
        let mut tables = Vec::new();
        let mut ignored_tables = Vec::new();
        for versions in self.written_tables(histories) {
            let [_, expected, _] = &versions;
            if self.ignores(expected) {
                ignored_tables.push(expected.label());
                continue;
            }
            let mut comparison = Comparison::new(self, Cow::Owned(versions), periods, history);
            self.learned.testimony.replace_references(&mut comparison);
            tables.push(comparison);
        }
        let run = FinishedRun {
            histories,
            names,
            is_same_order: order::is_same_order(histories, is_ordered),
            dead_lettered: &self.diverted(history, histories.first) - &self.redriven(history),
            stored_failures: self.stored_failures(histories),
        };
        let bad_message = BadMessage::of(self, histories);
        let facts = RunFacts { bad_message: bad_message.as_ref(), finished: Some(&run) };
        // A rule may look at the open differences of other tables, where only judged ones count.
        let (mut judged, mut unjudged): (Vec<_>, Vec<_>) =
            tables.iter_mut().partition(|table| self.judges(table.expected()));
        self.decide(facts, &mut judged);
        self.decide(facts, &mut unjudged);
        RunComparison { run, tables, ignored_tables }
    }

    fn decide(&self, facts: RunFacts<'_>, tables: &mut [&mut Comparison<'_>]) {
        let mut cases = Vec::from_iter(
            tables.iter_mut().map(|table| (&*table.versions, table.differences.as_mut_slice())),
        );
        rules::apply(self, facts, &mut cases);
        for table in tables {
            if table.obstacle.is_none() && table.unexplained().next().is_none() {
                table.obstacle = self.unsteady_column(&table.versions);
            }
        }
    }
}
