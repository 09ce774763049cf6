//! Tests that seeds are valid, short and varied.

use std::collections::BTreeSet;
use std::path::Path;

use super::*;
use crate::checks::spec::script::{Action, CAPABILITY, Script, Step};
use crate::commands::chaos::vary::case::suite as suite_of;
use crate::commands::chaos::vary::seeds::BLOCK_SIZE;
use crate::commands::generated;
use crate::commands::planning::{self, worker_dirs};
use crate::names::BrokerKind;
use crate::plan::Request;
use crate::suite;
use crate::suite::definition::manifest::ClientManifest;
use crate::suite::definition::model::SubscriptionType;

const PULSAR_CLIENT: &str = "
library: example
version: 2.0.0
capabilities: [scripted_calls, shared, key_shared, failover, exclusive, dead_letter_policy,
               retry_topic, negative_ack, cumulative_ack, chunking]
releases:
  versions: '>=1.0'
  resolve: [resolve]
  lacks: [{versions: '<2.0', options: [compression], reason: old, url: 'https://example.org'}]
vary:
  calls: [flush, ack_id, ack_cumulative, nack, nack_id, retry, redeliver_all, pause, resume]
  thread_safe: [send, ack, nack]
  features:
    batching: {producer: {batch_size: 2..100 messages}, excludes: [chunking]}
    chunking: {producer: {chunking: true}, needs: [chunking]}
    compression: {producer: {compression: lz4 | zstd}}
    ack_grouping: {consumer: {ack_group_ms: 10..3000 ms}}
    nack_delay: {consumer: {nack_delay_ms: 100..4000 ms}}
    queue: {consumer: {receiver_queue: 1..50 messages}}
";

const KAFKA_CLIENT: &str = "
library: example
version: 2.0.0
capabilities: [scripted_calls, scripted_topics, share_groups]
options:
  either: {client.id: text, request.timeout.ms: 0..}
  producer: {acks: all | 1, enable.idempotence: true | false, linger.ms: 0.., queue.ms: 0..,
             delivery.timeout.ms: 0.., batch.size: 0.., buffer.memory: 0..}
  consumer: {heartbeat.ms: 0.., group.protocol: classic | consumer, assignors: text}
vary:
  calls: [flush, commit_async, commit_position, seek, nack, reject, subscribe, assign,
          begin_transaction, send_offsets, commit_transaction, abort_transaction]
  producer: {request.timeout.ms: 5000, delivery.timeout.ms: 10000}
  features:
    linger: {producer: {linger.ms: 0..100 ms up to 900}}
    batch: {producer: {batch.size: 1..4096 bytes}}
    buffer: {producer: {buffer.memory: 2048..8192 bytes}}
    leader_acks: {producer: {acks: 1, enable.idempotence: false}, not_in: [transactions]}
    heartbeat: {consumer: {heartbeat.ms: 300..500 ms}, not_in: [share_group]}
    protocol: {consumer: {group.protocol: consumer}, excludes: [heartbeat], not_in: [share_group]}
  orders: [linger.ms + request.timeout.ms <= delivery.timeout.ms, batch.size <= buffer.memory]
  aliases: {queue.ms: linger.ms}
";

pub(in crate::commands::chaos::vary) fn kafka_client() -> ClientManifest {
    suite::loading::parse::parse_document(KAFKA_CLIENT).expect("a client")
}

pub(in crate::commands::chaos::vary) fn kafka_space() -> Space {
    Space::common_to(BrokerKind::Kafka, &kafka_client(), None).expect("a space")
}

fn client() -> ClientManifest {
    suite::loading::parse::parse_document(PULSAR_CLIENT).expect("a client")
}

pub(in crate::commands::chaos::vary) fn pulsar_space() -> Space {
    Space::common_to(BrokerKind::Pulsar, &client(), None).expect("a space")
}

#[test]
fn a_seed_always_gives_the_same_scenario() {
    let space = pulsar_space();
    assert_eq!(case(&space, 7), case(&space, 7));
    assert_ne!(case(&space, 7).steps, case(&space, 8).steps);
    assert_eq!(case(&space, 1).server, case(&space, BLOCK_SIZE).server);
    assert_ne!(case(&space, BLOCK_SIZE).server, case(&space, BLOCK_SIZE + 1).server);
}

#[test]
fn a_feature_or_call_that_either_version_lacks_is_never_drawn() {
    let mut old = client();
    old.version = String::from("1.0.0");
    old.capabilities.retain(|name| name != "chunking" && name != "retry_topic");
    for (subject, reference) in [(&client(), &old), (&old, &client())] {
        let space = Space::common_to(BrokerKind::Pulsar, subject, Some(reference)).expect("valid");
        assert!(space.spec.features.keys().eq(["ack_grouping", "batching", "nack_delay", "queue"]));
        assert!(!space.spec.calls.contains(&Action::Retry));
    }
}

#[test]
fn the_seeds_of_every_shipped_client_are_small_and_supported() {
    let workers = worker_dirs::manifests(Path::new("fixtures/workers"), "").expect("manifests");
    let seeds: Vec<u64> = (1..=120).map(|index| index * 37).collect();
    let mut tested = 0;
    for (manifest, dir) in workers.iter().filter(|(manifest, _)| manifest.is_usual) {
        for (broker, client) in &manifest.clients {
            if !client.capabilities.iter().any(|name| name == CAPABILITY) {
                continue;
            }
            let space = Space::common_to(*broker, client, None).expect("a space");
            let cases = cases(&space, &seeds);
            assert!(cases.iter().all(|(_, case)| case.events() <= 2500));
            let text = suite_of(&cases);
            let names = ["a.yaml", "b.yaml", "c.yaml", "d.yaml"];
            let mut files: Vec<_> = names.into_iter().zip(text.split("---\n")).collect();
            files.push(("pins.yaml", generated::default_pins()));
            planning::validate_texts(&files, dir).expect("a valid suite");
            let planned =
                planning::plan_loaded(&suite::load_texts(&files), dir, Request::default());
            let cells = planned.expect("a plan").plan.cells;
            assert_eq!(cells.len(), seeds.len(), "{}", client.library);
            assert!(cells.iter().all(|cell| cell.unsupported.is_none()), "{}", client.library);
            tested += 1;
        }
    }
    assert_eq!(tested, 8);
}

