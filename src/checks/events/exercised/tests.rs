//! Tests the `exercised` check on short histories of three events, of which the second is poison.

use serde_json::{Value, json};

use crate::checks::FindingResult::{Holds, Indeterminate};
use crate::checks::{CheckSpec, Finding, Pin, PinSubject, Scope};
use crate::evidence::History;
use crate::evidence::event::Process;

fn process(worker: &str) -> Process {
    Process { worker: worker.to_owned(), incarnation: 1 }
}

fn ids(ordinals: &[u32]) -> Vec<String> {
    ordinals.iter().map(|ordinal| format!("e-{ordinal:04}")).collect()
}

fn batch(ordinals: &[u32], compressed: bool, chunk: bool) -> Value {
    json!({"batch_sent": {
        "process": process("producer"), "events": ids(ordinals),
        "compressed": compressed, "chunk": chunk,
    }})
}

fn plain_batch(ordinals: &[u32]) -> Value {
    batch(ordinals, false, false)
}

fn fetched(worker: &str, destination: &str, ordinals: &[u32]) -> Value {
    json!({"fetched": {
        "process": process(worker), "destination": destination, "events": ids(ordinals),
    }})
}

fn confirmed(event: &str, position: &str) -> Value {
    json!({"claim_result": {
        "process": process("producer"), "operation": "publish", "event": event,
        "outcome": "ok", "position": position,
    }})
}

/// Events 1 and 2 are in partition 0, and event 3 is in partition 1.
fn history(observations: &[Value]) -> History {
    let mut events = Vec::new();
    for (event, position) in [("e-0001", "t/0@0"), ("e-0002", "t/0@1"), ("e-0003", "t/1@0")] {
        let is_poison = event == "e-0002";
        events.push(json!({"planned": {
            "event": event, "key": "k", "payload_sha256": "", "properties": {}, "poison": is_poison,
        }}));
        events.push(confirmed(event, position));
    }
    events.extend_from_slice(observations);
    History::from_timed(events.iter().map(|event| (0, event)))
}

fn examine_with(spec: &Value, observations: &[Value], libraries: Vec<PinSubject>) -> Finding {
    let check: CheckSpec = serde_json::from_value(json!({"exercised": spec})).expect("a check");
    let pin = |subject: PinSubject| Pin { subject, version: "1".to_owned() };
    let scope = Scope {
        destinations: ["shop".to_owned()].into(),
        redriver: None,
        ack_timeout_ms: None,
        drained: true,
        faults: Vec::new(),
        pins: libraries.into_iter().map(pin).collect(),
        path: None,
        delivery_cap: 20,
    };
    check.examine(&history(observations), &scope)
}

fn examine(spec: &Value, observations: &[Value]) -> Finding {
    examine_with(spec, observations, Vec::new())
}

#[test]
fn a_batch_counts_only_for_its_own_events() {
    let spec = json!({"feature": "batching", "of": "poison"});
    assert_eq!(examine(&spec, &[plain_batch(&[1, 2]), plain_batch(&[3])]).result, Holds);
    assert_eq!(examine(&spec, &[plain_batch(&[1, 2]), plain_batch(&[2])]).result, Holds);
    let finding = examine(&spec, &[plain_batch(&[2]), plain_batch(&[1, 3])]);
    assert_eq!(finding.result, Indeterminate);
    assert_eq!(finding.expected, "each event (set `poison`) sent in a batch of 2 or more");
    let observed = "confirmed for 0 of 1 event; the scenario depends on this, so the run cannot \
                    pass; e-0002: sent alone or in a smaller batch";
    assert_eq!(finding.observed, observed);
}

#[test]
fn a_batch_must_have_the_required_size() {
    let spec = json!({"feature": "batching", "of": "poison", "batch_size": 3});
    assert_eq!(examine(&spec, &[plain_batch(&[1, 2, 3])]).result, Holds);
    assert_eq!(examine(&spec, &[plain_batch(&[1, 2]), plain_batch(&[3])]).result, Indeterminate);
}

#[test]
fn chunks_and_compression_are_told_apart() {
    for (feature, compressed, chunk, expected) in [
        ("chunking", false, true, Holds),
        ("chunking", true, false, Indeterminate),
        ("compression", true, false, Holds),
        ("compression", false, true, Indeterminate),
    ] {
        let spec = json!({"feature": feature, "of": "poison"});
        assert_eq!(examine(&spec, &[batch(&[2], compressed, chunk)]).result, expected, "{spec}");
    }
}

#[test]
fn a_history_without_traffic_is_inconclusive() {
    for feature in ["batching", "chunking", "compression", "rebalance"] {
        let finding = examine(&json!({"feature": feature, "of": "poison"}), &[]);
        assert_eq!(finding.result, Indeterminate);
        assert!(finding.observed.ends_with("e-0002: not seen by the proxy"), "{finding:?}");
    }
}

#[test]
fn at_least_counts_the_confirmed_events() {
    let batches = [plain_batch(&[1, 2]), plain_batch(&[3])];
    for (at_least, expected) in [(Some(2), Holds), (Some(3), Indeterminate), (None, Indeterminate)]
    {
        let spec = json!({"feature": "batching", "of": "all", "at_least": at_least});
        assert_eq!(examine(&spec, &batches).result, expected, "{spec}");
    }
    let too_many = json!({"feature": "batching", "of": "poison", "at_least": 2});
    assert_eq!(examine(&too_many, &batches).result, Indeterminate);
}

#[test]
fn a_rebalance_moves_the_partition_within_one_group() {
    let spec = json!({"feature": "rebalance", "of": "poison"});
    for (later_fetch, expected) in [
        (fetched("second", "shop", &[2]), Holds),
        (fetched("second", "shop", &[1]), Holds),
        (fetched("first", "shop", &[2]), Indeterminate),
        (fetched("second", "shop", &[3]), Indeterminate),
        (fetched("second", "audit", &[2]), Indeterminate),
    ] {
        let fetches = [fetched("first", "shop", &[2, 3]), later_fetch];
        assert_eq!(examine(&spec, &fetches).result, expected, "{fetches:?}");
    }
}

#[test]
fn copies_in_two_partitions_do_not_show_a_rebalance() {
    let spec = json!({"feature": "rebalance", "of": "all", "at_least": 1});
    let observations = [
        confirmed("e-0002", "t/1@1"),
        fetched("first", "shop", &[1, 2]),
        fetched("second", "shop", &[3, 2]),
    ];
    assert_eq!(examine(&spec, &observations).result, Indeterminate);
}

#[test]
fn only_the_listed_producers_need_the_feature() {
    let spec = json!({"feature": "compression", "of": "all", "producers": ["rdkafka"]});
    let client = |library: &str| PinSubject::Client(library.to_owned());
    let producer = |library: &str| PinSubject::Producer(library.to_owned());
    for (libraries, expected) in [
        (vec![client("rdkafka")], Indeterminate),
        (vec![client("kafkajs")], Holds),
        (vec![client("kafkajs"), producer("rdkafka")], Indeterminate),
        (vec![client("rdkafka"), producer("kafkajs")], Holds),
        (Vec::new(), Indeterminate),
    ] {
        let finding = examine_with(&spec, &[plain_batch(&[1, 2, 3])], libraries);
        assert_eq!(finding.result, expected, "{finding:?}");
    }
}
