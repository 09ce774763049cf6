//! The rule for HTTP requests. One with a 2xx response has its whole effect, once. Any other has
//! all of it or none, in every store.
//!
//! No row shows what a sum would be without a request. Each possible outcome is therefore compared
//! with two fault-free runs that did not send the requests that it takes to have had no effect.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::incomparable::Incomparable;
use super::{EventAttribution, StateSpec, recorded_tables, rows, version_in};
use crate::checks::{Finding, FindingResult, format_ids};
use crate::evidence::History;
use crate::evidence::event::request::SentRequest;
use crate::evidence::event::table::{EVENT_COLUMN, Table, TableKind, events_in};
use crate::evidence::event::{CommittedWrite, Event, Process};
use crate::evidence::hashing::sha256_of;
use crate::evidence::source::HistorySource;
use crate::names::event_id::{event_id, ordinal_of};
use crate::names::identity::Suffix;
use crate::names::setting_names::SettingNames;

/// Each request whose outcome is open doubles the number of fault-free runs.
const MAX_OPEN: usize = 2;
/// A unit's id is also a file name.
const MAX_LIST_CHARS: usize = 16;

/// The ordinals of some requests.
type Requests = BTreeSet<u32>;

/// A run, and the way to its fault-free runs.
pub(crate) struct RequestRun<'a, 'b> {
    pub spec: &'b StateSpec,
    pub history: &'b History,
    pub source: HistorySource<'a>,
    pub is_ordered: bool,
    pub names: SettingNames,
}

/// The comparison with one pair of fault-free runs.
pub(crate) struct Outcome<'a> {
    pub references: [Cow<'a, History>; 2],
    pub finding: Finding,
    pub attribution: EventAttribution,
    /// If it is undecided, the requests that a further pair should leave out.
    pub needs_runs_without: Option<Requests>,
}

pub(crate) fn sent_requests(history: &History) -> impl Iterator<Item = &SentRequest> {
    history.global_events().filter_map(|event| match event {
        Event::RequestSent(request) => Some(request),
        _ => None,
    })
}

/// The event whose request this process was handling at a time. There is one request at a time.
pub(crate) fn request_in_flight<'a>(
    history: &'a History,
    process: &Process,
    at_us: u64,
) -> Option<&'a str> {
    history.global_records().find_map(|record| {
        let Event::RequestSent(request) = &record.event else { return None };
        let is_open = (request.sent_us..=record.at_us).contains(&at_us);
        (is_open && request.process == *process).then_some(request.event.as_str())
    })
}

/// Whether a write during a request may be work for an earlier event: its service is also a
/// consumer, and made no such write before its first message.
pub(crate) fn may_follow_message(history: &History, write: &CommittedWrite) -> bool {
    let Some(writer) = &write.process else { return false };
    let first_delivery_us = history.records().iter().find_map(|record| {
        let Event::Delivered { process, .. } = &record.event else { return None };
        (process.worker == writer.worker).then_some(record.at_us)
    });
    let Some(first_delivery_us) = first_delivery_us else { return false };
    let mut alike = history.committed_writes().filter(|other| other.changes == write.changes);
    !alike.any(|other| other.committed_us < first_delivery_us)
}

/// The requests of which no attempt got a 2xx response.
pub(crate) fn failed_requests(history: &History) -> Requests {
    let ordinals = |has_succeeded: bool| -> Requests {
        let attempts = sent_requests(history).filter(|one| one.has_succeeded() == has_succeeded);
        attempts.filter_map(|attempt| ordinal_of(&attempt.event)).collect()
    };
    &ordinals(false) - &ordinals(true)
}

/// Whether the run ends with several failed requests, so that it shows no recovery of the API.
pub(crate) fn lacks_recovery(history: &History) -> bool {
    let attempts = Vec::from_iter(sent_requests(history));
    let failed = failed_requests(history);
    let has_failed =
        |one: &&SentRequest| ordinal_of(&one.event).is_some_and(|n| failed.contains(&n));
    attempts.last_chunk::<2>().is_some_and(|last| last.iter().all(has_failed))
}

fn format_requests(requests: &Requests) -> String {
    format_ids(&Vec::from_iter(requests.iter().copied().map(event_id)))
}

impl StateSpec {
    /// The ids of the two fault-free units that do not send these requests.
    pub(crate) fn references_without(&self, unsent: &Requests) -> Option<[String; 2]> {
        let ids = <[String; 2]>::try_from(self.references.clone()).ok()?;
        if unsent.is_empty() {
            return Some(ids);
        }
        let mut list = Vec::from_iter(unsent.iter().map(u32::to_string)).join("-");
        if list.len() > MAX_LIST_CHARS {
            list = sha256_of(list.as_bytes())[..MAX_LIST_CHARS].to_owned();
        }
        Some(ids.map(|id| Suffix::Unsent(&list).after(&id)))
    }

    /// The events that the judged rows belong to.
    pub(crate) fn traced_events<'a>(&self, tables: impl Iterator<Item = &'a Table>) -> Requests {
        let judged = tables.filter(|table| self.judges(table));
        events_in(judged).into_iter().filter_map(|event| ordinal_of(event)).collect()
    }
}

impl Outcome<'_> {
    fn result(&self) -> FindingResult {
        self.finding.result
    }

    fn with_note(mut self, note: &str) -> Self {
        self.finding.observed.push_str(note);
        self
    }
}

