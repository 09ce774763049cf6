//! Shows that the matrix misses no combination, for services with random interactions.

use std::collections::BTreeSet;

use super::*;
use crate::checks::service::StateSpec;
use crate::checks::spec::chaos::schedule::SplitMix64;
use crate::checks::spec::interaction::Action;
use crate::commands::try_command::coverage::Coverage;
use crate::commands::try_command::samples::Samples;
use crate::commands::try_command::scenarios::{Candidate, Scenarios};
use crate::commands::try_command::selection::{Choice, Selection};
use crate::names::BrokerKind;
use crate::names::interaction::Dependency::{self, Broker, Database, Http, Tcp};
use crate::names::interaction::Interaction;
use crate::names::interaction::Operation::{self, Acknowledge, Commit, Deliver, Read, Write};
use crate::plan::shard::Shard;
use crate::suite::definition::program::ServiceSpec;

pub(in crate::commands::try_command) fn service(has_roles: bool) -> Service {
    let role = has_roles.then(ServiceSpec::default);
    Service {
        broker: BrokerKind::Kafka,
        consumer: ServiceSpec { poison: has_roles.then(String::new), ..ServiceSpec::default() },
        entry: "consumer",
        others: Vec::new(),
        redriver: role.clone(),
        relay: role.clone(),
        producer: role,
        state: StateSpec::default(),
        events: 10,
        samples: Samples::new(Vec::new(), 10),
        is_template: true,
        can_hold_back: !has_roles,
        can_choose_partition: !has_roles,
        has_default_producer: !has_roles,
        volume: None,
        old_version: None,
        upgrade: None,
        load: Default::default(),
        nodes: 1,
        is_share_consumer: false,
        deadline_s: 180,
        outage_s: 10,
        secrets: Vec::new(),
    }
}

fn step(worker: &str, dependency: Dependency, operation: Operation, object: &str) -> Step {
    let any = Interaction::any(worker, dependency, operation);
    Step::typical(Interaction { object: object.to_owned(), ..any }, (1..=10).collect())
}

pub(in crate::commands::try_command) fn random_behaviour(
    service: &Service,
    seed: u64,
) -> Behaviour {
    let mut random = SplitMix64(seed);
    let mut pick = |count: usize| random.below(count as _) as usize;
    let mut behaviour = Behaviour::typical(service);
    behaviour.has_group = pick(4) > 0;
    behaviour.is_exclusive = pick(4) == 0;
    behaviour.timeouts_ms = [vec![], vec![6000], vec![6000, 45_000], vec![45_000]][pick(4)].clone();
    behaviour.normal.steps.clear();
    for index in 0..=pick(8) {
        let worker = ["consumer", "consumer", "consumer", "relay", "producer"][pick(5)];
        let dependency = [Broker, Database, Http, Tcp][pick(4)];
        let operation = dependency.operations()[pick(dependency.operations().len())];
        let mut step = step(worker, dependency, operation, "object");
        if dependency == Tcp || dependency == Database && pick(2) == 0 {
            step.interaction.server = String::from("store");
        }
        let nth = index as u32 + 1;
        behaviour.normal.steps.push(Step {
            nth,
            has_ids: pick(4) > 0,
            is_per_event: pick(2) > 0,
            ..step
        });
    }
    behaviour
}

#[test]
fn a_rarer_statement_gets_its_own_fault_and_leaves_the_usual_name_alone() {
    let service = service(false);
    let mut behaviour = Behaviour::typical(&service);
    for (statement, is_per_event) in [("upsert", true), ("insert", false)] {
        let mut write = step("consumer", Database, Write, "labels");
        statement.clone_into(&mut write.interaction.statement);
        let events = BTreeSet::new();
        behaviour.normal.steps.insert(1, Step { has_ids: false, is_per_event, events, ..write });
    }
    let candidates = Scenarios { service: &service, behaviour: &behaviour }.candidates();
    for (name, statement, event) in
        [("error-write-labels", "upsert", Some(7)), ("error-write-labels-2", "insert", None)]
    {
        let candidate = candidates.iter().find(|one| one.name == name).expect(name);
        let fault = candidate.scenario.faults[0].as_interaction().expect("a fault");
        assert!(candidate.is_default, "{name}");
        assert_eq!((fault.at.statement.as_str(), fault.event), (statement, event));
    }
}

