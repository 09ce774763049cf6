//! The course of a story: what befell the events that matter, and what became of all of them.
//! A history with its findings and marks comes in; moments in lanes and sums for people come out.
//! It must never decide anything: findings and marks say what is wrong with an event.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use self::moments::moments;
use super::numbers::Accounts;
use super::{Graded, Marks};
use crate::checks::disposition::{Account, Disposition, Fate};
use crate::checks::observed::handed_over;
use crate::checks::{Finding, FindingResult};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::names::{Grade, Operation, wire_name};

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

/// The course of a unit.
pub(super) fn course(
    history: &History,
    accounts: &Accounts,
    findings: &[Finding],
    marks: &Marks,
) -> Course {
    let matter = that_matter(history, findings, marks);
    let mut told: Vec<String> = matter.iter().take(TOLD).cloned().collect();
    let (mut lanes, mut all) = moments(history, &told, accounts);
    while all.len() > MOMENTS && told.len() > 1 {
        told.truncate(told.len().div_ceil(2));
        (lanes, all) = moments(history, &told, accounts);
    }
    Course {
        frames: frames::frames(history, &lanes, &all),
        lanes,
        moments: without_the_middle(all),
        untold: (matter.len() - told.len()) as u64,
        told,
        attempts: attempts(history),
        balances: balances(accounts),
    }
}

/// Events that something is wrong with, then those that were struck, came again or became letters.
fn that_matter(history: &History, findings: &[Finding], marks: &Marks) -> Vec<String> {
    let found = |result: FindingResult| {
        let findings = findings.iter().filter(move |finding| finding.result == result);
        findings.flat_map(|finding| finding.events.iter().cloned())
    };
    let marked = marks.lost.iter().chain(&marks.doubled).cloned();
    let again = deliveries(history).into_iter().filter(|(_, times)| *times > 1);
    let letters = history.results(Operation::DeadLetter).map(|result| result.event.clone());
    let mut seen = BTreeSet::new();
    let mut matter: Vec<String> = found(FindingResult::Violated)
        .chain(marked)
        .chain(found(FindingResult::Indeterminate))
        .chain(history.struck().into_keys())
        .chain(marks.reordered.iter().cloned())
        .chain(again.map(|(event, _)| event.to_owned()))
        .chain(letters)
        .filter(|event| seen.insert(event.clone()))
        .collect();
    if matter.is_empty() {
        matter.extend(history.planned().take(EXAMPLES).map(|planned| planned.event.clone()));
    }
    matter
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

/// Deliveries by event: those that workers reported, and those to programs, seen at the proxy.
fn deliveries(history: &History) -> BTreeMap<&str, u64> {
    let reported = handed_over(history).into_iter();
    let mut counts: BTreeMap<&str, u64> =
        reported.map(|(event, times)| (event, times.len() as u64)).collect();
    for event in history.events() {
        if let Event::Delivered { event, .. } = event {
            *counts.entry(event.as_str()).or_default() += 1;
        }
    }
    counts
}

fn attempts(history: &History) -> BTreeMap<u64, u64> {
    let handed = deliveries(history);
    let mut attempts = BTreeMap::new();
    for planned in history.planned() {
        let times = handed.get(planned.event.as_str()).copied().unwrap_or(0);
        *attempts.entry(times).or_default() += 1;
    }
    attempts
}

fn balances(accounts: &Accounts) -> Vec<Balance> {
    let mut destinations: BTreeMap<&str, BTreeMap<String, Graded>> = BTreeMap::new();
    for ((_, destination), account) in accounts {
        let parts = destinations.entry(destination).or_default();
        if let Some((what, grade)) = place(account) {
            parts.entry(what).or_insert(Graded { value: 0, grade }).value += 1;
        }
    }
    let balance = |(destination, parts): (&str, BTreeMap<String, Graded>)| {
        let mut parts: Vec<_> = parts.into_iter().collect();
        parts.sort_by_key(|(_, events)| std::cmp::Reverse(events.value));
        let published = parts.iter().map(|(_, events)| events.value).sum();
        Balance { destination: destination.to_owned(), published, parts }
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
