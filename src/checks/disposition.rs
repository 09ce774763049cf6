//! Disposition of each event for each destination: the place that says what became of it.
//! A sealed history comes in; an account per event and destination comes out, lost or accounted.
//! It must never call an event lost that some position would still bring back, nor one that may not
//! exist.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use serde::{Deserialize, Serialize};

use super::Scope;
use super::compacted::Newest;
use super::deliveries::claims;
use super::observed::{
    Changes, EventAt, Publication, changes, entries, final_cursors, final_reads_done, message,
    outbox_rows, publications, put_off, rejections,
};
use crate::evidence::History;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{Event, LogEntry, ReadWhy};
use crate::names::{Operation, Position, RowStatus, TopicRole};

/// The result that an inbox stores for what came after a newer fact.
const SUPERSEDED: &str = "superseded";

/// What became of an event for one destination; closed, because every event must have one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Disposition {
    /// An effect of it stands in the domain.
    Effect,
    /// A newer fact was there before it.
    Superseded,
    /// The domain said no, on the record.
    Rejected,
    /// Set apart, with both fingerprints.
    Quarantined,
    /// On the dead letter topic, where a redriver or a reader would still find it, or dead in an
    /// outbox, where an operator would: accounted for, and unresolved.
    DeadLettered,
    /// In the source or on the client's retry topic and not acknowledged, or waiting in an outbox:
    /// it would be handed out.
    Backlog,
    /// Handed out and neither acknowledged nor returned. After settle there are no workers left,
    /// so the final reads show such a message as backlog.
    InFlight,
    /// Given up by a declared rule: the topic keeps the newest message of a key, and this one was
    /// gone before anybody had it in hand.
    DeclaredDiscard,
}

/// What the dispositions come to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fate {
    Accounted,
    /// Never confirmed and never seen: it may exist, so it can be neither lost nor doubled.
    MayExist,
    /// Published, without any disposition; the text says what it is behind of.
    Lost(&'static str),
    /// What would decide it was not read.
    Undecided(&'static str),
}

/// One event for one destination.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    pub publication: Publication,
    /// Changes of the domain; more than one is a doubled event.
    pub effects: u64,
    pub dispositions: BTreeSet<Disposition>,
    pub fate: Fate,
}

/// Two dispositions that one event may have at once, and why.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Overlap {
    pub of: (Disposition, Disposition),
    pub when: OverlapWhen,
    pub reason: &'static str,
}

/// When such an overlap is legal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OverlapWhen {
    Always,
    /// Only where the scenario does not say that everything is acknowledged at its end.
    NotDrained,
}

/// All legal overlaps; any other pair breaks conservation.
pub const LEGAL_OVERLAPS: [Overlap; 7] = [
    Overlap {
        of: (Disposition::Effect, Disposition::Backlog),
        when: OverlapWhen::NotDrained,
        reason: "the effect is committed and its ACK is outstanding",
    },
    Overlap {
        of: (Disposition::DeadLettered, Disposition::Backlog),
        when: OverlapWhen::NotDrained,
        reason: "the dead letter is published and the source message's ACK is outstanding",
    },
    Overlap {
        of: (Disposition::Effect, Disposition::DeadLettered),
        when: OverlapWhen::NotDrained,
        reason: "the redriven message has its effect and its ACK in the DLQ is outstanding",
    },
    Overlap {
        of: (Disposition::Rejected, Disposition::Backlog),
        when: OverlapWhen::NotDrained,
        reason: "the rejection is committed and its ACK is outstanding",
    },
    Overlap {
        of: (Disposition::Superseded, Disposition::Backlog),
        when: OverlapWhen::NotDrained,
        reason: "a newer event superseded it and its ACK is outstanding",
    },
    Overlap {
        of: (Disposition::Quarantined, Disposition::Backlog),
        when: OverlapWhen::NotDrained,
        reason: "a conflicting copy is quarantined and not acknowledged",
    },
    Overlap {
        of: (Disposition::Effect, Disposition::Quarantined),
        when: OverlapWhen::Always,
        reason: "the first effect remains and a copy with a different fingerprint is quarantined",
    },
];

impl Account {
    /// Whether users still miss it: it was published, and has neither an effect nor a no, nor a
    /// newer one in its place.
    pub fn is_unresolved(&self) -> bool {
        let answers = [
            Disposition::Effect,
            Disposition::Superseded,
            Disposition::Rejected,
            Disposition::DeclaredDiscard,
        ];
        self.fate != Fate::MayExist && answers.iter().all(|own| !self.dispositions.contains(own))
    }

    /// Whether its dead letter waits for somebody.
    pub fn waits_dead(&self) -> bool {
        self.dispositions.contains(&Disposition::DeadLettered)
    }

