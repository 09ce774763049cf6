//! Builds the timeline that reports draw: what happened to the notable events, and where all events
//! ended up. It decides nothing: the findings and the metrics choose the notable events.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use self::entries::{frame_entries, participants_and_entries};
use self::service::ServiceTimeline;
use super::{EventAnomalies, SourcedCount};
use crate::checks::events::deliveries::count_deliveries;
use crate::checks::events::disposition::{
    Disposition, EventAccount, EventAccounts, EventFate, cached_accounts,
};
use crate::checks::{Finding, FindingResult, Scope};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::source::{LoadError, LoadedHistory};
use crate::names::{EvidenceSource, Operation, serialized_name};
use crate::plan::Unit;

pub(crate) mod comparison;
mod entries;
pub(super) mod script;
pub(crate) mod service;

const MAX_EVENTS: usize = 32;
/// Events that are shown as examples if none is notable.
const EXAMPLE_EVENTS: usize = 2;
/// A timeline with more entries is built again with fewer events.
const MAX_ENTRIES: usize = 56;

/// The timeline of a cell's subject.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Timeline {
    /// The participants: the workers that publish, the broker, the other workers, the database.
    #[serde(rename = "lanes")]
    pub participants: Vec<String>,
    /// The entries, in the order of their times.
    #[serde(rename = "moments")]
    pub entries: Vec<TimelineEntry>,
    /// The frames between the workers and the broker around the faults, and those faults.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub frames: Vec<TimelineEntry>,
    /// The events that the timeline shows, starting with those that have a problem.
    #[serde(rename = "told")]
    pub shown_events: Vec<String>,
    /// The number of notable events that did not fit.
    #[serde(rename = "untold")]
    pub omitted_events: u64,
    /// The number of events for each number of deliveries to consumers.
    pub attempts: BTreeMap<u64, u64>,
    /// The final states for each destination. Empty if the final reads were not done.
    pub balances: Vec<FinalStateCounts>,
}

/// One entry of a timeline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TimelineEntry {
    /// Microseconds of the runner's monotonic clock since the run started.
    pub at_us: u64,
    pub kind: TimelineEntryKind,
    /// The index of the participant that acted. `None` if the entry concerns all of them.
    #[serde(rename = "lane")]
    pub from: Option<usize>,
    /// The index of the participant that it acted on.
    pub to: Option<usize>,
    pub events: Vec<String>,
    /// The entry's description.
    pub words: String,
}

/// Reports draw each kind of timeline entry differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TimelineEntryKind {
    /// A phase begins, or the unit begins to settle.
    Phase,
    /// Self-reported by a worker, so not proof.
    Claim,
    /// Observed by the runner.
    Seen,
    /// Observed at the proxy, or a commit in the audit table.
    Frame,
    Fault,
    Heal,
    /// The final state of events, from the final reads.
    End,
}

/// The final states of the events that were published for one destination.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FinalStateCounts {
    pub destination: String,
    pub published: u64,
    /// The number of events in each state, such as `effect` or `lost`, largest first. They add up
    /// to `published`.
    pub parts: Vec<(String, SourcedCount)>,
}

type CountsByState = BTreeMap<String, SourcedCount>;

/// What a timeline needs to know about all events of a history, or of some of its slices.
#[derive(Default)]
pub(super) struct TimelineTotals {
    redelivered: BTreeSet<String>,
    /// By the sequence number of the worker's report.
    dead_lettered: BTreeMap<u64, String>,
    /// The first events, by ordinal.
    examples: BTreeMap<u32, String>,
    events_by_delivery_count: BTreeMap<u64, u64>,
    states_by_destination: BTreeMap<String, CountsByState>,
    /// Accounts that depend on other events of the key, which an excerpt lacks.
    key_dependent_accounts: EventAccounts,
}

