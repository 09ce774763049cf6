//! Lists each observed risk once, with its evidence and its fix.

use super::ServiceRun;
use super::result::ObservedRisk;
use crate::checks::FindingResult;
use crate::checks::service::risks::Risk;
use crate::checks::service::risks::policy::Consequence;
use crate::names::Outcome;
use crate::reports::notices;
use crate::reports::wording::text_table;
use crate::verdict::CellReport;
use crate::verdict::notices::Notice;

pub(crate) struct Advice {
    pub(crate) headline: &'static str,
    pub(crate) fix: &'static str,
}

text_table! {
    pub(crate) fn advice(Risk) -> Advice;

    Tombstone {
        headline: "a message without a value stops the events behind it",
        fix: "Check for a null or empty value before you parse it. Skip the message or delete its \
              key, and acknowledge it.",
    }
    Malformed {
        headline: "an unparsable message stops the events behind it, or vanishes",
        fix: "Catch the parse error of each message, send that message to a DLQ, and then \
              acknowledge it.",
    }
    BlockingRetry {
        headline: "one failing event holds up other keys",
        fix: "Retry each key separately, or limit the retries and then move the event to a retry \
              topic or DLQ.",
    }
    NoTimeout {
        headline: "an HTTP request without a response is not given up",
        fix: "Set a timeout on the request, and retry with the same idempotency key. If it has a \
              longer timeout, set `--outage` above that.",
    }
    Reordering {
        headline: "events of one key overtake each other",
        fix: "While an event waits for a retry, hold back the later events of its key.",
    }
    OutputCopies {
        headline: "readers get a copy that they cannot recognise or do not expect",
        fix: "Publish each message once, with an id from its event or from the outbox. With Kafka \
              transactions, commit the consumer's offsets in the transaction.",
    }
    BadField {
        headline: "a message with one bad field stops the events behind it",
        fix: "Validate each message before you handle it. Send one that is invalid, or whose \
              values the store rejects, to a DLQ, and then acknowledge it.",
    }
    ExpiredOffset {
        headline: "the service stops or skips to the end after retention has passed its offset",
        fix: "Continue at the earliest retained record, and report the gap. If the service must \
              stop instead, make sure that this raises an alert.",
    }
    RefusedFetch {
        headline: "one refused fetch ends consumption, but not the process",
        fix: "Retry after an authorization error, or exit so that the service is restarted.",
    }
    SlowHandler {
        headline: "an event that outlasts the group's timeout is repeated without end",
        fix: "Raise the timeout above the time of your slowest batch, or keep polling and sending \
              heartbeats while a handler runs. In a share group, renew the lock.",
    }
    Interleaving {
        headline: "an event can see another one half done",
        fix: "A saga or SKIP LOCKED does this by design. Otherwise an update can be lost: read, \
              decide and write in one transaction, and lock the shared rows.",
    }
    IdleExit {
        headline: "the service exits when no event arrives for a while",
        fix: "Poll again after an empty poll. If the service is meant to exit, make sure that it \
              is also started again after exit code 0.",
    }
    ReadUncommitted {
        headline: "the consumer also reads aborted transactions",
        fix: "Set `isolation.level=read_committed`, unless no producer of the topic uses \
              transactions.",
    }
    StartLatest {
        headline: "a new subscription skips the messages that are already in the topic",
        fix: "Set the initial position to `Earliest`, or create the subscription with the topic.",
    }
    LeaderAck {
        headline: "a confirmed publish can be lost with the leader of its partition",
        fix: "Set `acks=all`, and `min.insync.replicas` to at least 2.",
    }
    Coalescing {
        headline: "a burst publishes only some messages of each key",
        fix: "Publish a message for each event. If readers need only the latest one, declare the \
              topic with `--table-topic`.",
    }
    ChangedBody {
        headline: "a request repeats an idempotency key with another body",
        fix: "Real APIs reject or ignore such a request. Send the same body in every attempt, and \
              give each operation a key of its own.",
    }
    RefusedWrite {
        headline: "an event is lost after its write was refused, without any fault",
        fix: "Correct the write or the schema. Before you acknowledge an event that cannot be \
              stored, send it to a DLQ or record its rejection.",
    }
    CrashLoss {
        headline: "an event is lost after it has crashed the service, without any fault",
        fix: "Correct the error in the service's output. Acknowledge an event only after its work, \
              and not when the client closes.",
    }
    NoEffect {
        headline: "a valid event is acknowledged without any effect",
        fix: "A filter does this by design. Otherwise handle the event, or send it to a DLQ before \
              you acknowledge it.",
    }
    ExpiringKeys {
        headline: "a fault changes keys that expire",
        fix: "That does no harm to a cache or a rate limit. If the keys are an effect, list their \
              table in `--effects`, together with your other effects.",
    }
    LateEvents {
        headline: "an event is dropped if it arrives some seconds late",
        fix: "Any restart or backlog makes events late. Compare an event's time only with the \
              times of other events, and not with your clock or the time of a write, unless it is \
              meant to expire.",
    }
}

/// Whether risks are the only failures of the cell, so that it needs no diagnosis.
pub(super) fn fails_only_by_risks(cell: &CellReport) -> bool {
    let failed = cell.findings.iter().filter(|finding| finding.result == FindingResult::Violated);
    let mut kinds = failed.map(Notice::of).peekable();
    kinds.peek().is_some() && kinds.all(|kind| kind.is_some())
}

impl ServiceRun<'_> {
    pub(super) fn risks(&self) -> Vec<ObservedRisk> {
        let mut risks = Vec::new();
        for group in notices::groups(self.report) {
            let Notice::Risk(risk) = group.notice else { continue };
            let [first, others @ ..] = group.cells.as_slice() else { continue };
            let Advice { headline, fix } = advice(risk);
            let is_denied = group.is_failure();
            let consequence = match is_denied {
                true if self.has_consequence(risk, Consequence::Fails) => Consequence::Fails,
                true => Consequence::Denied,
                false if self.has_consequence(risk, Consequence::Asks) => Consequence::Asks,
                false => Consequence::Reported,
            };
            let failures = self.with_outcome(Outcome::Fail);
            let failure = failures.iter().find(|one| is_denied && one.cell.id == first.id);
            risks.push(ObservedRisk {
                risk,
                is_denied,
                consequence,
                settings: Vec::from_iter(
                    self.allow_line(Consequence::prevents_pass).filter(|_| is_denied),
                ),
                headline: headline.to_owned(),
                evidence: group.evidence(),
                last_error: failure.and_then(|one| one.last_error.clone()),
                fix: fix.to_owned(),
                scenario: self.scenario(first),
                also_in: self.scenarios_of(others),
                rerun: self.rerun(first),
            });
        }
        risks
    }
}