    /// The first pair of dispositions that must not be together.
    pub fn illegal_overlap(&self, scope: &Scope) -> Option<(Disposition, Disposition)> {
        let all: Vec<_> = self.dispositions.iter().copied().collect();
        let pairs =
            all.iter().enumerate().flat_map(|(at, a)| all[at + 1..].iter().map(move |b| (*a, *b)));
        let legal = |pair: &(Disposition, Disposition)| {
            LEGAL_OVERLAPS.iter().any(|overlap| {
                overlap.of == *pair && (overlap.when == OverlapWhen::Always || !scope.drained)
            })
        };
        pairs.into_iter().find(|pair| !legal(pair))
    }
}

/// What became of each event for each destination.
pub(crate) type Accounts = BTreeMap<EventAt, Account>;

/// The [`accounts`], computed once for the first scope that a history is judged with.
pub(crate) fn shared_accounts(history: &History, scope: &Scope) -> Result<Arc<Accounts>, String> {
    let build = || accounts(history, scope).map(Arc::new);
    let slot = history.cached(|_| OnceLock::new());
    let (first, known) = slot.get_or_init(|| (scope.clone(), build()));
    if first == scope { known.clone() } else { build() }
}

/// Accounts of all planned events for all destinations.
///
/// # Errors
/// What was not read, where that leaves every event undecided.
pub fn accounts(history: &History, scope: &Scope) -> Result<BTreeMap<EventAt, Account>, String> {
    if !final_reads_done(history) {
        return Err(String::from("the final reads did not complete"));
    }
    let Some(log) = history.log(TopicRole::Source, ReadWhy::Final) else {
        return Err(String::from("the source topic was not fully read"));
    };
    let cursors = final_cursors(history, &scope.destinations)?;
    let letters = Letters::of(history, scope);
    let changes = history.cached(changes);
    let (quarantined, rejected) = (quarantined(history), rejections(history));
    let (put_off, rows) = (put_off(history), outbox_rows(history));
    let superseded = superseded(history, &changes);
    let discarded = discarded(history);
    let payloads = history.planned().filter(|_| !quarantined.is_empty());
    let payloads: BTreeMap<&str, &str> =
        payloads.map(|one| (one.event.as_str(), one.payload_sha256.as_str())).collect();
    let unacknowledged = cursors.iter().flat_map(|(destination, cursor)| {
        let left = log.iter().filter(move |entry| would_come_again(cursor, entry));
        left.map(move |entry| (*entry, *destination))
    });
    let backlog: BTreeSet<(&str, &str)> = unacknowledged
        .chain(put_off)
        .filter_map(|(entry, destination)| Some((entry.event.as_deref()?, destination)))
        .collect();
    let mut accounts = Vec::new();
    for (event, &publication) in history.cached(publications).iter() {
        let row = rows.get(event.as_str()).and_then(|row| row.last()).map(|last| last.status);
        let first = accounts.len();
        for destination in cursors.keys() {
            let key = (event.clone(), (*destination).to_owned());
            let apart = quarantined.get(&key);
            let seen = Seen {
                publication,
                changes: changes.get(&key),
                quarantined: apart.is_some(),
                itself_apart: payloads
                    .get(event.as_str())
                    .is_some_and(|own| apart.is_some_and(|apart| apart.contains(own))),
                superseded: superseded.contains(&key),
                discarded: discarded.contains(event.as_str()),
                rejected: rejected.contains(&key),
                backlog: backlog.contains(&(event.as_str(), *destination))
                    || row.is_some_and(RowStatus::waits),
                letter: match row {
                    Some(RowStatus::Dead) => Letter::Kept,
                    _ => letters.state(event, apart),
                },
                destinations: cursors.len(),
            };
            accounts.push((key, seen.account()));
        }
        if row != Some(RowStatus::Dead) && cursors.len() > 1 {
            letters.divide(event, &mut accounts[first..]);
        }
    }
    Ok(accounts.into_iter().collect())
}

/// Events that came after a newer one of their key, as the inbox has it and the newer one's effect
/// shows: the row is the worker's own word.
fn superseded(history: &History, changes: &BTreeMap<EventAt, Changes>) -> BTreeSet<EventAt> {
    let rows = history.events().filter_map(|event| match event {
        Event::InboxRow { event, destination, result: Some(result), .. } => {
            (result == SUPERSEDED).then(|| (event.clone(), destination.clone()))
        }
        _ => None,
    });
    let mut rows: BTreeSet<EventAt> = rows.collect();
    if rows.is_empty() {
        return rows;
    }
    let places = history.planned().enumerate();
    let places: BTreeMap<&str, (&str, usize)> =
        places.map(|(nth, one)| (one.event.as_str(), (one.key.as_str(), nth))).collect();
    let mut newest: BTreeMap<(&str, &str), usize> = BTreeMap::new();
    for ((event, destination), changes) in changes {
        if let Some((key, nth)) = places.get(event.as_str()).filter(|_| changes.standing > 0) {
            let known = newest.entry((*key, destination)).or_default();
            *known = (*known).max(*nth);
        }
    }
    let is_behind = |event: &str, destination: &str| {
        let (key, nth) = places.get(event)?;
        newest.get(&(*key, destination)).map(|newest| nth < newest)
    };
    rows.retain(|(event, destination)| is_behind(event, destination) == Some(true));
    rows
}