impl TimelineTotals {
    pub(super) fn from_slice(history: &History, scope: &Scope) -> Self {
        let delivery_counts = history.cached(count_deliveries);
        let redelivered = delivery_counts.iter().filter(|(_, count)| **count > 1);
        let dead_lettered = history.records().iter().filter_map(|record| match &record.event {
            Event::ClaimResult(result) if result.operation == Operation::DeadLetter => {
                Some((record.seq, result.event.clone()))
            }
            _ => None,
        });
        let examples = history.numbered_events().take(EXAMPLE_EVENTS);
        let mut totals = Self {
            redelivered: redelivered.map(|(event, _)| event.clone()).collect(),
            dead_lettered: dead_lettered.collect(),
            examples: examples.map(|(ordinal, planned)| (ordinal, planned.event.clone())).collect(),
            ..Self::default()
        };
        for planned in history.planned_events() {
            let deliveries = delivery_counts.get(&planned.event).copied().unwrap_or(0);
            *totals.events_by_delivery_count.entry(deliveries).or_default() += 1;
        }
        for (key, account) in cached_accounts(history, scope).unwrap_or_default().iter() {
            let (_, destination) = key;
            let counts = totals.states_by_destination.entry(destination.clone()).or_default();
            if let Some((state, grade)) = final_state(account) {
                add_count(counts, state, SourcedCount { value: 1, grade });
            }
            if account.dispositions.contains(&Disposition::Superseded)
                || account.dispositions.contains(&Disposition::DeclaredDiscard)
            {
                totals.key_dependent_accounts.insert(key.clone(), account.clone());
            }
        }
        totals
    }

    pub(super) fn merge(&mut self, slice: Self) {
        self.redelivered.extend(slice.redelivered);
        self.dead_lettered.extend(slice.dead_lettered);
        self.examples.extend(slice.examples);
        self.key_dependent_accounts.extend(slice.key_dependent_accounts);
        for (deliveries, events) in slice.events_by_delivery_count {
            *self.events_by_delivery_count.entry(deliveries).or_default() += events;
        }
        for (destination, slice_counts) in slice.states_by_destination {
            let counts = self.states_by_destination.entry(destination).or_default();
            for (state, events) in slice_counts {
                add_count(counts, state, events);
            }
        }
    }
}

fn add_count(counts: &mut CountsByState, state: String, events: SourcedCount) {
    counts.entry(state).or_insert(SourcedCount { value: 0, ..events }).value += events.value;
}

/// Without a scope, the counts of final states are left out.
pub(super) fn build_timeline(
    unit: &Unit,
    loaded: &LoadedHistory<'_>,
    scope: Option<&Scope>,
    totals: TimelineTotals,
    findings: &[Finding],
    anomalies: &EventAnomalies,
) -> Result<Timeline, LoadError> {
    let (mut events, notable_count) = notable_events(loaded.global(), &totals, findings, anomalies);
    let has_service = unit.services().next().is_some();
    if has_service {
        let featured = service::featured_event(unit, loaded.global(), findings, anomalies);
        events = featured.into_iter().chain(events).take(1).collect();
    }
    let excerpt = loaded.excerpt(&events)?;
    let history: &History = &excerpt;
    let excerpt_accounts =
        scope.and_then(|scope| cached_accounts(history, scope).ok()).unwrap_or_default();
    let mut accounts = EventAccounts::new();
    for (key, account) in excerpt_accounts.iter().filter(|((event, _), _)| events.contains(event)) {
        let account = totals.key_dependent_accounts.get(key).unwrap_or(account);
        accounts.insert(key.clone(), account.clone());
    }
    let (participants, entries) = if has_service && let [event] = events.as_slice() {
        // Only a fault-free run shows which writes are heartbeats.
        let check_in_tables = &BTreeSet::new();
        ServiceTimeline { unit, history, event, findings, anomalies, check_in_tables }
            .participants_and_entries(&accounts)
    } else {
        fit_events(unit, history, &mut events, &accounts)
    };
    let balances =
        scope.map_or_else(Vec::new, |_| final_state_counts(totals.states_by_destination));
    Ok(Timeline {
        frames: frame_entries(history, &participants, &entries),
        participants,
        entries: omit_middle(entries),
        omitted_events: (notable_count - events.len()) as u64,
        shown_events: events,
        attempts: totals.events_by_delivery_count,
        balances,
    })
}

/// The lanes and entries for protocol workers. Removes events until their entries fit.
fn fit_events(
    unit: &Unit,
    history: &History,
    events: &mut Vec<String>,
    accounts: &EventAccounts,
) -> (Vec<String>, Vec<TimelineEntry>) {
    loop {
        let (participants, mut entries) = participants_and_entries(history, events, accounts);
        if unit.chaos().is_some() && entries.len() > MAX_ENTRIES {
            entries = keep_near_events(events, entries);
        }
        if entries.len() <= MAX_ENTRIES || events.len() <= 1 {
            return (participants, entries);
        }
        events.truncate(events.len().div_ceil(2));
    }
}

fn keep_near_events(events: &[String], entries: Vec<TimelineEntry>) -> Vec<TimelineEntry> {
    keep_near(&entries, |entry| entry.events.iter().any(|id| events.contains(id)))
}

