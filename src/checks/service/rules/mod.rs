//! Decides what each difference between a run and its fault-free runs means.
//!
//! The rules of `table::RULES` are applied in their order. The first that matches a difference
//! gives its ruling, and a difference that no rule matches fails. No rule removes a difference or
//! changes a ruling, so a later rule sees only the *open* ones, and cannot mistake an excused
//! difference for a correct row.
//!
//! For example, a service stores a payment twice and publishes its receipt twice. The receipt is
//! excused by `copied-message`. No rule matches the payment, so the scenario fails.

mod table;

use std::collections::BTreeSet;

pub(crate) use self::table::RULES;
pub(super) use self::table::SET_ASIDE;
use super::StateSpec;
use super::bad_message::BadMessage;
use super::diff::Difference;
use super::incomparable::Incomparable;
use super::questions::Question;
use crate::checks::service::Histories;
use crate::evidence::event::table::Table;
use crate::names::setting_names::SettingNames;

#[derive(Debug)]
pub(crate) struct Rule {
    /// Reports show it, and `ackproof explain` takes it.
    pub(crate) name: &'static str,
    /// The differences that it matches. The first sentence serves as its summary.
    pub(crate) meaning: &'static str,
    pub(crate) example: &'static str,
    test: Test,
}

/// The ruling of a rule, with the function that finds its differences. A function that takes only
/// a [`Case`] matches all open differences of that table, or none.
#[derive(Debug)]
enum Test {
    Risk(fn(&Difference, &Case<'_>) -> bool),
    Excuse(fn(&Difference, &Case<'_>) -> bool),
    ExcuseTable(fn(&Case<'_>) -> bool),
    AskAboutTable(fn(&Case<'_>) -> Option<BTreeSet<Question>>),
    Undecided(fn(&Difference, &Case<'_>) -> Option<Incomparable>),
    UndecidedTable(fn(&Case<'_>) -> Option<Incomparable>),
}

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Ruling {
    /// The service has stopped, which `risks` fails unless that is allowed.
    Risk,
    Excused,
    /// A correct service and a bug can both cause it. Only the user knows which it is.
    Asks(BTreeSet<Question>),
    Undecided(Incomparable),
    Fails,
}

pub(super) struct RuledDifference {
    pub(super) difference: Difference,
    /// `None` while no rule has matched it.
    pub(super) rule: Option<&'static Rule>,
    pub(super) ruling: Ruling,
}

/// What is known about a run besides its tables. A rule does not match without the facts it needs.
#[derive(Clone, Copy, Default)]
pub(super) struct RunFacts<'a> {
    /// Set if the scenario has a bad message, or allows the service to stop.
    pub(super) bad_message: Option<&'a BadMessage<'a>>,
    /// Set for the verdict and the reports, which compare all tables of a run together.
    pub(super) finished: Option<&'a FinishedRun<'a>>,
}

pub(super) struct FinishedRun<'a> {
    pub(super) histories: Histories<'a>,
    pub(super) names: SettingNames,
    /// Whether all three had to handle their events in the same order, or did.
    pub(super) is_same_order: bool,
    /// The valid events that are in the DLQ only in this run, and were not redriven.
    pub(super) dead_lettered: BTreeSet<String>,
    /// The events that the service has stored as failed, if the scenario allows that.
    pub(super) stored_failures: BTreeSet<String>,
}

/// A table with the differences that no earlier rule has matched. It has at least one.
pub(super) struct OpenTable<'a> {
    /// The table in the run, and then in its two references.
    pub(super) versions: &'a [Table; 3],
    pub(super) differences: Vec<&'a Difference>,
}

/// What a rule looks at.
pub(super) struct Case<'a> {
    pub(super) spec: &'a StateSpec,
    pub(super) facts: RunFacts<'a>,
    pub(super) table: &'a OpenTable<'a>,
    /// Includes `table`.
    pub(super) open_tables: &'a [OpenTable<'a>],
}

impl Case<'_> {
    /// The table in the run.
    pub(super) fn actual(&self) -> &Table {
        &self.table.versions[0]
    }

    /// The table in the first reference.
    pub(super) fn expected(&self) -> &Table {
        &self.table.versions[1]
    }

    /// The open differences of all tables.
    pub(super) fn all_differences(&self) -> impl Iterator<Item = &Difference> {
        self.open_tables.iter().flat_map(|table| table.differences.iter().copied())
    }
}

impl Rule {
    /// As `ackproof explain` names it.
    pub(crate) fn ruling_name(&self) -> &'static str {
        match self.test {
            Test::Risk(_) => "risk",
            Test::Excuse(_) | Test::ExcuseTable(_) => "excused",
            Test::AskAboutTable(_) => "question",
            Test::Undecided(_) | Test::UndecidedTable(_) => "inconclusive",
        }
    }

    /// One entry for each open difference of the case's table.
    fn rulings(&self, case: &Case<'_>) -> Vec<Option<Ruling>> {
        let open = case.table.differences.iter();
        let for_all = |ruling: Option<Ruling>| vec![ruling; case.table.differences.len()];
        match self.test {
            Test::Risk(test) => open.map(|one| test(one, case).then_some(Ruling::Risk)).collect(),
            Test::Excuse(test) => {
                open.map(|one| test(one, case).then_some(Ruling::Excused)).collect()
            }
            Test::Undecided(test) => {
                open.map(|one| test(one, case).map(Ruling::Undecided)).collect()
            }
            Test::ExcuseTable(test) => for_all(test(case).then_some(Ruling::Excused)),
            Test::AskAboutTable(test) => for_all(test(case).map(Ruling::Asks)),
            Test::UndecidedTable(test) => for_all(test(case).map(Ruling::Undecided)),
        }
    }
}

impl Ruling {
    pub(super) fn allows_pass(&self) -> bool {
        matches!(self, Self::Excused | Self::Risk)
    }
}

impl RuledDifference {
    pub(super) fn open(difference: Difference) -> Self {
        Self { difference, rule: None, ruling: Ruling::Fails }
    }

    fn is_open(&self) -> bool {
        self.rule.is_none()
    }
}

/// Takes the versions and the differences of each table. A rule is tested on all tables before any
/// of its rulings counts, so the order of the tables does not matter.
pub(super) fn apply(
    spec: &StateSpec,
    facts: RunFacts<'_>,
    tables: &mut [(&[Table; 3], &mut [RuledDifference])],
) {
    for rule in RULES {
        let mut open_tables = Vec::new();
        for (versions, differences) in tables.iter() {
            let open = differences.iter().filter(|one| one.is_open()).map(|one| &one.difference);
            open_tables.push(OpenTable { versions, differences: open.collect() });
        }
        open_tables.retain(|table| !table.differences.is_empty());
        let mut rulings = Vec::new();
        for table in &open_tables {
            rulings.extend(rule.rulings(&Case { spec, facts, table, open_tables: &open_tables }));
        }
        let differences = tables.iter_mut().flat_map(|(_, differences)| differences.iter_mut());
        for (open, ruling) in differences.filter(|one| one.is_open()).zip(rulings) {
            if let Some(ruling) = ruling {
                open.rule = Some(rule);
                open.ruling = ruling;
            }
        }
    }
}
