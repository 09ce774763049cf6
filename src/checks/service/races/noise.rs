//! Compares two states without the values that vary between two runs in the same order. The two
//! references cannot always show those, because they may differ in their order too.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use super::{Lack, Schedule, Witnesses, checkpoints, final_state, publish_order, state_after};
use crate::checks::finding::MAX_LISTED;
use crate::checks::service::Histories;
use crate::checks::service::changes::RowChange;
use crate::checks::service::diff::Difference;
use crate::checks::service::incomparable::Incomparable;
use crate::checks::service::mask::{ANY, ColumnMask};
use crate::checks::service::questions::Question;
use crate::checks::service::versions::version_among;
use crate::checks::service::{StateSpec, check_ins, disclosure, rows};
use crate::evidence::History;
use crate::evidence::event::table::{Table, is_within};

/// The tables of a run at one time.
pub(super) type State<'a> = Vec<&'a Table>;
/// By the label of a table. No list is empty.
pub(super) type Differences = BTreeMap<String, Vec<Difference>>;

/// Columns, each with the label of its table. An empty name stands for whole rows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Columns(BTreeSet<(String, String)>);

impl Columns {
    pub(super) fn add(&mut self, differences: &Differences) {
        for (label, differences) in differences {
            self.0.extend(differences.iter().map(|one| (label.clone(), column_of(one).to_owned())));
        }
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn has_table(&self, label: &str) -> bool {
        self.0.iter().any(|(table, _)| table == label)
    }

    pub(super) fn covers(&self, label: &str, difference: &Difference) -> bool {
        let mut of_table = self.0.iter().filter(|(table, _)| table == label);
        of_table.any(|(_, column)| column.is_empty() || column == column_of(difference))
    }

    pub(crate) fn tables(&self) -> BTreeSet<String> {
        self.0.iter().map(|(label, _)| label.clone()).collect()
    }

    /// As `table.column`.
    pub(crate) fn names(&self) -> BTreeSet<String> {
        let name = |(label, column): &(String, String)| match column.as_str() {
            "" => label.clone(),
            column => format!("{label}.{column}"),
        };
        self.0.iter().map(name).collect()
    }
}

fn column_of(difference: &Difference) -> &str {
    match &difference.change {
        RowChange::Value { column, .. } => column,
        RowChange::Count { .. } => "",
    }
}

/// The digests in the differences that a finding can list.
pub(super) fn shown_digests(differences: &Differences) -> BTreeSet<String> {
    let shown = differences.values().flat_map(|of_table| of_table.iter().take(MAX_LISTED));
    shown.flat_map(|difference| difference.change.shown_digests()).map(str::to_owned).collect()
}

pub(super) struct Comparer<'a> {
    pub(super) spec: &'a StateSpec,
    /// The run that is judged.
    history: &'a History,
    references: [&'a History; 2],
    /// The label, the column, and whether it must still be set.
    noise: BTreeSet<(String, String, bool)>,
    /// The values to put in the place of their digests.
    pub(super) disclosed: BTreeMap<String, String>,
}

impl<'a> Comparer<'a> {
    pub(super) fn new(
        spec: &'a StateSpec,
        history: &'a History,
        references: [&'a History; 2],
    ) -> Self {
        Self { spec, history, references, noise: BTreeSet::new(), disclosed: BTreeMap::new() }
    }

    /// Returns false if they cannot show the noise, because their order may explain a difference.
    pub(super) fn learn_from_references(&mut self) -> bool {
        let [first, second] = self.references.map(final_state);
        let [order, second_order] = self.references.map(publish_order);
        let are_comparable = order == second_order || self.are_equal(&first, &second);
        if are_comparable {
            self.learn_noise(&first, &second);
        }
        are_comparable
    }

    /// Repeats the witness that has this state after this step, and reads the values of the
    /// digests. `None` if the repetition shows further noise instead.
    pub(super) fn repeat<'w>(
        &mut self,
        witnesses: Witnesses<'w>,
        schedule: &Schedule,
        step: usize,
        state: &State<'_>,
        digests: BTreeSet<String>,
    ) -> Result<Option<Cow<'w, History>>, Lack> {
        let repetition = match witnesses.load(&schedule.repetition(digests)) {
            // Noise, such as a token, is no finding and must stay concealed.
            Err(lack @ Lack::Runs(_)) => {
                let concealed = witnesses.load(&schedule.repetition(BTreeSet::new()))?;
                if self.are_equal(&state_after(&concealed, step), state) {
                    return Err(lack);
                }
                concealed
            }
            loaded => loaded?,
        };
        if self.learn_noise(state, &state_after(&repetition, step)) {
            return Ok(None);
        }
        let steps = checkpoints(&repetition);
        self.disclosed = steps.into_iter().flat_map(|one| one.disclosed.clone()).collect();
        Ok(Some(repetition))
    }

