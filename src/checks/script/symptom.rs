//! The ways in which a promise can fail. Two violations with one symptom may be the same defect,
//! and two with different symptoms are reported separately.

use std::collections::BTreeMap;
use std::fmt::{self, Display};

use serde::Serialize;

use super::trace::{Call, Trace};
use crate::checks::finding::Tally;
use crate::checks::spec::script::Action;
use crate::names::serialized_name;

/// Identifies a violation, without its events, times or error text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Symptom {
    pub(crate) promise: &'static str,
    pub(crate) kind: SymptomKind,
    pub(crate) call: Option<Action>,
}

impl Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.promise, serialized_name(&self.kind))?;
        self.call.map_or(Ok(()), |call| write!(f, "/{call}"))
    }
}

/// `docs/suites/promises.md` describes each one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum SymptomKind {
    Lost,
    ConsumerStalled,
    AllConsumersStalled,
    PayloadChanged,
    RejectedButDelivered,
    CommittedEarly,
    TooFewAttempts,
    TooManyAttempts,
    RedeliveredAfterAck,
    DeadLetteredAfterAck,
    NotCommittedBeforeRevocation,
    NoCause,
    RedeliveredWithBatch,
    WentBack,
    StoredTwice,
    RedeliveredEarly,
    StoredOutOfOrder,
    DeliveredOutOfOrder,
    Skipped,
    StillPending,
    BacklogRemains,
    NoReturn,
    NoResult,
    NoResultAfterClose,
    LateResult,
    Crash,
    CallFailed,
    ProducerKeepsFailing,
    PublishStarved,
    AbortedRead,
    UncommittedRead,
    LostWrite,
    TornTransaction,
    AbortedOffsetsApplied,
}

/// The results of one promise. Every failure has a symptom.
pub(super) struct Results {
    promise: &'static str,
    tally: Tally,
    /// Each with its first reason.
    symptoms: BTreeMap<Symptom, String>,
}

impl Results {
    pub(super) fn new(promise: &'static str, tally: Tally) -> Self {
        Self { promise, tally, symptoms: BTreeMap::new() }
    }

    pub(super) fn into_parts(self) -> (Tally, BTreeMap<Symptom, String>) {
        (self.tally, self.symptoms)
    }

    pub(super) fn count_item(&mut self) {
        self.tally.count_item();
    }

    pub(super) fn mark_undecided(&mut self, event: &str, reason: impl Display) {
        self.tally.mark_undecided(event, reason);
    }

    pub(super) fn mark_check_undecided(&mut self, reason: impl Display) {
        self.tally.mark_check_undecided(reason);
    }

    pub(super) fn fail(&mut self, kind: SymptomKind, event: &str, reason: impl Display) {
        self.fail_after(kind, None, event, reason);
    }

    /// Fails an event because of what a call did to it.
    pub(super) fn fail_after(
        &mut self,
        kind: SymptomKind,
        call: Option<Action>,
        event: &str,
        reason: impl Display,
    ) {
        self.note(kind, call, format_args!("{event}: {reason}"));
        self.tally.fail_with_reason(event, reason);
    }

    /// Fails a call, and the events that it acts on.
    pub(super) fn fail_call(
        &mut self,
        kind: SymptomKind,
        trace: &Trace<'_>,
        call: &Call<'_>,
        problem: impl Display,
    ) {
        self.fail_check(kind, Some(call.action), format!("`{}` {problem}", call.action));
        trace.deliveries_of(call).for_each(|delivery| self.tally.fail_event(&delivery.event));
    }

    pub(super) fn fail_check(&mut self, kind: SymptomKind, call: Option<Action>, reason: String) {
        self.note(kind, call, &reason);
        self.tally.fail_check(reason);
    }

    fn note(&mut self, kind: SymptomKind, call: Option<Action>, reason: impl Display) {
        let symptom = Symptom { promise: self.promise, kind, call };
        self.symptoms.entry(symptom).or_insert_with(|| reason.to_string());
    }
}