#[test]
fn each_combination_runs_has_an_equivalent_that_runs_cannot_occur_or_is_listed() {
    let service = service(true);
    for seed in 0..60 {
        let behaviour = random_behaviour(&service, seed);
        let scenarios = Scenarios { service: &service, behaviour: &behaviour };
        let entries = Selection::default().apply(scenarios.candidates());
        let choice_of = |name: String| {
            entries.iter().find(|entry| entry.candidate.name == name).map(|entry| entry.choice)
        };
        let ids: BTreeSet<_> = entries.iter().map(|entry| &entry.candidate.scenario.id).collect();
        assert_eq!(ids.len(), entries.len(), "seed {seed}");
        let untested = Coverage { scenarios, entries: &entries }.gaps();
        let matrices = Matrix::all(&service, &behaviour);
        let normal =
            matrices.iter().filter(|matrix| matches!(matrix.flow.setting, Setting::Normal));
        let steps: usize = normal.map(|matrix| matrix.flow.steps.len()).sum();
        assert_eq!(steps, behaviour.normal.steps.len());
        for matrix in matrices {
            for combination in matrix.combinations() {
                let choice = choice_of(matrix.name(combination));
                let is_accounted_for = match matrix.status(combination) {
                    Status::Runs => choice == Some(Choice::Selected),
                    Status::EquivalentTo(other) => {
                        choice == Some(Choice::Equivalent)
                            && choice_of(matrix.name(other)) == Some(Choice::Selected)
                    }
                    Status::Deferred => false,
                    Status::LeftOut(Obstacle::LongTimeout) => {
                        untested.iter().any(|gap| gap.contains("timeout of 45 s"))
                    }
                    Status::LeftOut(Obstacle::CannotOccur(_)) => choice.is_none(),
                    Status::LeftOut(Obstacle::Untested { subject, reason }) => {
                        untested.contains(&format!("{subject} ({reason})"))
                    }
                };
                assert!(is_accounted_for, "seed {seed}: {}", matrix.name(combination));
            }
        }
    }
}

#[test]
fn every_action_is_in_the_matrix_or_has_a_reason() {
    let mut actions: BTreeSet<Action> = Disruption::ALL.map(Disruption::action).into();
    // A late request tests the client library and the broker, which a service cannot fix.
    assert!(actions.insert(Action::DeliverLate));
    // A slow server matters only to a large volume, whose scenario has it.
    assert!(actions.insert(Action::Pause));
    // While an event is handled, a takeover includes the eviction.
    assert!(actions.insert(Action::Evict));
    // It needs a cluster, so only `leader-move` has it.
    assert!(actions.insert(Action::MoveLeader));
    let schema = schemars::schema_for!(Action);
    let variants = schema.get("oneOf").and_then(|list| list.as_array()).expect("variants");
    assert_eq!(actions.len(), variants.len());
}

/// The scenarios of a consumer with these database requests.
/// An object in a store is `SERVER/OBJECT`, and one with a method is `OBJECT METHOD`.
fn candidates(requests: &[(Operation, &str)]) -> Vec<Candidate> {
    let service = service(false);
    let mut behaviour = Behaviour::typical(&service);
    let steps = &mut behaviour.normal.steps;
    *steps = vec![step("consumer", Broker, Deliver, "")];
    for (operation, target) in requests {
        let (server, object) = target.split_once('/').unwrap_or(("", target));
        let (object, method) = object.split_once(' ').unwrap_or((object, ""));
        let mut request = step("consumer", Database, *operation, object);
        method.clone_into(&mut request.interaction.method);
        server.clone_into(&mut request.interaction.server);
        steps.push(request);
    }
    steps.push(step("consumer", Broker, Acknowledge, ""));
    Scenarios { service: &service, behaviour: &behaviour }.candidates()
}