    /// Takes two runs in the same order. Returns whether they show further noise.
    pub(super) fn learn_noise(&mut self, state: &State<'_>, repeated: &State<'_>) -> bool {
        let known = self.noise.len();
        for [first, second, _] in self.versions(state, repeated) {
            // With other rows, every column would seem to vary.
            if !first.kind.is_topic() && rows(&first).len() != rows(&second).len() {
                continue;
            }
            let mask = ColumnMask::of(&first, &second, &self.spec.ignore);
            for column in mask.columns() {
                let must_be_set = mask.varying_columns().any(|varying| varying == column);
                self.noise.insert((first.label(), column.clone(), must_be_set));
            }
        }
        self.noise.len() > known
    }

    /// As `table.column`.
    pub(super) fn noise(&self) -> BTreeSet<String> {
        self.noise.iter().map(|(label, column, _)| format!("{label}.{column}")).collect()
    }

    /// Each judged table that either state has written: as it is, and then twice as it is expected.
    pub(super) fn versions(&self, actual: &State<'_>, expected: &State<'_>) -> Vec<[Table; 3]> {
        let mut seen = BTreeSet::new();
        let written = actual.iter().chain(expected).filter(|table| table.writes > 0);
        let judged = written.filter(|table| self.spec.judges(table) && seen.insert(table.label()));
        let to_versions = |table: &&Table| {
            let states = [actual, expected, expected];
            self.spec.comparable(states.map(|state| version_among(state.iter().copied(), table)))
        };
        judged.map(to_versions).collect()
    }

    /// Like [`Self::versions`], without the noise and with the disclosed values.
    pub(super) fn readable_versions(
        &self,
        actual: &State<'_>,
        expected: &State<'_>,
    ) -> Vec<[Table; 3]> {
        let mut tables = self.versions(actual, expected);
        for versions in &mut tables {
            versions.iter_mut().for_each(|table| self.mask(table));
            self.spec.remove_extra_rows(versions);
            versions[0].disclosed.clone_from(&self.disclosed);
            disclosure::restore(versions);
        }
        tables
    }

    pub(super) fn histories(&self) -> Histories<'a> {
        Histories::new(self.history, self.references)
    }

    /// An error if a table cannot be compared.
    pub(super) fn compare(
        &self,
        actual: &State<'_>,
        expected: &State<'_>,
    ) -> Result<Differences, Incomparable> {
        let mut differences = Differences::new();
        for versions in self.readable_versions(actual, expected) {
            let of_table = self.spec.compare_table(&versions, self.histories()).into_result()?;
            if !of_table.is_empty() {
                differences.insert(versions[0].label(), of_table);
            }
        }
        Ok(differences)
    }

    /// The questions about the differing tables in which instances may check in.
    pub(super) fn check_ins(&self, actual: &State<'_>, expected: &State<'_>) -> BTreeSet<Question> {
        let differences = self.compare(actual, expected).unwrap_or_default();
        let mut questions = BTreeSet::new();
        for versions in self.readable_versions(actual, expected) {
            if differences.contains_key(&versions[0].label()) {
                questions.extend(check_ins::question(&versions, self.histories()));
            }
        }
        questions.retain(|question| !self.spec.has_answered(question));
        questions
    }

    pub(super) fn are_equal(&self, actual: &State<'_>, expected: &State<'_>) -> bool {
        self.compare(actual, expected).is_ok_and(|differences| differences.is_empty())
    }

    fn mask(&self, table: &mut Table) {
        let label = table.label();
        let noise = Vec::from_iter(self.noise.iter().filter(|(name, ..)| *name == label));
        for row in table.rows.iter_mut().flatten() {
            row.values.retain(|column, value| {
                let masks = noise.iter().filter(|(_, masked, _)| is_within(column, masked));
                let must_be_set = masks.map(|(.., must_be_set)| *must_be_set).min();
                if must_be_set.is_some() {
                    ANY.clone_into(value);
                }
                must_be_set != Some(false)
            });
        }
    }
}
