//! Finds risks: observed behaviour that hurts most services, but that a team may have chosen.
//! `policy` decides which of them prevent a pass.

mod copies;
mod evidence;
mod expiring_keys;
pub(crate) mod late_events;
pub(crate) mod policy;
pub(crate) mod refused_writes;
mod reordering;
mod settings;
pub(crate) mod skipped_events;
#[cfg(test)]
pub(super) mod tests;
mod waiting;

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub(crate) use self::evidence::Evidence;
use super::StateSpec;
use super::bad_message::BadMessage;
use super::batching::Dependence;
use super::kinds::kinds;
use super::standstill::Standstill;
use crate::checks::service::Histories;
use crate::checks::spec::FaultSpec;
use crate::evidence::History;
use crate::evidence::event::table::{Table, TableKind, topic_label};

// To add a risk, list it here, assess it in `RiskRun::assess`, choose its default in `policy`, and
// give its advice in `reports::service::risks`.
kinds! {
/// Behaviour that a team may have chosen. It fails a cell if it harms a valid event or is denied,
/// unless it is allowed.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Risk {
    /// A null value stops the events behind it.
    Tombstone => "tombstone",
    /// An unparsable value stops the events behind it, or vanishes although the service has a DLQ.
    Malformed => "malformed",
    /// One event that keeps failing holds up other keys.
    BlockingRetry => "blocking-retry",
    /// An HTTP request that gets no response is not given up.
    NoTimeout => "no-timeout",
    /// Events of one key take effect in another order than without faults.
    Reordering => "reordering",
    /// A message is published again with a new id, by a transactional producer, or without a fault.
    OutputCopies => "output-copies",
    /// A message with one bad field, or without a key, stops the events behind it.
    BadField => "bad-field",
    /// The service stops if retention has removed the record at its offset.
    ExpiredOffset => "expired-offset",
    /// The service stops consuming after a fetch was refused, but does not exit.
    RefusedFetch => "refused-fetch",
    /// An event that outlasts the group's timeout is delivered again after each attempt.
    SlowHandler => "slow-handler",
    /// The service exits with code 0 when no event arrives for a while.
    IdleExit => "idle-exit",
    /// Two events that overlap leave a state that neither of their orders gives, although each
    /// transaction is isolated.
    Interleaving => "interleaving",
    /// A Kafka consumer also reads the records of open and aborted transactions.
    ReadUncommitted => "read-uncommitted",
    /// A new Pulsar subscription would skip the messages that are already in its topic.
    StartLatest => "start-latest",
    /// A Kafka producer waits only for the leader of a partition.
    LeaderAck => "leader-ack",
    /// In a burst, an output lacks messages that a later one of their key follows.
    Coalescing => "coalescing",
    /// A request repeats an idempotency key with another body.
    ChangedBody => "changed-body",
    /// Without a fault, a write is refused, and its event is acknowledged without a trace of that.
    RefusedWrite => "refused-write",
    /// Without a fault, the service crashes at an event, and acknowledges it without any effect.
    CrashLoss => "crash-loss",
    /// Without a fault, an event is acknowledged without any effect, unlike other events.
    NoEffect => "no-effect",
    /// A fault changes Redis keys that expire like those of a cache or a rate limit.
    ExpiringKeys => "expiring-keys",
    /// An event has an effect only if its time is that of its publish, and not some seconds older.
    LateEvents => "late-events",
}
}

impl Risk {
    /// Whether `may_stop` can name it.
    pub(crate) fn is_about_stopping(self) -> bool {
        matches!(self, Self::BadField | Self::ExpiredOffset | Self::RefusedFetch)
            || matches!(self, Self::Tombstone | Self::Malformed)
    }
}

/// What one run shows about one risk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Assessment {
    NoEvidence,
    Absent,
    Observed(Evidence),
}

impl Assessment {
    /// The events that its observation names.
    pub(crate) fn events(&self) -> BTreeSet<String> {
        match self {
            Self::Observed(evidence) => evidence.events(),
            Self::NoEvidence | Self::Absent => BTreeSet::new(),
        }
    }