/// Events that have made way for newer ones of their key before anybody received them.
fn discarded(history: &History) -> BTreeSet<String> {
    let Some(newest) = Newest::of_keys(history) else { return BTreeSet::new() };
    let received = history.cached(claims);
    let read: BTreeSet<_> =
        entries(history, TopicRole::Source).filter_map(|entry| entry.event.as_deref()).collect();
    let confirmed = history.confirmed().into_iter().filter(|(event, positions)| {
        let mut positions = positions.iter().map(message);
        !received.contains_key(event)
            && !read.contains(event.as_str())
            && positions.len() > 0
            && positions.all(|position| newest.is_behind(event, &position))
    });
    confirmed.map(|(event, _)| event).collect()
}

/// Fingerprints of copies that were set apart.
type SetApart<'a> = BTreeSet<&'a str>;

fn quarantined(history: &History) -> BTreeMap<EventAt, SetApart<'_>> {
    let mut copies: BTreeMap<EventAt, SetApart<'_>> = BTreeMap::new();
    for event in history.events() {
        if let Event::QuarantineRow { event, destination, fingerprint } = event {
            let key = (event.clone(), destination.clone());
            copies.entry(key).or_default().insert(fingerprint);
        }
    }
    copies
}

/// Whether the broker would hand this message to the destination again. A Pulsar subscription that
/// is gone gets nothing; a Kafka group without a committed offset can still read the log.
fn would_come_again(cursor: &Cursor, entry: &LogEntry) -> bool {
    let nobody =
        entry.position.place.broker().semantics().needs_subscription && *cursor == Cursor::Absent;
    !nobody && !cursor.acknowledges(&entry.position)
}

/// Everything that decides one account.
struct Seen<'a> {
    publication: Publication,
    changes: Option<&'a Changes>,
    quarantined: bool,
    /// The event as it was planned was set apart, and not only a copy with other contents.
    itself_apart: bool,
    rejected: bool,
    superseded: bool,
    discarded: bool,
    backlog: bool,
    letter: Letter,
    destinations: usize,
}

impl Seen<'_> {
    fn account(self) -> Account {
        let mut dispositions = BTreeSet::new();
        if self.changes.is_some_and(|changes| changes.standing > 0) {
            dispositions.insert(Disposition::Effect);
        }
        if self.rejected {
            dispositions.insert(Disposition::Rejected);
        }
        if self.superseded {
            dispositions.insert(Disposition::Superseded);
        }
        if self.quarantined {
            dispositions.insert(Disposition::Quarantined);
        }
        if self.backlog {
            dispositions.insert(Disposition::Backlog);
        }
        // A letter does not say whose it is: with several destinations, one that had its effect
        // takes it for another's.
        let another = self.destinations > 1 && dispositions.contains(&Disposition::Effect);
        if self.letter == Letter::Kept && !another {
            dispositions.insert(Disposition::DeadLettered);
        }
        if self.discarded && dispositions.is_empty() {
            dispositions.insert(Disposition::DeclaredDiscard);
        }
        // Where a copy went says nothing of the event itself.
        let is_missing = dispositions.is_empty()
            || !self.itself_apart && dispositions == BTreeSet::from([Disposition::Quarantined]);
        let fate = match (is_missing, self.publication, self.letter) {
            (false, _, _) => Fate::Accounted,
            (true, Publication::Unknown | Publication::Refused, _) => Fate::MayExist,
            (true, _, Letter::Unread) => Fate::Undecided("the DLQ was not read"),
            (true, _, letter) => Fate::Lost(letter.lost_because()),
        };
        let effects = self.changes.map_or(0, |changes| changes.made);
        Account { publication: self.publication, effects, dispositions, fate }
    }
}

/// What the dead letter topic says about an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Letter {
    None,
    Unread,
    Kept,
    /// Readable, and behind the position of the redriver: it does not come back by itself.
    PassedBy,
    /// On a topic that keeps nothing for anybody.
    Unsubscribed,
}

impl Letter {
    fn lost_because(self) -> &'static str {
        match self {
            Self::PassedBy => {
                "it has no database effect, and the redriver has moved past its dead letter"
            }
            Self::Unsubscribed => {
                "it has no database effect, and the DLQ has no subscription to retain it"
            }
            Self::None | Self::Unread | Self::Kept => {
                "it has no database effect, is not in the DLQ, and will not be redelivered"
            }
        }
    }
}

