//! A model of what a broker and its client promise, which judges the history of a script.
//!
//! The runner sees only intervals: a call ran at some time between its two records. Each rule
//! therefore fails only if no order of events within those intervals would keep the promise.

mod acks;
mod calls;
mod dead_letters;
mod delivery;
mod order;
mod redelivery;
#[cfg(test)]
mod tests;
mod trace;
mod triggers;

use self::trace::Trace;
use self::triggers::Triggers;
use super::finding::{Tally, format_count};
use super::{Finding, FindingResult};
use crate::evidence::History;
use crate::names::{BrokerKind, EvidenceSource};

/// The facts about a unit that decide what is promised, apart from the clients' own options.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Setup {
    pub(crate) broker: BrokerKind,
    /// A Pulsar `shared` or `key_shared` subscription, which redelivers single entries.
    pub(crate) is_shared: bool,
    /// Whether the Pulsar broker stores the ACKs of single messages in a batch.
    pub(crate) has_batch_index_ack: bool,
    pub(crate) max_deliveries: Option<u32>,
}

struct Promise {
    name: &'static str,
    statement: &'static str,
    /// What the rule counts.
    item: &'static str,
    rule: fn(&Trace<'_>, &Triggers<'_>, &mut Tally),
}

const PROMISES: [Promise; 11] = [
    Promise {
        name: "delivered",
        statement: "every confirmed publish is delivered unchanged, before it is committed",
        item: "publish result",
        rule: |trace, _, tally| delivery::delivered(trace, tally),
    },
    Promise {
        name: "redelivered",
        statement: "a message that is not acknowledged is redelivered or dead-lettered",
        item: "unacknowledged message",
        rule: |trace, _, tally| delivery::redelivered(trace, tally),
    },
    Promise {
        name: "dead_lettered",
        statement: "a message goes to the DLQ unchanged, after exactly its allowed attempts",
        item: "message",
        rule: dead_letters::dead_lettered,
    },
    Promise {
        name: "stays_acknowledged",
        statement: "a message is not redelivered or dead-lettered after a confirmed ACK",
        item: "confirmed ACK",
        rule: acks::stays_acknowledged,
    },
    Promise {
        name: "no_needless_redelivery",
        statement: "a redelivery has a cause: a nack, timeout, seek, rebalance or, on Pulsar, \
                    fault",
        item: "message",
        rule: redelivery::no_needless_redelivery,
    },
    Promise {
        name: "nack_delay",
        statement: "a nacked message is not redelivered before the nack delay",
        item: "redelivered nack",
        rule: redelivery::nack_delay,
    },
    Promise {
        name: "ordered",
        statement: "a key's messages are stored in order, and a partition is delivered in order",
        item: "message",
        rule: order::ordered,
    },
    Promise {
        name: "flushed",
        statement: "no publish is pending after a flush or a close",
        item: "message",
        rule: |trace, _, tally| calls::flushed(trace, tally),
    },
    Promise {
        name: "backlog_cleared",
        statement: "no backlog remains once a consumer has acknowledged all that it receives",
        item: "subscription",
        rule: |trace, _, tally| delivery::backlog_cleared(trace, tally),
    },
    Promise {
        name: "calls_return",
        statement: "every call returns, and every publish gets a result",
        item: "call",
        rule: |trace, _, tally| calls::calls_return(trace, tally),
    },
    Promise {
        name: "calls_succeed",
        statement: "a call fails only after a fault, a failed publish or a rebalance",
        item: "call",
        rule: |trace, _, tally| calls::calls_succeed(trace, tally),
    },
];

pub(crate) const NAMES: [&str; PROMISES.len()] = {
    let mut names = [""; PROMISES.len()];
    let mut index = 0;
    while index < names.len() {
        names[index] = PROMISES[index].name;
        index += 1;
    }
    names
};

/// One finding for each promise that the script has put to the test.
pub(crate) fn examine(setup: &Setup, history: &History) -> Vec<Finding> {
    let trace = Trace::new(*setup, history);
    let triggers = Triggers::of(&trace);
    let mut findings = Vec::new();
    for promise in &PROMISES {
        let expected = promise.statement.to_owned();
        let mut tally = Tally::new(promise.name, expected, EvidenceSource::Claimed);
        (promise.rule)(&trace, &triggers, &mut tally);
        if tally.is_empty() {
            continue;
        }
        let summary = format!("{} checked", format_count(tally.item_count(), promise.item));
        findings.push(tally.finish(summary));
    }
    // A hang or a crash ends the script, which explains the evidence that is missing.
    let has_violation = findings.iter().any(|finding| finding.result == FindingResult::Violated);
    if trace.ended_early() && has_violation {
        findings.retain(|finding| finding.result != FindingResult::Indeterminate);
    }
    findings
}