fn only(selectors: &str) -> Selection {
    Selection { only: selectors.split(',').map(String::from).collect(), ..Selection::default() }
}

fn selected(requests: &[(Operation, &str)], selectors: &str) -> Vec<String> {
    selected_by(&mut only(selectors), requests)
}

fn selected_by(selection: &mut Selection, requests: &[(Operation, &str)]) -> Vec<String> {
    selection.resolve(candidates(requests), |_| true);
    selection.divide(candidates(requests));
    let mut entries = selection.apply(candidates(requests));
    entries.retain(|entry| entry.choice == Choice::Selected);
    entries.into_iter().map(|entry| entry.candidate.scenario.id).collect()
}

#[test]
fn a_name_survives_an_edit_and_a_released_id_still_selects() {
    let before = [(Write, "inbox"), (Commit, "inbox"), (Write, "pay"), (Commit, "pay")];
    let after = [(Read, "inbox"), (Write, "inbox"), (Write, "pay"), (Commit, "inbox")];
    for requests in [before, after] {
        assert_eq!(selected(&requests, "error-write-pay"), ["error-write-pay"]);
        assert_eq!(selected(&requests, "statement-fails-2"), ["statement-fails-2"]);
    }
    assert_eq!(selected(&before, "killed-before-commit-inbox"), ["killed-before-commit-inbox"]);
    assert_eq!(selected(&after, "killed-before-commit-inbox"), ["killed-before-commit"]);
}

#[test]
fn a_claim_gets_faults_and_renumbers_no_other_commit() {
    let released_ids = |requests: &[(Operation, &str)]| {
        let candidates = candidates(requests).into_iter();
        Vec::from_iter(candidates.filter_map(|one| Some((one.released_id?, one.name))))
    };
    let plain = [(Commit, "jobs"), (Commit, "invoices")];
    let claiming = [plain[0], (Commit, "jobs CLAIM"), plain[1]];
    assert_eq!(released_ids(&claiming), released_ids(&plain));
    let by_default = selected_by(&mut Selection::default(), &claiming);
    assert!(by_default.contains(&String::from("killed-after-commit-jobs-claim")), "{by_default:?}");
}

#[test]
fn each_store_gets_its_own_faults_and_released_ids_stay_with_postgres() {
    let in_cache = [(Write, "cache/a"), (Commit, "cache/a"), (Commit, "cache/a:*")];
    let requests = [&in_cache[..], &[(Write, "pay"), (Commit, "pay")]].concat();
    let namesake = "killed-after-commit-cache-a-v2";
    assert_eq!(selected(&requests, namesake), [namesake]);
    assert_eq!(selected(&requests, "killed-after-commit-pay"), ["killed-after-commit"]);
    let outages = ["unreachable-write-cache-a", "database-outage"];
    assert_eq!(selected(&requests, "unreachable-write"), outages);
}

#[test]
fn a_lookup_does_not_shield_a_write_and_an_equivalent_runs_when_it_is_named() {
    let requests = [(Read, "pay"), (Write, "pay"), (Write, "sum"), (Commit, "pay")];
    let lasting = ["keeps-failing-read-pay", "keeps-failing", "keeps-failing-write-sum"];
    assert_eq!(selected(&requests, "keeps"), lasting);
    assert_eq!(selected(&requests, "keeps-failing-read-pay"), ["keeps-failing-read-pay"]);
    assert_eq!(selected(&requests, "keeps-failing"), ["keeps-failing"]);
    assert_eq!(selected(&requests, "sigterm-ack-early"), ["sigterm-ack-early"]);
}

