//! The course of a story: what befell the events that matter, and what became of all of them.
//! A history with its findings and marks comes in; moments in lanes and sums for people come out.
//! It must never decide anything: findings and marks say what is wrong with an event.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use self::moments::moments;
use super::numbers::Accounts;
use super::{Graded, Marks};
use crate::checks::deliveries::claims;
use crate::checks::disposition::{Account, Disposition, Fate, shared_accounts};
use crate::checks::{Finding, FindingResult, Scope};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::source::Loaded;
use crate::names::{Grade, Operation, wire_name};
use crate::spec::chaos::ChaosSpec;

mod frames;
mod moments;

/// Events that are told at most.
const TOLD: usize = 32;
/// Events that are told as examples where nothing befell any of them.
const EXAMPLES: usize = 2;
/// Moments that are told at most: with fewer events where these have too many.
const MOMENTS: usize = 56;

/// What pages for people show of the subject's history.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Course {
    /// Who took part: those who publish, the broker, those who receive, the database.
    pub lanes: Vec<String>,
    /// In the order in which the runner heard of them.
    pub moments: Vec<Moment>,
    /// What passed the link to the broker around the faults, with these in between.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub frames: Vec<Moment>,
    /// Events that are told, those that something is wrong with first.
    pub told: Vec<String>,
    /// Events that would be worth telling, and are too many.
    pub untold: u64,
    /// Events by the number of their handings-over to consumers.
    pub attempts: BTreeMap<u64, u64>,
    /// One for each destination; none where the final reads were not done.
    pub balances: Vec<Balance>,
}

/// Something that was done by one of the lanes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Moment {
    /// Microseconds of the runner's monotonic clock since the run started.
    pub at_us: u64,
    pub kind: MomentKind,
    /// Index of who did it; none where it is about all of them.
    pub lane: Option<usize>,
    /// Index of who it was done to.
    pub to: Option<usize>,
    /// Events that it is about.
    pub events: Vec<String>,
    pub words: String,
}

/// What kind of thing a moment is; reports show each in its own way.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MomentKind {
    /// A phase begins, or settle does.
    Phase,
    /// A worker says so, and its word proves nothing.
    Claim,
    /// The runner saw it itself.
    Seen,
    /// The runner read it on a link.
    Frame,
    Fault,
    Heal,
    /// What became of events, by the final reads.
    End,
}

/// Where the events that were published for a destination are at the end: the parts add up.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Balance {
    pub destination: String,
    pub published: u64,
    /// `effect`, `backlog and effect`, `lost`, …, the most first.
    pub parts: Vec<(String, Graded)>,
}

/// What the course shows of all events of a history, or of some of its slices.
#[derive(Default)]
pub(super) struct Totals {
    redelivered: BTreeSet<String>,
    /// Dead-lettered events, by the sequence number of the report.
    letters: BTreeMap<u64, String>,
    /// The first events, by ordinal.
    examples: BTreeMap<u32, String>,
    attempts: BTreeMap<u64, u64>,
    /// By destination and final state.
    places: BTreeMap<String, BTreeMap<String, Graded>>,
    /// Accounts that depend on other events of the key, which an excerpt lacks.
    replaced: Accounts,
}

impl Totals {
    pub(super) fn of(history: &History, scope: &Scope) -> Self {
        let deliveries = history.cached(claims);
        let again = deliveries.iter().filter(|(_, times)| **times > 1);
        let letters = history.records().iter().filter_map(|record| match &record.event {
            Event::ClaimResult(result) if result.operation == Operation::DeadLetter => {
                Some((record.seq, result.event.clone()))
            }
            _ => None,
        });
        let examples = history.numbered().take(EXAMPLES);
        let mut totals = Self {
            redelivered: again.map(|(event, _)| event.clone()).collect(),
            letters: letters.collect(),
            examples: examples.map(|(ordinal, own)| (ordinal, own.event.clone())).collect(),
            ..Self::default()
        };
        for planned in history.planned() {
            let times = deliveries.get(&planned.event).copied().unwrap_or(0);
            *totals.attempts.entry(times).or_default() += 1;
        }
        for (key, account) in shared_accounts(history, scope).unwrap_or_default().iter() {
            let parts = totals.places.entry(key.1.clone()).or_default();
            if let Some((what, grade)) = place(account) {
                add(parts, what, Graded { value: 1, grade });
            }
            let by_key = [Disposition::Superseded, Disposition::DeclaredDiscard];
            if by_key.iter().any(|own| account.dispositions.contains(own)) {
                totals.replaced.insert(key.clone(), account.clone());
            }
        }
        totals
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.redelivered.extend(other.redelivered);
        self.letters.extend(other.letters);
        self.examples.extend(other.examples);
        self.replaced.extend(other.replaced);
        for (times, events) in other.attempts {
            *self.attempts.entry(times).or_default() += events;
        }
        for (destination, parts) in other.places {
            let own = self.places.entry(destination).or_default();
            parts.into_iter().for_each(|(what, events)| add(own, what, events));
        }
    }
}

fn add(parts: &mut BTreeMap<String, Graded>, what: String, events: Graded) {
    parts.entry(what).or_insert(Graded { value: 0, ..events }).value += events.value;
}