/// The dead letter topic at the end.
struct Letters<'a> {
    /// By event.
    log: Option<BTreeMap<&'a str, Vec<&'a LogEntry>>>,
    redriver: Option<&'a Cursor>,
    redriver_unread: bool,
    subscribed: bool,
    /// The unit has a dead letter topic at all.
    concerned: bool,
    /// Workers by the place of what they wrote, where the broker told it to them.
    writers: BTreeMap<Position, &'a str>,
}

impl<'a> Letters<'a> {
    fn of(history: &'a History, scope: &Scope) -> Self {
        let cursor = |name: &String| history.cursor(TopicRole::DeadLetter, name, ReadWhy::Final);
        let redriver = scope.redriver.as_ref().and_then(cursor);
        let counts = history.counts(TopicRole::DeadLetter, ReadWhy::Final);
        let subscribed = counts.is_some_and(|counts| !counts.subscriptions.is_empty())
            || redriver.is_some_and(|cursor| *cursor != Cursor::Absent);
        let claimed = history.results(Operation::DeadLetter).next().is_some();
        let written = history.results(Operation::DeadLetter);
        let written = written.filter_map(|one| Some((one.position.as_ref()?, &one.process.worker)));
        let concerned =
            scope.redriver.is_some() || claimed || history.events().any(is_about_letters);
        Self {
            log: history.log(TopicRole::DeadLetter, ReadWhy::Final).map(by_event),
            redriver,
            redriver_unread: scope.redriver.is_some() && redriver.is_none(),
            subscribed,
            concerned,
            writers: written.map(|(at, worker)| (message(at), worker.as_str())).collect(),
        }
    }

    /// The letter of a copy that was set apart is that copy's, and says nothing of the event.
    fn state(&self, event: &str, apart: Option<&SetApart<'_>>) -> Letter {
        let Some(log) = &self.log else {
            return if self.concerned { Letter::Unread } else { Letter::None };
        };
        let is_apart =
            |entry: &LogEntry| apart.is_some_and(|a| a.contains(entry.payload_sha256.as_str()));
        let copies = log.get(event).into_iter().flatten().filter(|entry| !is_apart(entry));
        // The best of its copies counts: one that is kept is enough.
        copies
            .map(|entry| self.copy(entry))
            .min_by_key(|letter| *letter != Letter::Kept)
            .unwrap_or(Letter::None)
    }

    /// A letter is one destination's, and does not say whose: with fewer of them than destinations
    /// that have nothing else, one of these has lost the event. What one worker has written twice
    /// is one destination's all the same.
    fn divide(&self, event: &str, accounts: &mut [(EventAt, Account)]) {
        let only = BTreeSet::from([Disposition::DeadLettered]);
        let dead =
            accounts.iter_mut().map(|(_, own)| own).filter(|account| account.dispositions == only);
        let dead: Vec<&mut Account> = dead.collect();
        let letters = self.log.iter().filter_map(|log| log.get(event)).flatten();
        let whose = letters.map(|letter| {
            let position = message(&letter.position);
            self.writers.get(&position).map_or(position.to_string(), |&worker| worker.to_owned())
        });
        if dead.len() > 1 && whose.collect::<BTreeSet<_>>().len() < dead.len() {
            for account in dead {
                account.fate = Fate::Undecided(
                    "fewer dead letters than groups or subscriptions with no effect",
                );
            }
        }
    }

    fn copy(&self, entry: &LogEntry) -> Letter {
        if self.redriver.is_some_and(|cursor| cursor.acknowledges(&entry.position)) {
            return Letter::PassedBy;
        }
        let by_subscription = entry.position.place.broker().semantics().needs_subscription;
        match (by_subscription && !self.subscribed, self.redriver_unread) {
            (true, _) => Letter::Unsubscribed,
            (false, true) => Letter::Unread,
            (false, false) => Letter::Kept,
        }
    }
}

fn by_event(log: Vec<&LogEntry>) -> BTreeMap<&str, Vec<&LogEntry>> {
    let mut copies: BTreeMap<&str, Vec<&LogEntry>> = BTreeMap::new();
    for entry in log {
        if let Some(event) = &entry.event {
            copies.entry(event).or_default().push(entry);
        }
    }
    copies
}

fn is_about_letters(event: &Event) -> bool {
    match event {
        Event::LogEntry(entry) => entry.topic == TopicRole::DeadLetter,
        Event::Stands { topic, .. } | Event::LogRead { topic, .. } => {
            *topic == TopicRole::DeadLetter
        }
        Event::TopicCounts(counts) => counts.topic == TopicRole::DeadLetter,
        _ => false,
    }
}