/// Whether a case has some ingredient.
type Trait = Box<dyn Fn(&Case) -> bool>;

fn has_action(action: Action) -> Trait {
    Box::new(move |case: &Case| case.steps.iter().any(|step| step.action == action))
}

fn has_feature(name: &'static str) -> Trait {
    Box::new(move |case: &Case| case.features.contains_key(name))
}

fn has_subscription(kind: SubscriptionType) -> Trait {
    Box::new(move |case: &Case| case.subscription == kind)
}

fn is_well_below(lower: &'static str, higher: &'static str) -> Trait {
    Box::new(move |case: &Case| {
        let Script { mut producer, consumer, .. } = case.script();
        producer.extend(consumer);
        let value = |name: &str| producer.get(name).and_then(|text| text.parse::<u32>().ok());
        value(lower).zip(value(higher)).is_some_and(|(lower, higher)| 2 * lower <= higher)
    })
}

/// Features, calls, faults, subscription types and relations between limits. Any one of each kind
/// is compatible with those of the other kinds.
fn traits_by_kind() -> [Vec<Trait>; 5] {
    use Action::{AckId, Disconnect, Flush, Nack, NackId, RedeliverAll, Unload};
    use SubscriptionType::{Exclusive, Failover, KeyShared, Shared};
    [
        ["batching", "compression", "ack_grouping", "queue"].map(has_feature).into(),
        [Flush, AckId, Nack, NackId, RedeliverAll].map(has_action).into(),
        [Disconnect, Unload].map(has_action).into(),
        [Shared, KeyShared, Failover, Exclusive].map(has_subscription).into(),
        vec![
            is_well_below("nack_delay_ms", "ack_group_ms"),
            is_well_below("ack_group_ms", "nack_delay_ms"),
            is_well_below("receiver_queue", "batch_size"),
        ],
    ]
}

/// For each choice of three traits of different kinds, the number of cases that have all three.
fn triple_counts(cases: &[Case]) -> Vec<usize> {
    let mut matches: Vec<(usize, Vec<bool>)> = Vec::new();
    for (kind, traits) in traits_by_kind().iter().enumerate() {
        for has_trait in traits {
            matches.push((kind, cases.iter().map(has_trait).collect()));
        }
    }
    let mut counts = Vec::new();
    for (first_kind, first) in &matches {
        for (second_kind, second) in matches.iter().filter(|(kind, _)| kind > first_kind) {
            for (_, third) in matches.iter().filter(|(kind, _)| kind > second_kind) {
                let has_all = |index: &usize| first[*index] && second[*index] && third[*index];
                counts.push((0..cases.len()).filter(has_all).count());
            }
        }
    }
    counts
}

#[test]
fn any_three_ingredients_meet_in_a_fair_share_of_the_seeds() {
    let space = pulsar_space();
    let cases: Vec<Case> = (1..=6000).map(|seed| case(&space, seed)).collect();
    let mut counts = triple_counts(&cases[..600]);
    counts.sort_unstable();
    assert!(counts[counts.len() / 20] >= 1, "more than 5% never occur: {counts:?}");
    assert!(counts[counts.len() / 2] >= 5, "the median is too low: {counts:?}");
    assert!(triple_counts(&cases).into_iter().all(|count| count >= 5));
}

#[test]
fn some_seeds_wait_between_a_nack_and_the_next_receive() {
    let space = pulsar_space();
    let is_slow = |steps: &[Step]| {
        steps[0].action.nacks() && steps[1].action == Action::Wait && steps[2].action.receives()
    };
    let slow_seeds = (1..=1600).filter(|seed| case(&space, *seed).steps.windows(3).any(is_slow));
    assert!(slow_seeds.count() >= 20);
}

#[test]
fn sizes_are_drawn_around_the_limits() {
    let space = pulsar_space();
    let mut count_offsets: BTreeSet<i64> = BTreeSet::new();
    let mut chunked_seeds = 0;
    for case in (1..=500).map(|seed| case(&space, seed)) {
        let number = |text: &String| text.parse::<i64>().expect("a number");
        let sends: Vec<&Step> = case.steps.iter().filter(|step| step.action.sends()).collect();
        if let Some(batch_size) = case.script().producer.get("batch_size").map(number) {
            let counts = sends.iter().filter_map(|step| step.count);
            count_offsets.extend(counts.map(|count| i64::from(count) - batch_size));
        }
        let limit = number(&case.server[broker_options::MAX_MESSAGE_SIZE]);
        let is_large = sends.iter().any(|step| step.bytes.map(i64::from) > Some(limit));
        if is_large && case.features.contains_key("chunking") {
            assert!(!case.features.contains_key("batching"));
            chunked_seeds += 1;
        }
    }
    assert!(count_offsets.is_superset(&BTreeSet::from([-1_i64, 0, 1])), "{count_offsets:?}");
    assert!(chunked_seeds >= 40, "{chunked_seeds}");
}