#[test]
fn a_takeover_also_holds_the_first_write_after_a_read() {
    assert_eq!(selected(&ONE_COMMIT, "takeover"), ["ack-timeout"]);
    let requests = [(Write, "log"), (Read, "pay"), (Write, "pay"), (Write, "sum"), (Commit, "pay")];
    let name = "takeover-write-pay-early";
    assert_eq!(selected(&requests, "takeover"), ["ack-timeout", name]);
    let candidate = candidates(&requests).into_iter().find(|one| one.name == name).expect(name);
    let fault = candidate.scenario.faults[0].as_interaction().expect("a fault");
    // The last of the five later events has the key of the seventh.
    assert_eq!((fault.event, fault.later_events, fault.overtaken), (Some(7), Some(5), true));
}

#[test]
fn a_statement_adds_one_scenario_and_a_transaction_gets_its_own_lasting_error() {
    let count =
        |requests: &[(Operation, &str)]| selected_by(&mut Selection::default(), requests).len();
    let longer = [(Read, "pay"), (Write, "pay"), (Write, "sum"), (Commit, "pay")];
    // The third is the takeover between the read and the write.
    assert_eq!(count(&longer), count(&[(Write, "pay"), (Commit, "pay")]) + 3);
    let two = [(Write, "pay"), (Commit, "pay"), (Write, "sum"), (Commit, "sum")];
    assert_eq!(selected(&two, "keeps"), ["keeps-failing", "keeps-failing-write-sum"]);
    assert_eq!(selected(&two, "connection-lost"), ["connection-lost-1", "connection-lost-2"]);
}

#[test]
fn every_name_is_explained_and_its_short_id_has_the_same_fault() {
    let fault_of = |name: &str| {
        let lines = glossary::explain(name).expect(name);
        lines.into_iter().find(|(label, _)| *label == "fault").expect(name)
    };
    for has_roles in [false, true] {
        let mut service = service(has_roles);
        service.consumer.outputs.push(String::from("out"));
        let random = (0..10).map(|seed| random_behaviour(&service, seed));
        for behaviour in random.chain([Behaviour::typical(&service)]) {
            let scenarios = Scenarios { service: &service, behaviour: &behaviour };
            for candidate in scenarios.candidates() {
                let id = candidate.released_id.as_ref().unwrap_or(&candidate.name);
                assert_eq!(fault_of(id), fault_of(&candidate.name), "{id}");
            }
        }
    }
}

const ONE_COMMIT: [(Operation, &str); 3] = [(Write, "pay"), (Write, "sum"), (Commit, "pay")];

#[test]
fn a_full_name_selects_the_scenario_and_keeps_its_short_id() {
    assert_eq!(selected(&ONE_COMMIT, "takeover-commit-pay"), ["ack-timeout"]);
}

#[test]
fn every_name_selects_something_after_a_fix() {
    let faulty =
        [(Read, "inbox"), (Write, "inbox"), (Commit, "inbox"), (Write, "sum"), (Commit, "sum")];
    for id in selected_by(&mut Selection::default(), &faulty) {
        assert!(!selected(&ONE_COMMIT, &id).is_empty(), "{id}");
    }
    for lost in ["killed-after-commit-1", "killed-after-commit-sum"] {
        assert_eq!(
            selected(&ONE_COMMIT, lost),
            ["killed-after-commit", "killed-after-commit-pay-early"]
        );
    }
    let errors = selected(&ONE_COMMIT, "error-read-inbox");
    for id in ["error-write-pay", "error-write-sum", "commit-fails"] {
        assert!(errors.iter().any(|other| other == id), "{errors:?}");
    }
}

#[test]
fn an_unmatched_name_is_reported_and_adds_nothing_to_other_names() {
    let mut misspelled = only("error-write-pya");
    assert!(selected_by(&mut misspelled, &ONE_COMMIT).is_empty());
    assert!(misspelled.unmatched[0].to_string().contains("(nearest: error-write-pay, "));

    let mut mixed = only("published-twice,error-write-inbox");
    assert_eq!(selected_by(&mut mixed, &ONE_COMMIT), ["published-twice"]);
    assert_eq!(mixed.unmatched.len(), 1);
}

