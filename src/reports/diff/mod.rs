//! Two runs, one after the other: what is broken now and was not, and the way round.
//! Their reports and the terms of the comparison come in; the change of every cell comes out.
//! It must never take what is missing, or was not decided, for as good as before.

mod budget;
mod edited;
mod people;
mod read;

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use super::json::FindingPart;
use crate::checks::FindingResult;
use crate::names::{Cause, Outcome};
use crate::plan::fingerprint::Fingerprints;

pub use budget::{Budget, Budgets};
pub use read::{Cell, Report, Run};

/// Version of the document.
pub const DIFF_VERSION: u32 = 1;

/// What is compared how.
#[derive(Debug)]
pub struct Terms {
    pub budgets: Budgets,
    /// In what the runs may differ.
    pub accepted: BTreeSet<Aspect>,
}

/// In what two runs can differ so that cells cannot be held against each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(feature = "servers", derive(clap::ValueEnum))]
pub enum Aspect {
    /// Edited suites, including scenarios whose behaviour changed.
    Suites,
    /// A different profile.
    Profile,
    /// A different seed, which changes payloads and other generated values.
    Seed,
    /// Cells that are missing from the new run.
    Missing,
}

/// Two runs, held against each other.
#[derive(Debug, Serialize)]
pub struct Diff {
    pub version: u32,
    pub verdict: Verdict,
    pub old: Run,
    pub new: Run,
    pub differs_in: Vec<Difference>,
    /// How many cells went which way.
    pub summary: BTreeMap<Transition, usize>,
    /// Worst first; empty where the runs cannot be compared at all.
    pub cells: Vec<Change>,
}

/// What a comparison comes to, worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Verdict {
    /// Something is broken that was not, or a number is beyond its budget.
    Regression,
    /// Nothing of the kind is seen, and something cannot be compared.
    NotComparable,
    NoRegression,
}

/// Something that both runs should have in common.
#[derive(Debug, Serialize)]
pub struct Difference {
    pub what: Aspect,
    pub old: String,
    pub new: String,
    pub is_accepted: bool,
}

/// Which way a cell went.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Transition {
    /// It fails, and did not; or a check fails that held.
    Regressed,
    NewlyInconclusive,
    /// The new run does not have it.
    Vanished,
    NewlyUnsupported,
    /// The old run does not have it.
    Appeared,
    /// It holds, and was not shown to.
    Fixed,
    StableFail,
    /// Inconclusive or unsupported, as before.
    Undecided,
    StablePass,
}

/// One cell in both runs.
#[derive(Debug, Serialize)]
pub struct Change {
    pub transition: Transition,
    pub verdict: Verdict,
    pub property: String,
    pub old: Option<Side>,
    pub new: Option<Side>,
    /// Checks that are violated in the new run.
    pub violated: Vec<FindingPart>,
    /// Numbers that are not the same.
    pub numbers: Vec<Number>,
}

/// A cell in one of the runs.
#[derive(Debug, Clone, Serialize)]
pub struct Side {
    pub cell: String,
    pub server: Pin,
    pub client: Pin,
    pub database: Pin,
    pub outcome: Outcome,
    pub cause: Option<Cause>,
    pub reason: String,
    pub reproduce: String,
}

/// A server or library with the version that was asked for.
#[derive(Debug, Clone, Serialize)]
pub struct Pin {
    pub name: String,
    pub version: String,
}

/// A number by its name in the report document; null where nothing observed it.
#[derive(Debug, Serialize)]
pub struct Number {
    pub name: String,
    pub old: Option<u64>,
    pub new: Option<u64>,
    /// The budget that it is beyond; null where it is inside, or has none.
    pub beyond: Option<String>,
}

/// What decides whether cells tell the same stories.
pub type Basis = [(Aspect, String); 3];

impl Run {
    fn basis(&self) -> Basis {
        [
            (Aspect::Suites, self.suite_hash.clone()),
            (Aspect::Profile, self.profile.clone()),
            (Aspect::Seed, self.seed.to_string()),
        ]
    }

