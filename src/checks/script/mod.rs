//! A model of what a broker and its client promise, which judges the history of a script.
//!
//! The runner sees only intervals: a call ran at some time between its two records. Each rule
//! therefore fails only if no order of events within those intervals would keep the promise.

mod acks;
mod anomalies;
mod calls;
mod clients;
mod commits;
mod dead_letters;
mod delivery;
mod excuses;
mod offsets;
mod order;
mod periods;
mod recovery;
mod redelivery;
mod share_groups;
mod sources;
mod symptom;
#[cfg(test)]
mod tests;
mod trace;
mod transactions;
mod triggers;

use std::collections::{BTreeMap, BTreeSet};

pub(crate) use self::anomalies::{Anomaly, Diagnosis};
pub(crate) use self::share_groups::ShareGroup;
use self::sources::Source;
use self::symptom::Results;
pub(crate) use self::symptom::Symptom;
pub(crate) use self::symptom::SymptomKind;
use self::trace::Trace;
use super::finding::{Tally, format_count};
use super::{Finding, FindingResult};
use crate::checks::spec::script::Script;
use crate::evidence::History;
use crate::names::{BrokerKind, EvidenceSource};

/// The names that clients give the time after which a publish fails.
pub(crate) const PUBLISH_TIMEOUTS: [&str; 3] =
    ["delivery.timeout.ms", "message.timeout.ms", "send_timeout_ms"];

/// The facts about a unit that decide what is promised, apart from the clients' own options.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Setup {
    pub(crate) broker: BrokerKind,
    /// A Pulsar `shared` or `key_shared` subscription, which redelivers single entries.
    pub(crate) is_shared: bool,
    /// Whether the Pulsar broker stores the ACKs of single messages in a batch.
    pub(crate) has_batch_index_ack: bool,
    pub(crate) max_deliveries: Option<u32>,
    pub(crate) share_group: Option<ShareGroup>,
    pub(crate) is_cluster: bool,
}

struct Promise {
    name: &'static str,
    statement: &'static str,
    /// What the rule counts.
    item: &'static str,
    rule: fn(&Trace<'_>, &mut Results),
}

const PROMISES: [Promise; 13] = [
    Promise {
        name: "delivered",
        statement: "every confirmed publish is delivered unchanged, before it is committed",
        item: "publish result",
        rule: delivery::delivered,
    },
    Promise {
        name: "redelivered",
        statement: "a message that is not acknowledged is redelivered or dead-lettered",
        item: "unacknowledged message",
        rule: delivery::redelivered,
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
        rule: calls::flushed,
    },
    Promise {
        name: "backlog_cleared",
        statement: "no backlog remains once a consumer has acknowledged all that it receives",
        item: "subscription",
        rule: delivery::backlog_cleared,
    },
    Promise {
        name: "calls_return",
        statement: "every call returns, and every publish gets a result",
        item: "call",
        rule: calls::calls_return,
    },
    Promise {
        name: "calls_succeed",
        statement: "a call fails only because of a fault, a failed publish or a rebalance",
        item: "call",
        rule: calls::calls_succeed,
    },
    Promise {
        name: "recovers",
        statement: "while no fault is active, new publishes succeed and consumers advance",
        item: "message",
        rule: recovery::recovers,
    },
    Promise {
        name: "atomic",
        statement: "a transaction takes effect whole, and only if it is committed",
        item: "transaction",
        rule: transactions::atomic,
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
pub(crate) fn examine(setup: &Setup, script: &Script, history: &History) -> Vec<Finding> {
    let (findings, _) = apply_promises(&Trace::new(*setup, script, history));
    findings
}

fn apply_promises(trace: &Trace<'_>) -> (Vec<Finding>, BTreeMap<Symptom, String>) {
    let mut findings = Vec::new();
    let mut all_symptoms = BTreeMap::new();
    for promise in &PROMISES {
        let tally = Tally::new(promise.name, promise.statement.to_owned(), EvidenceSource::Claimed);
        let mut results = Results::new(promise.name, tally);
        (promise.rule)(trace, &mut results);
        let (tally, symptoms) = results.into_parts();
        if tally.is_empty() {
            continue;
        }
        let summary = format!("{} checked", format_count(tally.item_count(), promise.item));
        let mut finding = tally.finish(summary);
        let sources = symptoms.keys().map(|symptom| Source::of(*symptom, &trace.setup));
        let sources: BTreeSet<Source> = sources.collect();
        if !sources.is_empty() {
            let names: Vec<String> = sources.iter().map(Source::to_string).collect();
            finding.expected = format!("{} (source: {})", promise.statement, names.join(", "));
        }
        findings.push(finding);
        all_symptoms.extend(symptoms);
    }
    // A hang or a crash ends the script, which explains the evidence that is missing.
    let has_violation = findings.iter().any(|finding| finding.result == FindingResult::Violated);
    if trace.ended_early() && has_violation {
        findings.retain(|finding| finding.result != FindingResult::Indeterminate);
    }
    (findings, all_symptoms)
}