    /// Combines the assessments of several faults or runs. The first observation counts.
    fn strongest(assessments: impl Iterator<Item = Self>) -> Self {
        assessments.fold(Self::NoEvidence, |strongest, next| match (&strongest, &next) {
            (Self::Observed(_), _) | (_, Self::NoEvidence) => strongest,
            _ => next,
        })
    }
}

/// A run whose faults are confirmed, with the parts of its plan that risks depend on.
pub(crate) struct RiskRun<'a> {
    pub(crate) spec: &'a StateSpec,
    pub(crate) histories: Histories<'a>,
    pub(crate) faults: &'a [FaultSpec],
    /// The risk that it shows if the service stops.
    pub(crate) bad_message: Option<Risk>,
    pub(crate) is_partitioned: bool,
    pub(crate) has_idle_gap: bool,
    /// Whether the scenario itself may repeat or reorder any input, as a replay or redrive does.
    pub(crate) disturbs_input: bool,
}

impl RiskRun<'_> {
    /// A risk that `allow` can accept in one table has an assessment for each.
    pub(crate) fn assess(&self, risk: Risk) -> Vec<Assessment> {
        let faults = self.faults.iter().filter_map(FaultSpec::as_interaction);
        let assessment = match risk {
            Risk::Tombstone
            | Risk::Malformed
            | Risk::BadField
            | Risk::ExpiredOffset
            | Risk::RefusedFetch => self.assess_bad_message(risk),
            Risk::SlowHandler => Assessment::strongest(
                faults.filter_map(|fault| waiting::slow_handler(fault, self.histories.run)),
            ),
            // A plan without a burst is from a release without this risk, and keeps its report.
            Risk::IdleExit if self.spec.burst.is_none() => Assessment::NoEvidence,
            Risk::IdleExit if self.has_idle_gap && self.faults.is_empty() => {
                waiting::idle_exit(self.histories.run)
            }
            Risk::IdleExit | Risk::Interleaving => Assessment::NoEvidence,
            Risk::BlockingRetry => Assessment::strongest(
                faults.filter_map(|fault| waiting::blocking_retry(fault, self.histories)),
            ),
            Risk::NoTimeout => Assessment::strongest(
                faults.filter_map(|fault| waiting::no_timeout(fault, self.histories.run)),
            ),
            Risk::Reordering | Risk::OutputCopies if self.disturbs_input => Assessment::NoEvidence,
            Risk::Reordering if self.faults.is_empty() => Assessment::NoEvidence,
            Risk::Reordering => reordering::assess(self),
            Risk::OutputCopies => return copies::assess(self),
            Risk::Coalescing => return assess_coalescing(self.spec, self.histories.run),
            Risk::ChangedBody => return assess_bodies(self.spec, self.histories.run),
            Risk::ExpiringKeys => return expiring_keys::assess(self),
            // The serial runs show these risks, and a scenario passes only if they do.
            Risk::RefusedWrite | Risk::CrashLoss | Risk::NoEffect | Risk::LateEvents => {
                Assessment::Absent
            }
            // If a denied setting failed every scenario, it would hide the results of the faults.
            _ if !self.faults.is_empty() || self.bad_message.is_some() => Assessment::NoEvidence,
            Risk::ReadUncommitted | Risk::StartLatest | Risk::LeaderAck => {
                // Only the run itself can have a redriver.
                let histories = [self.histories.run, self.histories.first].into_iter();
                Assessment::strongest(histories.map(|history| settings::assess(risk, history)))
            }
        };
        vec![assessment]
    }

    fn assess_bad_message(&self, risk: Risk) -> Assessment {
        let is_tested = self.bad_message == Some(risk);
        let Some(bad) = is_tested.then(|| BadMessage::of(self.spec, self.histories)).flatten()
        else {
            return Assessment::NoEvidence;
        };
        let unfinished = bad.unfinished_events(self.spec);
        // A pause is harmless only if nothing but the bad message is left unacknowledged. A loop
        // counts whatever the rows show.
        let has_work_left = unfinished.is_some() || !bad.unacknowledged.is_empty();
        let is_harmful = |kind: &Standstill| has_work_left || *kind != Standstill::Stall;
        if let Some(standstill) = bad.standstill.filter(is_harmful) {
            let candidates = [unfinished.unwrap_or_default(), bad.unacknowledged];
            let waiting = candidates.into_iter().find(|events| !events.is_empty());
            let waiting = waiting.unwrap_or(bad.events);
            return Assessment::Observed(Evidence::Stopped { standstill, waiting });
        }
        let published = self.histories.run.published_positions();
        let is_published = bad.events.iter().all(|event| published.contains_key(event));
        if !is_published || unfinished.is_some() || !bad.dead_lettered.is_empty() {
            return Assessment::NoEvidence;
        }
        if let Some(event) = bad.events.intersection(&bad.dropped).next()
            && risk == Risk::Malformed
            && self.has_unused_dlq()
        {
            return Assessment::Observed(Evidence::Vanished { event: event.clone() });
        }
        Assessment::Absent
    }

    /// The value has no event id, so any new dead letter or row of an error table may be its copy.
    fn has_unused_dlq(&self) -> bool {
        let is_dlq = |table: &Table| table.kind == TableKind::Dlq;
        let may_have_copy = |[table, reference, _]: &[Table; 3]| {
            table.writes > reference.writes && (is_dlq(table) || reference.writes == 0)
        };
        super::recorded_tables(self.histories.run).any(is_dlq)
            && !self.spec.written_tables(self.histories).iter().any(may_have_copy)
    }
}