/// The course of a unit. Without a scope, the final states of the events are left out.
pub(super) fn course(
    loaded: &Loaded<'_>,
    scope: Option<&Scope>,
    totals: Totals,
    findings: &[Finding],
    marks: &Marks,
) -> Result<Course, String> {
    let (mut told, notable) = that_matter(loaded.global(), &totals, findings, marks);
    let excerpt = loaded.excerpt(&told)?;
    let history: &History = &excerpt;
    let known = scope.and_then(|scope| shared_accounts(history, scope).ok()).unwrap_or_default();
    let own = known.iter().filter(|((event, _), _)| told.contains(event));
    let own = own.map(|(key, own)| (key.clone(), totals.replaced.get(key).unwrap_or(own).clone()));
    let accounts = &own.collect::<Accounts>();
    let is_chaos = scope.is_some_and(|scope| ChaosSpec::of(&scope.faults).is_some());
    let timeline = |told: &[String]| {
        let (lanes, all) = moments(history, told, accounts);
        (lanes, if is_chaos { around(told, all) } else { all })
    };
    let (mut lanes, mut all) = timeline(&told);
    while all.len() > MOMENTS && told.len() > 1 {
        told.truncate(told.len().div_ceil(2));
        (lanes, all) = timeline(&told);
    }
    Ok(Course {
        frames: frames::frames(history, &lanes, &all),
        lanes,
        moments: without_the_middle(all),
        untold: (notable - told.len()) as u64,
        told,
        attempts: totals.attempts,
        balances: scope.map(|_| balances(totals.places)).unwrap_or_default(),
    })
}

/// Keeps the steps of these events and their neighbours, which hundreds of faults would displace.
fn around(events: &[String], moments: Vec<Moment>) -> Vec<Moment> {
    const NEIGHBOURS: usize = 4;
    if moments.len() <= MOMENTS {
        return moments;
    }
    let is_near = |at: &usize| {
        let near = moments.iter().take(at + NEIGHBOURS + 1).skip(at.saturating_sub(NEIGHBOURS));
        near.flat_map(|moment| &moment.events).any(|event| events.contains(event))
    };
    (0..moments.len()).filter(is_near).map(|at| moments[at].clone()).collect()
}

/// Events that something is wrong with, then those that were struck, came again or became letters.
/// Returns the first few, and how many there are.
fn that_matter(
    history: &History,
    totals: &Totals,
    findings: &[Finding],
    marks: &Marks,
) -> (Vec<String>, usize) {
    let found = |result: FindingResult| {
        let findings = findings.iter().filter(move |finding| finding.result == result);
        findings.flat_map(|finding| &finding.events)
    };
    let struck = history.struck();
    let mut seen = BTreeSet::new();
    let mut matter: Vec<&String> = found(FindingResult::Violated)
        .chain(&marks.lost)
        .chain(&marks.doubled)
        .chain(found(FindingResult::Indeterminate))
        .chain(struck.keys())
        .chain(&marks.reordered)
        .chain(&totals.redelivered)
        .chain(totals.letters.values())
        .filter(|event| seen.insert(*event))
        .collect();
    if matter.is_empty() {
        matter.extend(totals.examples.values().take(EXAMPLES));
    }
    (matter.iter().take(TOLD).copied().cloned().collect(), matter.len())
}

/// An event that comes again and again says the same each time: its beginning and end are enough.
fn without_the_middle(mut moments: Vec<Moment>) -> Vec<Moment> {
    let Some(excess) = moments.len().checked_sub(MOMENTS).filter(|excess| *excess > 0) else {
        return moments;
    };
    let from = MOMENTS / 2;
    let skipped = Moment {
        at_us: moments[from].at_us,
        kind: MomentKind::Phase,
        lane: None,
        to: None,
        events: Vec::new(),
        words: format!("{} similar steps omitted", excess + 1),
    };
    moments.splice(from..=from + excess, [skipped]);
    moments
}

fn balances(destinations: BTreeMap<String, BTreeMap<String, Graded>>) -> Vec<Balance> {
    let balance = |(destination, parts): (String, BTreeMap<String, Graded>)| {
        let mut parts: Vec<_> = parts.into_iter().collect();
        parts.sort_by_key(|(_, events)| std::cmp::Reverse(events.value));
        let published = parts.iter().map(|(_, events)| events.value).sum();
        Balance { destination, published, parts }
    };
    destinations.into_iter().map(balance).collect()
}

/// Where an event is, and what says so; none if it may not exist.
fn place(account: &Account) -> Option<(String, Grade)> {
    let by_broker = [Disposition::Backlog, Disposition::DeadLettered];
    let grade = match account.dispositions.iter().any(|own| by_broker.contains(own)) {
        true => Grade::Broker,
        false => Grade::Ledger,
    };
    match account.fate {
        Fate::MayExist => None,
        Fate::Lost(_) => Some((String::from("lost"), grade)),
        Fate::Undecided(_) => Some((String::from("undecided"), grade)),
        Fate::Accounted => Some((places(account), grade)),
    }
}

/// `effect`, `backlog and effect`: all places that an event has.
fn places(account: &Account) -> String {
    let names = account.dispositions.iter().map(|own| wire_name(own).replace('_', " "));
    names.collect::<Vec<_>>().join(" and ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_in_the_middle_of_many_faults_stays_in_the_timeline() {
        let moment = |at_us: u64| Moment {
            at_us,
            kind: MomentKind::Fault,
            lane: None,
            to: None,
            events: vec![at_us.to_string()],
            words: String::new(),
        };
        let kept = around(&[String::from("500")], (0..1000).map(moment).collect());
        assert!(kept.iter().map(|moment| moment.at_us).eq(496..=504));
    }
}