/// Keeps the entries of the events and their neighbours, which hundreds of faults would displace.
fn keep_near<T: Clone>(entries: &[T], has_event: impl Fn(&T) -> bool) -> Vec<T> {
    const NEIGHBOURS: usize = 4;
    let is_near = |index: &usize| {
        let end = entries.len().min(index + NEIGHBOURS + 1);
        let nearby = &entries[index.saturating_sub(NEIGHBOURS)..end];
        nearby.iter().any(&has_event)
    };
    (0..entries.len()).filter(is_near).map(|index| entries[index].clone()).collect()
}

/// The events with a problem, then those that a fault affected or that were redelivered or
/// dead-lettered. Returns the first few, and how many there are.
fn notable_events(
    history: &History,
    totals: &TimelineTotals,
    findings: &[Finding],
    anomalies: &EventAnomalies,
) -> (Vec<String>, usize) {
    let events_with = |result: FindingResult| {
        let findings = findings.iter().filter(move |finding| finding.result == result);
        findings.flat_map(|finding| &finding.events)
    };
    let affected = history.affected_events();
    let mut seen = BTreeSet::new();
    let mut notable: Vec<&String> = events_with(FindingResult::Violated)
        .chain(&anomalies.lost)
        .chain(&anomalies.duplicated)
        .chain(events_with(FindingResult::Indeterminate))
        .chain(affected.keys())
        .chain(&anomalies.reordered)
        .chain(&totals.redelivered)
        .chain(totals.dead_lettered.values())
        .filter(|event| seen.insert(*event))
        .collect();
    if notable.is_empty() {
        notable.extend(totals.examples.values().take(EXAMPLE_EVENTS));
    }
    (notable.iter().take(MAX_EVENTS).copied().cloned().collect(), notable.len())
}

/// An event that is redelivered many times repeats its entries, so the first and last are enough.
fn omit_middle(mut entries: Vec<TimelineEntry>) -> Vec<TimelineEntry> {
    if entries.len() <= MAX_ENTRIES {
        return entries;
    }
    let start = MAX_ENTRIES / 2;
    let omitted = entries.len() - MAX_ENTRIES + 1;
    let words = format!("{omitted} similar steps omitted");
    let placeholder = entry(entries[start].at_us, TimelineEntryKind::Phase, None, words);
    entries.splice(start..start + omitted, [placeholder]);
    entries
}

fn final_state_counts(by_destination: BTreeMap<String, CountsByState>) -> Vec<FinalStateCounts> {
    let balances = by_destination.into_iter().map(|(destination, counts)| {
        let mut parts: Vec<_> = counts.into_iter().collect();
        parts.sort_by_key(|(_, events)| Reverse(events.value));
        let published = parts.iter().map(|(_, events)| events.value).sum();
        FinalStateCounts { destination, published, parts }
    });
    balances.collect()
}

/// An event's final state with its evidence source. `None` if it may never have been published.
fn final_state(account: &EventAccount) -> Option<(String, EvidenceSource)> {
    let is_in_broker = account.dispositions.contains(&Disposition::Backlog)
        || account.dispositions.contains(&Disposition::DeadLettered);
    let source = if is_in_broker { EvidenceSource::Broker } else { EvidenceSource::Database };
    match account.fate {
        EventFate::MayExist => None,
        EventFate::Lost(_) => Some((String::from("lost"), source)),
        EventFate::Undecided(_) => Some((String::from("undecided"), source)),
        EventFate::Accounted => Some((describe_dispositions(account), source)),
    }
}

/// For example `effect`, or `backlog and effect`.
fn describe_dispositions(account: &EventAccount) -> String {
    let names = account
        .dispositions
        .iter()
        .map(|disposition| serialized_name(disposition).replace('_', " "));
    names.collect::<Vec<_>>().join(" and ")
}

fn entry(at_us: u64, kind: TimelineEntryKind, from: Option<usize>, words: String) -> TimelineEntry {
    TimelineEntry { at_us, kind, from, to: None, events: Vec::new(), words }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_event_in_the_middle_of_many_faults_stays_in_the_timeline() {
        let fault_entry = |at_us: u64| TimelineEntry {
            at_us,
            kind: TimelineEntryKind::Fault,
            from: None,
            to: None,
            events: vec![at_us.to_string()],
            words: String::new(),
        };
        let entries = Vec::from_iter((0..1000).map(fault_entry));
        let kept = keep_near(&entries, |entry| entry.events == ["500"]);
        assert!(kept.iter().map(|entry| entry.at_us).eq(496..=504));
    }
}