impl<'a> RequestRun<'a, '_> {
    /// `None` if the usual comparison applies, because no request has failed.
    pub(crate) fn judge(&self) -> Option<Outcome<'a>> {
        let failed = failed_requests(self.history);
        if failed.is_empty() || self.spec.withheld.is_some() {
            return None;
        }
        let listed = format_requests(&failed);
        let whole = self.compare_without(&Requests::new())?;
        if whole.result() == FindingResult::Holds {
            return Some(
                whole.with_note(&format!("; no 2xx response, but the whole effect: {listed}")),
            );
        }
        let (candidates, is_exhaustive) = self.candidates(&failed, &whole.references[0]);
        let mut compared = Vec::new();
        let mut missing = None;
        for unsent in candidates {
            match self.compare_without(&unsent) {
                Some(outcome) if outcome.result() == FindingResult::Holds => {
                    let note =
                        format!("; no 2xx response, and no effect: {}", format_requests(&unsent));
                    return Some(outcome.with_note(&note));
                }
                Some(outcome) => compared.push(outcome),
                None => missing = missing.or(Some(unsent)),
            }
        }
        if missing.is_some() || !is_exhaustive {
            let reason = format!(
                "{listed} got no 2xx response, and no fault-free run shows the state without the \
                 requests that had no effect"
            );
            return Some(Outcome { needs_runs_without: missing, ..self.undecided(whole, reason) });
        }
        // A failure needs every possible outcome to be refuted.
        let index = compared.iter().position(|one| one.result() == FindingResult::Indeterminate);
        let note = format!("; no 2xx response, so all of the effect or none is expected: {listed}");
        Some(compared.swap_remove(index.unwrap_or(0)).with_note(&note))
    }

    /// The sets of requests that may have had no effect, the likeliest first, and whether there are
    /// no others.
    fn candidates(&self, failed: &Requests, reference: &History) -> (Vec<Requests>, bool) {
        let untraced = failed - &self.spec.traced_events(recorded_tables(self.history));
        let mut open = failed.clone();
        if open.len() > MAX_OPEN {
            // The rows decide for each request that leaves its id in them.
            open = &untraced - &self.spec.traced_events(recorded_tables(reference));
        }
        let mut candidates = vec![untraced];
        for request in open.iter().take(MAX_OPEN) {
            let toggled = Requests::from([*request]);
            let others = Vec::from_iter(candidates.iter().map(|unsent| unsent ^ &toggled));
            candidates.extend(others);
        }
        (candidates, open.len() <= MAX_OPEN)
    }

    /// `None` if those fault-free runs do not exist.
    fn compare_without(&self, unsent: &Requests) -> Option<Outcome<'a>> {
        let ids = self.spec.references_without(unsent)?;
        let [first, second] = ids.map(|id| self.source.load_whole(&id)?.ok());
        let references = [first?, second?];
        let [first, second] = [references[0].as_ref(), references[1].as_ref()];
        let (finding, attribution) =
            self.spec.compare(self.history, [first, second], self.is_ordered, self.names);
        let failed_without_faults = &failed_requests(first) | &failed_requests(second);
        let not_comparable = &failed_without_faults - &failed_requests(self.history);
        let surplus = self.topic_with_surplus([first, second]);
        let mut outcome = Outcome { references, finding, attribution, needs_runs_without: None };
        if unsent.is_empty() {
            return Some(outcome);
        }
        let is_equal = outcome.result() == FindingResult::Holds;
        let has_trace = !self.spec.traced_events(recorded_tables(self.history)).is_disjoint(unsent);
        if !not_comparable.is_empty() && (is_equal || !has_trace) {
            let reason = format!("{} failed in a fault-free run", format_requests(&not_comparable));
            return Some(self.undecided(outcome, reason));
        }
        let Some(topic) = surplus.filter(|_| is_equal) else { return Some(outcome) };
        let published = &self.spec.traced_events([topic].into_iter()) & unsent;
        if published.is_empty() {
            let reason = format!(
                "{} has a further message without an event id, which may be a copy or the effect \
                 of a failed request",
                topic.label()
            );
            return Some(self.undecided(outcome, reason));
        }
        let mut tally = self.spec.tally();
        tally.count_item();
        for event in published.into_iter().map(event_id) {
            tally.fail_with_reason(&event, format!("published to {}", topic.label()));
        }
        outcome.finding = tally.finish("a part of the effect");
        Some(outcome)
    }

    /// Messages that differ only in generated values look like copies, which a topic may have.
    fn topic_with_surplus(&self, references: [&History; 2]) -> Option<&Table> {
        let count_distinct = |topic: &Table| {
            let messages = rows(topic).iter().map(|row| &row.values);
            BTreeSet::from_iter(messages.filter(|values| !values.contains_key(EVENT_COLUMN))).len()
        };
        recorded_tables(self.history).find(|topic| {
            let has_fewer =
                |run: &History| count_distinct(&version_in(run, topic)) < count_distinct(topic);
            topic.kind == TableKind::Output
                && self.spec.judges(topic)
                && references.into_iter().all(has_fewer)
        })
    }

    fn undecided(&self, outcome: Outcome<'a>, reason: String) -> Outcome<'a> {
        let (finding, attribution) = self.spec.undecided(Incomparable::OpenRequest(reason));
        Outcome { finding, attribution, ..outcome }
    }
}