#[test]
fn the_last_failures_are_whole_names_and_each_lost_one_is_replaced() {
    let mut selection = only("killed-after-ack,killed-after-commit-sum");
    selection.is_last_failed = true;
    selection.is_thorough = true;
    assert_eq!(
        selected_by(&mut selection, &ONE_COMMIT),
        ["killed-after-commit", "killed-after-ack", "killed-after-commit-pay-early"]
    );
}

#[test]
fn a_skipped_scenario_does_not_run_whatever_selects_it() {
    let skip = vec![String::from("error-write-s"), String::from("commit-fails")];
    for mut whole in [Selection::default(), only("error")] {
        let mut without = Selection { skip: skip.clone(), ..whole.clone() };
        let rest = selected_by(&mut without, &ONE_COMMIT);
        let mut left_out = selected_by(&mut whole, &ONE_COMMIT);
        left_out.retain(|id| !rest.contains(id));
        assert!(left_out.iter().all(|id| without.skips(id)), "{left_out:?}");
        for id in ["error-write-sum", "commit-fails"] {
            assert!(left_out.iter().any(|other| other == id), "{left_out:?}");
        }
        let mut skipped = without.apply(candidates(&ONE_COMMIT));
        skipped.retain(|entry| entry.choice == Choice::Skipped);
        assert_eq!(skipped.len(), left_out.len());
    }
}

#[test]
fn a_quick_run_has_a_small_set_unless_scenarios_are_named() {
    let mut quick = Selection { is_quick: true, ..Selection::default() };
    let expected = "published-twice malformed killed-before-commit killed-before-ack new-group \
        error-write-pay error-write-sum commit-fails read-only ack-timeout traffic-log";
    assert_eq!(selected_by(&mut quick, &ONE_COMMIT).join(" "), expected);
    assert!(!quick.asks_for("replay"));
    let mut named = Selection { is_quick: true, ..only("replay") };
    assert_eq!(selected_by(&mut named, &ONE_COMMIT), ["replay"]);
}

#[test]
fn each_shard_has_a_first_round_and_then_gets_its_whole_share() {
    for number in 1..=12 {
        let shard = Shard::parse(&format!("{number}/12")).ok();
        let mut plain = Selection { shard, ..Selection::default() };
        let mut in_rounds = Selection { is_first_round: true, ..plain.clone() };
        let first = selected_by(&mut in_rounds, &ONE_COMMIT);
        let share = selected_by(&mut plain, &ONE_COMMIT);
        assert!(!first.is_empty() && first.iter().all(|id| share.contains(id)), "{first:?}");
        assert_eq!(in_rounds.of_other_shards, plain.of_other_shards);
    }
}

#[test]
fn shards_divide_the_scenarios_and_none_is_empty() {
    let in_shards = |whole: Selection| {
        let ids = ["1/3", "2/3", "3/3"].map(|text| {
            let shard = Shard::parse(text).ok();
            selected_by(&mut Selection { shard, ..whole.clone() }, &ONE_COMMIT)
        });
        ids.concat()
    };
    let mut divided = in_shards(Selection::default());
    let mut all = selected_by(&mut Selection::default(), &ONE_COMMIT);
    divided.sort();
    all.sort();
    assert_eq!(divided, all);
    assert_eq!(in_shards(only("published-twice")), ["published-twice"; 3]);
}

fn pipeline() -> (Service, Behaviour) {
    let compose = serde_json::json!({"compose": {"files": ["compose.yaml"], "service": "orders"}});
    let shared: ServiceSpec = serde_json::from_value(compose).expect("a program");
    let mut service = service(false).with_others(&["relay", "billing"].map(String::from), &shared);
    let subscriptions = serde_json::json!([{"topic": "shop.placed", "group": "billing"}]);
    service.others[1].program.subscriptions =
        serde_json::from_value(subscriptions).expect("a list");
    service.consumer.outputs.push(String::from("shop.placed"));
    let mut behaviour = Behaviour::typical(&service);
    behaviour.normal.steps = vec![
        step("relay", Broker, Operation::Publish, "shop.placed"),
        step("billing", Broker, Operation::Deliver, ""),
        step("billing", Database, Operation::Commit, "seen"),
        step("billing", Database, Operation::Commit, "totals"),
        step("billing", Broker, Operation::Acknowledge, ""),
    ];
    (service, behaviour)
}

