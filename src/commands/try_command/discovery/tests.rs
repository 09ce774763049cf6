//! The settings that follow from each kind of traffic.

use super::*;
use crate::evidence::event::names::{ReadTopic, WrittenTopic};

fn words(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

/// `read` has `TOPIC` or `TOPIC:GROUP`. Each of `written` gets events.
fn usage(read: &str, written: &str) -> Usage {
    let to_read = |word: String| match word.split_once(':') {
        Some((topic, group)) => ReadTopic { topic: topic.into(), group: Some(group.into()) },
        None => ReadTopic { topic: word.clone(), group: None },
    };
    let with_events = WrittenTopic { has_events: true, after_delivery: true, ..Default::default() };
    let to_written = |topic| WrittenTopic { topic, ..with_events.clone() };
    Usage {
        read: words(read).into_iter().map(to_read).collect(),
        written: words(written).into_iter().map(to_written).collect(),
        has_effect: true,
        ..Usage::default()
    }
}

fn names(topics: &str, group: &str) -> Names {
    Names { topics: words(topics), group: words(group).pop(), ..Names::default() }
}

fn learned(given: Names, usage: &Usage) -> Rules {
    let mut rules = Rules::new(given);
    rules.learn_without_faults(usage);
    rules
}

#[test]
fn generated_and_given_names_are_not_planned_again() {
    for (given, read) in [
        (Names::default(), "{topic}:{group} settings"),
        (Names::default(), ""),
        (names("orders", "billing"), "orders:billing refunds:billing"),
        (names("orders", "billing"), "parcels:depot"),
        (names("orders", "billing"), "orders:depot"),
    ] {
        assert_eq!(learned(given.clone(), &usage(read, "")).names, given, "{read}");
    }
}

#[test]
fn the_main_subscription_gets_the_message() {
    for (given_group, read, topics, group) in [
        ("", "orders:billing", "orders", "billing"),
        ("", "orders:{group}", "orders", ""),
        ("", "{topic}:billing", "", "billing"),
        ("", "{topic}:{group}-server", "", "{group}-server"),
        ("", "orders:connect-{group}", "orders", "connect-{group}"),
        ("", "orders", "orders", ""),
        ("", "dlt:a cache orders:b failed:c", "orders cache dlt failed", "b"),
        ("b", "accounts:a orders:b", "orders accounts", "b"),
        ("", "orders-dlq:repair", "orders-dlq", "repair"),
    ] {
        let rules = learned(names("", given_group), &usage(read, ""));
        assert_eq!(rules.names, names(topics, group), "{read}");
    }
}

#[test]
fn a_rejected_message_goes_to_the_next_topic_but_never_to_a_dlq_listener() {
    let subscriptions = "a:first b:second dlq:third";
    let mut rules = learned(Names::default(), &usage(subscriptions, ""));
    let rejection = Usage { is_rejected: true, ..usage(subscriptions, "parked") };
    rules.learn_without_faults(&rejection);
    assert_eq!(rules.names, names("b a dlq", "second"));

    let mut accepting = rules.clone();
    accepting.learn_without_faults(&usage(subscriptions, ""));
    assert_eq!(accepting.names, rules.names);
    for _ in 0..2 {
        rules.learn_without_faults(&rejection);
        assert_eq!(rules.names, names("a b dlq", "first"));
    }
}

#[test]
fn every_topic_that_the_events_cause_is_an_output() {
    let mut behaviour = usage("{topic}:{group}", "totals heartbeat parked labels payment-failed");
    behaviour.written[0].has_events = false;
    behaviour.written[1].has_events = false;
    behaviour.written[1].before_delivery = true;
    behaviour.written[2].only_poison = true;
    let rules = learned(Names { outputs: words("labels"), ..Names::default() }, &behaviour);
    assert_eq!(rules.names.outputs, words("labels totals payment-failed"));
    assert_eq!(rules.names.dlq.as_deref(), Some("parked"));
    assert_eq!(Vec::from_iter(rules.ordinary_topics), ["heartbeat"]);
}

#[test]
fn a_learned_output_with_few_messages_and_no_event_follows_the_batches() {
    let mut behaviour = usage("{topic}:{group}", "alerts checkpoints totals digests");
    behaviour.written[1..].iter_mut().for_each(|written| written.has_events = false);
    behaviour.sparse_outputs = words("alerts checkpoints digests").into_iter().collect();
    let rules = learned(Names { outputs: words("digests"), ..Names::default() }, &behaviour);
    assert_eq!(Vec::from_iter(rules.batch_outputs(&behaviour)), ["checkpoints"]);
}

#[test]
fn a_topic_that_is_written_only_after_an_error_is_a_dlq_or_a_retry_topic() {
    let read = "in:g later:g in-retry:other in-dlt:other";
    let mut rules = learned(Names::default(), &usage(read, "out"));
    assert!(rules.names.outputs.is_empty(), "a run with other names shows no rejection");
    rules.learn_without_faults(&usage(read, "out"));
    rules.learn_after_errors(&usage(read, "out alerts later in-retry in-dlt"));
    let expected = Names {
        outputs: words("out"),
        dlq: Some(String::from("in-dlt")),
        retry_topic: Some(String::from("later")),
        ..names("in in-retry", "g")
    };
    assert_eq!(rules.names, expected);
}

/// `regrouped` and `state` are created and read back, and `state` is compacted.
fn stream_processor(has_effect: bool) -> Usage {
    let reads = "{topic}:{group} regrouped:{group} state:{group}";
    let mut behaviour = Usage { has_effect, ..usage(reads, "regrouped state") };
    behaviour.written.iter_mut().for_each(|written| written.is_internal = true);
    behaviour.written[1].is_compacted = true;
    behaviour
}

fn learned_without_internal(given: Names, usage: &Usage) -> Rules {
    let mut rules = Rules::new(given);
    rules.find_internal_topics(usage);
    rules.learn_without_faults(&usage.without(&rules.internal_topics));
    rules
}

#[test]
fn an_internal_topic_is_an_output_only_if_declared_or_if_there_is_no_other_effect() {
    for (given, has_effect, outputs, internal) in [
        ("", true, "", "regrouped state"),
        ("regrouped", true, "regrouped", "state"),
        ("", false, "state", "regrouped"),
    ] {
        let given = Names { outputs: words(given), ..Names::default() };
        let rules = learned_without_internal(given, &stream_processor(has_effect));
        assert_eq!(rules.names, Names { outputs: words(outputs), ..Names::default() });
        assert_eq!(Vec::from_iter(rules.internal_topics), words(internal));
    }
}

#[test]
fn only_a_compacted_topic_is_internal_if_it_is_first_written_after_an_error() {
    let mut rules = Rules::default();
    rules.add_internal_topics(&stream_processor(true), false);
    assert_eq!(Vec::from_iter(rules.internal_topics), ["state"]);
}

#[test]
fn a_topic_that_is_named_after_its_group_is_left_to_the_service_while_that_works() {
    let subscriptions = usage("billing-regrouped:billing orders:billing", "");
    let mut rules = learned(Names::default(), &subscriptions);
    assert_eq!(rules.names, names("orders", "billing"));
    rules.learn_without_faults(&Usage { has_effect: false, ..subscriptions });
    assert_eq!(rules.names, names("orders billing-regrouped", "billing"));
}

#[test]
fn a_topic_of_another_fault_free_workload_is_no_dlq() {
    let mut rules = Rules::default();
    rules.note_ordinary_topics(&usage("", "bonuses"));
    rules.learn_after_errors(&usage("", "bonuses parked"));
    assert_eq!(rules.names.dlq.as_deref(), Some("parked"));
}

#[test]
fn the_summary_has_only_what_was_not_given() {
    let ordinary_usage = usage("orders:billing refunds:billing", "labels");
    let discovery = Discovery {
        replaced_references: Vec::new(),
        rules: learned(names("orders", "billing"), &ordinary_usage),
        revision: 1,
        settle_s: None,
        ordinary_usage,
        usage_by_unit: BTreeMap::new(),
        written_after_errors: words("labels parked").into_iter().collect(),
        progress: ProgressOutput::Nothing,
    };
    let summary = discovery.summary();
    let expected = "further input refunds; output labels; DLQ parked (written only after an error)";
    assert_eq!(summary.settings(), expected);
    assert_eq!(summary.gaps(), ["events in refunds (choose the input with --topic)"]);
}

#[test]
fn error_topics_are_expected_behind_an_idle_subscription_that_is_derived_from_the_source() {
    for (read, written, expected) in [
        ("{topic}:{group} {topic}-later:{group}-later", "", true),
        ("orders:billing orders.1:billing", "", true),
        ("{topic}:{group}", "", false),
        ("orders:billing refunds:billing", "", false),
        ("{topic}:{group} {topic}-priced:{group}", "{topic}-priced", false),
    ] {
        let ordinary_usage = usage(read, written);
        let discovery = Discovery {
            rules: learned(Names::default(), &ordinary_usage),
            revision: 0,
            settle_s: None,
            ordinary_usage,
            usage_by_unit: BTreeMap::new(),
            written_after_errors: BTreeSet::new(),
            replaced_references: Vec::new(),
            progress: ProgressOutput::Nothing,
        };
        assert_eq!(discovery.expects_error_topics(), expected, "{read}");
    }
}

#[test]
fn the_outputs_of_every_service_are_compared_but_not_their_dlqs() {
    let written_by_others = usage("", "labels invoices-dlq").written;
    let pipeline = Usage { written_by_others, ..usage("orders:billing", "invoices") };
    let from_topic = learned(names("orders", "billing"), &pipeline).names;
    assert_eq!((from_topic.outputs, from_topic.dlq), (words("labels invoices"), None));
    let mut from_requests = Rules::default();
    from_requests.learn_from_requests(&pipeline);
    assert_eq!(
        from_requests.names,
        Names { outputs: words("labels invoices"), ..Names::default() }
    );
}

#[test]
fn a_bad_message_runs_again_unless_it_went_straight_to_the_new_dlq() {
    let earlier = Names::default();
    let [dlq, retry_topic] = ["dead", "later"].map(|topic| Some(topic.to_owned()));
    let current = Names { dlq, retry_topic, ..Names::default() };
    for (written, expected) in [("dead", true), ("", false), ("later dead", false)] {
        let is_kept =
            super::replanning::shows_only_new_dlq(&usage("", written), &earlier, &current);
        assert_eq!(is_kept, expected, "{written}");
    }
}