    /// In what another run differs, or one that is only planned.
    pub fn differs_from(&self, new: Basis, accepted: &BTreeSet<Aspect>) -> Vec<Difference> {
        let pairs = self.basis().into_iter().zip(new).filter(|(old, new)| old != new);
        let difference = |((what, old), (_, new))| {
            let is_accepted = accepted.contains(&what);
            Difference { what, old, new, is_accepted }
        };
        pairs.map(difference).collect()
    }
}

impl Diff {
    /// Holds a new run against an old one.
    pub fn of(old: &Report, new: &Report, terms: &Terms) -> Self {
        let [before, now] = [old, new].map(|own| Fingerprints::of_suites(&own.run.suite_hash));
        Self::with_fingerprints(old, new, terms, before.as_ref().zip(now.as_ref()))
    }

    /// With the fingerprints of both runs, edited suites exclude only the scenarios that changed.
    pub(crate) fn with_fingerprints(
        old: &Report,
        new: &Report,
        terms: &Terms,
        fingerprints: Option<(&Fingerprints, &Fingerprints)>,
    ) -> Self {
        let fingerprints = fingerprints.filter(|_| old.run.suite_hash != new.run.suite_hash);
        let mut differs_in = old.run.differs_from(new.run.basis(), &terms.accepted);
        differs_in.retain(|own| own.what != Aspect::Suites || fingerprints.is_none());
        let is_same = differs_in.iter().all(|difference| difference.is_accepted);
        let mut cells = if is_same { changes(old, new, terms) } else { Vec::new() };
        if let Some((before, now)) = fingerprints {
            differs_in.extend(edited::exclude(&mut cells, before, now, terms));
        }
        cells.sort_by_key(|change| (change.verdict, change.transition));
        let worst = cells.iter().map(|change| change.verdict).min();
        let is_compared = cells.iter().any(Change::is_compared);
        differs_in.extend(early_end(old, new));
        let verdict = match worst {
            Some(Verdict::Regression) => Verdict::Regression,
            Some(worst) if is_compared && !new.ended_early() => worst,
            _ => Verdict::NotComparable,
        };
        let mut summary = BTreeMap::new();
        for change in &cells {
            *summary.entry(change.transition).or_insert(0) += 1;
        }
        let (old, new) = (old.run.clone(), new.run.clone());
        Self { version: DIFF_VERSION, verdict, old, new, differs_in, summary, cells }
    }
}

/// A new run that ended early may have missed a regression. An old one cannot hide any.
fn early_end(old: &Report, new: &Report) -> Option<Difference> {
    let ending = |report: &Report| {
        String::from(if report.ended_early() { "ended early" } else { "finished" })
    };
    (old.ended_early() || new.ended_early()).then(|| Difference {
        what: Aspect::Missing,
        old: ending(old),
        new: ending(new),
        is_accepted: !new.ended_early(),
    })
}

/// A change for every cell of both runs.
fn changes(old: &Report, new: &Report, terms: &Terms) -> Vec<Change> {
    let mut found = BTreeSet::new();
    let mut changes = Vec::new();
    for cell in &new.cells {
        let before = counterpart(&old.cells, cell);
        found.extend(before.map(|before| &before.id));
        changes.push(Change::of(before, Some(cell), terms));
    }
    let missing = old.cells.iter().filter(|cell| !found.contains(&cell.id));
    changes.extend(missing.map(|cell| Change::of(Some(cell), None, terms)));
    changes
}

/// The cell that told the same story with the same client before. Versions may have changed, and a
/// control or repetition may stand for the scenario itself; where several are as near, one that
/// held is taken: no regression hides behind an older failure.
fn counterpart<'a>(cells: &'a [Cell], new: &Cell) -> Option<&'a Cell> {
    let same_story = |old: &&Cell| {
        old.scenario == new.scenario
            && old.broker.name == new.broker.name
            && old.client.family == new.client.family
    };
    cells.iter().filter(same_story).max_by_key(|old| {
        (
            old.id == new.id,
            old.variant() == new.variant(),
            old.broker.pin == new.broker.pin,
            old.client.pin == new.client.pin,
            old.database.pin == new.database.pin,
            holds(old.outcome),
        )
    })
}

/// What is known and declared is as good as a pass: it may show in one run and not in the next.
fn holds(outcome: Outcome) -> bool {
    matches!(outcome, Outcome::Pass | Outcome::Known)
}