#[test]
fn an_ack_between_services_fails_only_if_the_last_event_reaches_each_topic() {
    let (service, mut behaviour) = pipeline();
    let check_ack = |behaviour: &Behaviour, disruption: Disruption| {
        let matrices = Matrix::all(&service, behaviour);
        let billing = matrices.iter().find(|one| one.flow.worker == "billing").expect("a flow");
        let mut steps = billing.flow.steps.iter();
        let ack = steps.position(|step| step.interaction.operation == Acknowledge).expect("an ACK");
        billing.check(Combination::new(ack, disruption))
    };
    assert_eq!(check_ack(&behaviour, Disruption::Error), Ok(()));
    behaviour.partly_reached.insert(String::from("billing"));
    assert!(matches!(
        check_ack(&behaviour, Disruption::Error),
        Err(Obstacle::Untested { subject: "a failed ACK between services", .. })
    ));
    assert_eq!(check_ack(&behaviour, Disruption::KilledBefore), Ok(()));
}

#[test]
fn a_pipeline_gets_the_essential_faults_of_each_service_and_copies_between_them() {
    let (service, behaviour) = pipeline();
    let scenarios = Scenarios { service: &service, behaviour: &behaviour };
    let entries = Selection::default().apply(scenarios.candidates());
    let selected = entries.iter().filter(|entry| entry.choice == Choice::Selected);
    let ids = Vec::from_iter(selected.map(|entry| entry.candidate.scenario.id.as_str()));
    let expected = [
        "published-twice",
        "old-event",
        "replay",
        "published-twice-shop-placed",
        "old-event-shop-placed",
        "relay-killed-before-publish-shop-placed",
        "relay-killed-after-publish-shop-placed",
        "relay-error-publish-shop-placed",
        "relay-keeps-failing-publish-shop-placed-last",
        "relay-unreachable-publish-shop-placed",
        "billing-killed-before-commit-seen",
        "billing-killed-after-commit-seen",
        "billing-killed-after-commit-totals",
        "billing-response-lost-commit-seen",
        "billing-response-lost-commit-totals",
    ];
    assert_eq!(ids, expected);
    assert!(ids[3..].iter().all(|id| super::names::is_possible(id, &service)));
    assert!(entries[0].candidate.scenario.workers["billing"].is_downstream());
    let gaps = Coverage { scenarios, entries: &entries }.gaps();
    assert!(
        gaps[0].starts_with("the work of orders") && gaps[1].contains("--thorough"),
        "{gaps:?}"
    );
}

#[test]
fn only_the_broker_restart_of_a_transactional_service_has_broker_settings() {
    let service = service(false);
    let with_settings = |behaviour: &Behaviour| -> Vec<String> {
        let mut candidates = Scenarios { service: &service, behaviour }.candidates();
        candidates.retain(|candidate| !candidate.scenario.topology.server.is_empty());
        candidates.into_iter().map(|candidate| candidate.name).collect()
    };
    let mut behaviour = Behaviour::typical(&service);
    assert!(with_settings(&behaviour).is_empty());
    behaviour.normal.steps.push(step("consumer", Broker, Commit, ""));
    assert_eq!(with_settings(&behaviour), ["broker-restart"]);
}

#[test]
fn thorough_is_suggested_only_if_it_is_missing() {
    let (service, behaviour) = pipeline();
    for is_thorough in [false, true] {
        let scenarios = Scenarios { service: &service, behaviour: &behaviour };
        let entries = Selection { is_thorough, ..only("replay") }.apply(scenarios.candidates());
        let gaps = Coverage { scenarios, entries: &entries }.gaps();
        assert_ne!(gaps.concat().contains("add --thorough"), is_thorough, "{gaps:?}");
    }
}
