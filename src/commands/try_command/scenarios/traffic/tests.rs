//! Shows that no property of traffic is missed, and when a mix is separated.

use super::*;
use crate::commands::try_command::behaviour::Behaviour;
use crate::commands::try_command::coverage::Coverage;
use crate::commands::try_command::description::Service;
use crate::commands::try_command::matrix::Obstacle;
use crate::commands::try_command::matrix::tests::{random_behaviour, service};
use crate::commands::try_command::selection::{Choice, Entry, Selection};
use crate::names::BrokerKind;

fn api() -> Service {
    let mut api = service(false);
    api.consumer.request = Some(String::from("POST http://localhost:{port}/orders"));
    api.consumer.retry_requests = true;
    api
}

fn selected_names(behaviour: &Behaviour, selection: &Selection) -> Vec<String> {
    let scenarios = Scenarios { service: &service(false), behaviour };
    let mut entries = selection.apply(scenarios.candidates());
    entries.retain(|entry| entry.choice == Choice::Selected && entry.candidate.traffic.is_some());
    entries.into_iter().map(|entry| entry.candidate.name.replace(TRAFFIC_PREFIX, "")).collect()
}

fn runs_with(entries: &[Entry], property: Property, has_crash: bool) -> bool {
    entries.iter().filter(|entry| entry.choice == Choice::Selected).any(
        |Entry { candidate, .. }| {
            candidate.traffic.as_ref().is_some_and(|run| run.traffic.has(property))
                && candidate.name.ends_with(CRASH_SUFFIX) == has_crash
        },
    )
}

#[test]
fn each_property_runs_with_and_without_a_crash_cannot_occur_or_is_listed() {
    let pulsar = Service { broker: BrokerKind::Pulsar, ..service(false) };
    let one_sample = Service { events: 1, is_template: false, ..service(false) };
    let mut tested = Vec::new();
    for service in [service(false), service(true), pulsar, one_sample, api()] {
        for seed in 0..10 {
            let mut behaviour = random_behaviour(&service, seed);
            behaviour.normal = Behaviour::typical(&service).normal;
            behaviour.may_add_keys = seed % 2 == 0;
            behaviour.survived = MIXES.map(|(mix, _)| format!("{TRAFFIC_PREFIX}{mix}")).into();
            let scenarios = Scenarios { service: &service, behaviour: &behaviour };
            let entries = Selection::default().apply(scenarios.candidates());
            let thorough = Selection { is_thorough: true, ..Selection::default() };
            let all_entries = thorough.apply(scenarios.candidates());
            let possible = MIXES.iter().flat_map(|(mix, properties)| {
                properties
                    .iter()
                    .map(|property| (*property, scenarios.check_property(mix, *property)))
            });
            let possible = Vec::from_iter(possible);
            let untested = Coverage { scenarios, entries: &entries }.gaps();
            for (property, feasibility) in possible {
                let is_accounted_for = match feasibility {
                    Ok(()) => {
                        tested.push(property);
                        let entries = if property == Compaction { &all_entries } else { &entries };
                        runs_with(entries, property, false)
                            && runs_with(&all_entries, property, true)
                    }
                    Err(Obstacle::Untested { subject, reason }) => {
                        untested.contains(&format!("{subject} ({reason})"))
                    }
                    Err(obstacle) => matches!(obstacle, Obstacle::CannotOccur(_)),
                };
                assert!(is_accounted_for, "seed {seed}: {}", property.name());
            }
        }
    }
    assert!(Property::all().all(|property| tested.contains(&property)));
}

#[test]
fn a_mix_is_separated_only_after_its_failure() {
    let mut behaviour = Behaviour::typical(&service(false));
    let only_log = Selection { only: vec![String::from("traffic-log")], ..Selection::default() };
    assert_eq!(selected_names(&behaviour, &only_log), ["log", "log-killed"]);
    behaviour.separated.insert(String::from("traffic-log"));
    let parts = ["log-backlog", "log-near-copy", "log-batches", "log-transactions"];
    assert_eq!(
        selected_names(&behaviour, &only_log),
        [&["log"], &parts[..], &["log-killed"]].concat()
    );
}

#[test]
fn a_crash_follows_only_the_traffic_that_the_service_has_survived() {
    let mut behaviour = Behaviour::typical(&service(false));
    let thorough = Selection { is_thorough: true, ..Selection::default() };
    let crash = String::from("content-killed");
    assert!(!selected_names(&behaviour, &thorough).contains(&crash));
    behaviour.survived.insert(String::from("traffic-content"));
    assert!(selected_names(&behaviour, &thorough).contains(&crash));
    assert!(!selected_names(&behaviour, &Selection::default()).contains(&crash));
    let by_prefix =
        Selection { only: vec![String::from("traffic-content")], ..Selection::default() };
    assert_eq!(selected_names(&behaviour, &by_prefix), ["content", "content-killed"]);
}

#[test]
fn a_key_shared_service_gets_a_single_batch() {
    let service = Service { broker: BrokerKind::Pulsar, ..service(false) };
    let mut behaviour = Behaviour::typical(&service);
    for is_key_shared in [false, true] {
        behaviour.is_key_shared = is_key_shared;
        let scenarios = Scenarios { service: &service, behaviour: &behaviour };
        let scenario = scenarios.with_traffic(&Traffic::from_iter([Batches]), false);
        let options = &scenario.workers["third-producer"].options[&BrokerKind::Pulsar];
        assert_eq!(options.contains_key("finish_call"), is_key_shared);
        assert_ne!(options.contains_key("batch_timeout_ms"), is_key_shared);
    }
}

#[test]
fn a_former_default_scenario_stays_in_the_saved_suite() {
    let service = service(false);
    let scenarios = Scenarios { service: &service, behaviour: &Behaviour::typical(&service) };
    let entries = Selection::default().apply(scenarios.candidates());
    for (name, is_saved) in [("traffic-load-killed", true), ("traffic-compaction", false)] {
        let entry = entries.iter().find(|entry| entry.candidate.name == name).expect(name);
        assert_eq!(entry.choice, Choice::Equivalent, "{name}");
        assert_eq!(entry.choice.saves(&entry.candidate), is_saved, "{name}");
    }
}