impl Change {
    fn of(old: Option<&Cell>, new: Option<&Cell>, terms: &Terms) -> Self {
        let transition = transition(old, new);
        let numbers = match (old, new) {
            (Some(old), Some(new)) => numbers(old, new, &terms.budgets),
            _ => Vec::new(),
        };
        let is_beyond = numbers.iter().any(|number| number.beyond.is_some());
        let fails = new.is_some_and(|new| new.outcome == Outcome::Fail);
        let verdict = match transition {
            Transition::Regressed => Verdict::Regression,
            Transition::Appeared if fails => Verdict::Regression,
            _ if is_beyond => Verdict::Regression,
            Transition::NewlyInconclusive => Verdict::NotComparable,
            Transition::Vanished if !terms.accepted.contains(&Aspect::Missing) => {
                Verdict::NotComparable
            }
            _ => Verdict::NoRegression,
        };
        let violated = new.into_iter().flat_map(violated).cloned().collect();
        let property = new.or(old).map(|cell| cell.property.clone()).unwrap_or_default();
        let (old, new) = (old.map(Side::of), new.map(Side::of));
        Self { transition, verdict, property, old, new, violated, numbers }
    }

    /// Whether both runs say something about the guarantee.
    fn is_compared(&self) -> bool {
        let decided = |side: &Option<Side>| {
            side.as_ref().is_some_and(|s| holds(s.outcome) || s.outcome == Outcome::Fail)
        };
        decided(&self.old) && decided(&self.new)
    }
}

impl Side {
    fn of(cell: &Cell) -> Self {
        let pin =
            |name: &str, version: &String| Pin { name: name.into(), version: version.clone() };
        Self {
            cell: cell.id.clone(),
            server: pin(&cell.broker.name, &cell.broker.pin),
            client: pin(&cell.client.family, &cell.client.pin),
            database: pin("postgres", &cell.database.pin),
            outcome: cell.outcome,
            cause: cell.cause,
            reason: cell.reason.clone(),
            reproduce: cell.reproduce.clone(),
        }
    }
}

fn transition(old: Option<&Cell>, new: Option<&Cell>) -> Transition {
    let (old, new) = match (old, new) {
        (Some(old), Some(new)) => (old, new),
        (None, _) => return Transition::Appeared,
        (_, None) => return Transition::Vanished,
    };
    let undecided = |o: Outcome| matches!(o, Outcome::Inconclusive | Outcome::Unsupported);
    match (old.outcome, new.outcome) {
        (Outcome::Fail, Outcome::Fail) if !breaks_more(old, new) => Transition::StableFail,
        (_, Outcome::Fail) => Transition::Regressed,
        (old, Outcome::Pass | Outcome::Known) if holds(old) => Transition::StablePass,
        (_, Outcome::Pass | Outcome::Known) => Transition::Fixed,
        (old, new) if undecided(old) && old == new => Transition::Undecided,
        (_, Outcome::Inconclusive) => Transition::NewlyInconclusive,
        (_, Outcome::Unsupported) => Transition::NewlyUnsupported,
    }
}

/// Whether a check is violated that held before.
fn breaks_more(old: &Cell, new: &Cell) -> bool {
    let held = |check: &str| {
        let mut before = old.findings.iter().filter(|f| f.check == check).peekable();
        before.peek().is_some() && before.all(|f| f.outcome == FindingResult::Holds)
    };
    violated(new).any(|finding| held(&finding.check))
}

fn violated(cell: &Cell) -> impl Iterator<Item = &FindingPart> {
    cell.findings.iter().filter(|finding| finding.outcome == FindingResult::Violated)
}

/// Numbers that differ. Budgets are for stories that hold: a failure says more than its numbers.
fn numbers(old: &Cell, new: &Cell, budgets: &Budgets) -> Vec<Number> {
    let is_judged = holds(old.outcome) && holds(new.outcome);
    let number = |(name, now): (&String, Option<u64>)| {
        let before = old.number(name);
        let beyond = is_judged.then(|| budgets.exceeded(name, before, now)).flatten();
        Number { name: name.clone(), old: before, new: now, beyond }
    };
    let all = new.numbers().map(number);
    all.filter(|number| number.old != number.new || number.beyond.is_some()).collect()
}
