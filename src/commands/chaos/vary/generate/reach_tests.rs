//! Tests that seeds reach every part of the space, and combine what real bugs have needed.

use std::collections::BTreeSet;

use super::tests::{kafka_space, pulsar_space};
use super::{Case, Owner, Space, case};
use crate::checks::spec::interaction::Action as Handling;
use crate::checks::spec::script::{Action, Step};
use crate::commands::chaos::vary::seeds::BLOCK_SIZE;
use crate::commands::chaos::vary::traits::{self, Trait};
use crate::suite::definition::model::SubscriptionType;

fn sample(space: &Space) -> Vec<Case> {
    (1..=5000).map(|seed| case(space, seed)).collect()
}

/// In at least one of 500 seeds.
fn assert_reached(cases: &[Case], name: &str, has_it: impl Fn(&Case) -> bool) {
    let count = cases.iter().filter(|case| has_it(case)).count();
    assert!(count * 500 >= cases.len(), "{name}: {count} of {} seeds", cases.len());
}

fn faults<'a>(
    case: &'a Case,
    method: &'a str,
    handlings: &'a [Handling],
) -> impl Iterator<Item = &'a Step> {
    case.steps.iter().filter(move |step| {
        step.fault.iter().any(|fault| fault.method == method && handlings.contains(&fault.action))
    })
}

fn is_busy(case: &Case) -> bool {
    let is_paced = |step: &Step| step.action.sends() && step.background && step.count > Some(50);
    case.steps.iter().any(is_paced)
}

#[test]
fn seeds_draw_the_whole_space() {
    for space in [kafka_space(), pulsar_space()] {
        let drawn: BTreeSet<Trait> = sample(&space).iter().flat_map(traits::of_case).collect();
        let mut missing = &traits::of_space(&space) - &drawn;
        // A few errors belong to one rare request.
        missing.retain(|one| !matches!(one, Trait::Error(_)));
        assert!(missing.is_empty(), "{missing:?}");
    }
}

#[test]
fn kafka_seeds_combine_load_members_and_faults() {
    let cases = sample(&kafka_space());
    assert_reached(&cases, "an overtaken end of a transaction", |case| {
        faults(case, "EndTxn", &[Handling::DeliverLate]).any(|step| step.count.is_some())
    });
    assert_reached(&cases, "lasting partial metadata", |case| {
        faults(case, "Metadata", &[Handling::LastingError]).any(|step| step.ms > Some(500))
    });
    assert_reached(&cases, "a retry under load", |case| {
        is_busy(case) && faults(case, "Produce", &[Handling::LoseResponse]).next().is_some()
    });
    assert_reached(&cases, "a busy cluster", |case| {
        is_busy(case) && case.nodes > 1 && case.partitions > case.nodes
    });
    assert_reached(&cases, "a large group", |case| case.most_consumers() >= 10 && case.topics > 3);
    assert_reached(&cases, "a busy share group", |case| {
        case.subscription == SubscriptionType::ShareGroup
            && is_busy(case)
            && case.most_consumers() > 1
    });
}

#[test]
fn pulsar_seeds_close_clients_that_have_pending_work() {
    let cases = sample(&pulsar_space());
    let stalls = [Handling::NoResponse, Handling::Timeout, Handling::Delay];
    assert_reached(&cases, "a stalled close after a stalled send", |case| {
        ["Send", "CloseProducer"]
            .iter()
            .all(|method| faults(case, method, &stalls).next().is_some())
    });
    assert_reached(&cases, "a close as the nack timer fires", |case| {
        let delay_ms = number(case, Owner::Consumer, "nack_delay_ms");
        case.steps.windows(3).any(|steps| {
            let is_timed =
                steps[1].ms.zip(delay_ms).is_some_and(|(ms, delay)| ms.abs_diff(delay) <= 5);
            steps[0].action.nacks() && is_timed && steps[2].action == Action::CloseConsumer
        })
    });
    assert_reached(&cases, "several consumers that dead-letter", |case| {
        let nacks = case.steps.iter().filter(|step| step.action.nacks()).count() as u32;
        case.most_consumers() > 1 && case.max_deliveries.is_some_and(|limit| nacks >= limit)
    });
}

fn number(case: &Case, owner: Owner, name: &str) -> Option<u32> {
    case.options().get(owner, name)?.parse().ok()
}

#[test]
fn limits_occur_in_both_orders_unless_the_library_requires_one() {
    let cases = sample(&kafka_space());
    let timers = |case: &Case| {
        number(case, Owner::Producer, "linger.ms").zip(number(
            case,
            Owner::Consumer,
            "heartbeat.ms",
        ))
    };
    assert_reached(&cases, "below", |case| timers(case).is_some_and(|(one, other)| one < other));
    assert_reached(&cases, "above", |case| timers(case).is_some_and(|(one, other)| one > other));
    for case in &cases {
        let buffer = number(case, Owner::Producer, "buffer.memory");
        assert!(buffer.is_none() || number(case, Owner::Producer, "batch.size") <= buffer);
    }
}

#[test]
fn no_seed_has_an_invalid_combination() {
    for case in [kafka_space(), pulsar_space()].iter().flat_map(sample) {
        let script = case.script();
        let is_share_group = case.subscription == SubscriptionType::ShareGroup;
        assert!(!script.has_transactions() || !script.producer.contains_key("acks"));
        assert!(!is_share_group || script.consumer.is_empty());
        if case.subscription == SubscriptionType::Exclusive || script.uses(Action::Assign) {
            assert!(case.most_consumers() <= 1 && !script.uses(Action::Subscribe));
        }
        for step in &case.steps {
            assert!(step.action.is_available(case.broker, is_share_group), "{step:?}");
            assert!(case.allows(step.action) && step.count != Some(0), "{step:?}");
            assert!(step.fault.iter().all(|fault| fault.check(case.broker).is_ok()), "{step:?}");
        }
    }
}

#[test]
fn the_slow_seeds_of_a_block_share_their_servers_and_restarts() {
    let mut space = kafka_space();
    space.servers.upgrades = true;
    let mut cases: Vec<Case> = (1..=BLOCK_SIZE).map(|seed| case(&space, seed)).collect();
    cases.retain(Case::needs_own_server);
    assert!(cases.len() as u64 <= BLOCK_SIZE / 10 && cases.iter().all(|case| case.nodes == 3));
    let mut steps: Vec<_> = cases.iter().flat_map(Case::server_sequence).collect();
    steps.dedup();
    assert!(matches!(steps[..], [(Action::RollBrokers, _)]), "{steps:?}");
}