/// It counts in every scenario, because none of them compares the earlier messages. `spec` has what
/// the burst has shown.
pub(crate) fn assess_coalescing(spec: &StateSpec, history: &History) -> Vec<Assessment> {
    let is_denied = spec.deny.contains(&Risk::Coalescing);
    let is_default = spec.defaults.contains(Risk::Coalescing);
    // The plans of older releases have none of these, and keep their reports.
    let is_reported = spec.witness || is_denied || is_default;
    if !is_reported || spec.burst.is_none() {
        return Vec::new();
    }
    let is_compacted = |label: &String| {
        let mut written = history.used_names().flat_map(|used| &used.written);
        written.any(|write| write.is_compacted && topic_label(&write.topic) == *label)
    };
    let is_output = |label: &String| {
        let mut tables = super::recorded_tables(history);
        tables.any(|table| table.kind == TableKind::Output && table.label() == *label)
    };
    let mut assessments = vec![Assessment::Absent];
    for (label, dependence) in &spec.learned.batching.dependences {
        let lacks_messages = match dependence {
            Dependence::LatestPerKey => true,
            // Readers see the topic, and not the outbox that its snapshots come from.
            Dependence::Snapshots(_) => is_denied || is_default && is_output(label),
            _ => false,
        };
        let is_table = is_default && is_compacted(label);
        if lacks_messages && !is_table {
            assessments.push(Assessment::Observed(Evidence::Coalesced { table: label.clone() }));
        }
    }
    assessments
}

/// The risk `changed-body`, for each request. Older plans have a warning instead.
pub(crate) fn assess_bodies(spec: &StateSpec, history: &History) -> Vec<Assessment> {
    if !spec.defaults.contains(Risk::ChangedBody) {
        return Vec::new();
    }
    let bad_events = spec.bad_events(history);
    let mut assessments = Vec::new();
    for call in history.http_calls() {
        let events = &BTreeSet::from_iter(call.events.iter().cloned()) - &bad_events;
        // Two bad messages that lack their ids can get the same key.
        let may_be_valid = bad_events.is_empty() || !events.is_empty();
        assessments.push(if call.changes_body && may_be_valid {
            Assessment::Observed(Evidence::ChangedBody { endpoint: call.endpoint.clone(), events })
        } else {
            Assessment::Absent
        });
    }
    assessments
}
