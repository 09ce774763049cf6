//! Tests the summary of a client's behaviour in one unit, and the report that compares clients.

use ackproof::Outcome;
use ackproof::internals::{
    CallOutcome, ClientBehaviour, ClientComparison, ComparisonRow, Event, FailpointHit, Operation,
    Role, TopicRole,
};

use crate::history_builder::*;

/// Two events are planned, and consumer/1 starts.
fn base_history() -> HistoryBuilder {
    HistoryBuilder::new()
        .extend([planned(1), planned(2)])
        .and(started("consumer/1", Role::Consumer))
}

fn behaviour_in(history: HistoryBuilder) -> ClientBehaviour {
    ClientBehaviour::from_history(&history.build())
}

fn received_with_count(ordinal: u32, redelivery_count: u32) -> Event {
    let Event::ClaimAt(hit) = received("consumer/1", ordinal) else { unreachable!() };
    Event::ClaimAt(FailpointHit { redelivery_count: Some(redelivery_count), ..hit })
}

/// The final read of a topic that has both events, with this event time.
fn log_with_event_time(topic: TopicRole, event_time_ms: Option<i64>) -> Vec<Event> {
    let mut events = final_read(topic, &[(1, "0@0"), (2, "0@1")]);
    for event in &mut events {
        if let Event::LogEntry(entry) = event {
            entry.event_time_ms = event_time_ms;
        }
    }
    events
}

#[test]
fn deliveries_are_summarised_per_event() {
    let history = base_history()
        .extend([received_with_count(1, 0), received_with_count(2, 0)])
        .wait_ms(40)
        .and(received_with_count(2, 1))
        .and(call_result("consumer/1", Operation::Effect, 2, CallOutcome::Duplicate, None))
        .and(call_result("consumer/1", Operation::Effect, 1, CallOutcome::Duplicate, None));
    let behaviour = behaviour_in(history);
    assert_eq!(behaviour.deliveries, "1 × 1, 1 × 2");
    assert_eq!(behaviour.redelivery_counts, "0, 1");
    assert_eq!(behaviour.first_gap_ms, "41");
    assert_eq!(behaviour.errors, [""; 0], "an ignored duplicate is not an error");
    assert_eq!(behaviour.dead_letters, "");
    assert_eq!(behaviour.letter_properties_lost, "");
    assert_eq!(behaviour_in(HistoryBuilder::new()), ClientBehaviour::default());
}

#[test]
fn first_redelivery_gaps_of_several_events_form_a_range() {
    let three_deliveries = |ordinal, first_gap_ms| {
        let delivery = || received("consumer/1", ordinal);
        let history = HistoryBuilder::new().and(delivery()).wait_ms(first_gap_ms);
        history.and(delivery()).wait_ms(5000).and(delivery())
    };
    let history = base_history().append(three_deliveries(1, 9)).append(three_deliveries(2, 29));
    assert_eq!(behaviour_in(history).first_gap_ms, "10–30");
}

#[test]
fn each_error_of_a_consumer_is_listed_once() {
    let ack = |process_name, outcome| call_result(process_name, Operation::Ack, 1, outcome, None);
    let history = base_history().and(started("producer/1", Role::Producer)).extend([
        ack("consumer/1", CallOutcome::Ok),
        ack("producer/1", CallOutcome::Error),
        ack("consumer/1", CallOutcome::Error),
        ack("consumer/1", CallOutcome::Error),
        ack("consumer/1", CallOutcome::Unknown),
        ack("consumer/1", CallOutcome::Conflict),
    ]);
    assert_eq!(behaviour_in(history).errors, ["ack error", "ack unknown"]);
}

#[test]
fn dead_letter_properties_are_compared_with_the_published_ones() {
    let history = base_history().extend(log_with_event_time(TopicRole::DeadLetter, Some(5)));
    let behaviour = behaviour_in(history.clone());
    assert_eq!(behaviour.dead_letters, "2");
    assert_eq!(behaviour.letter_properties_added, "");
    assert_eq!(behaviour.letter_properties_lost, "");
    let altered = history.edit(|event| {
        if let Event::LogEntry(entry) = event
            && entry.event == Some(event_id(2))
        {
            entry.properties.clear();
            entry.properties.insert("REAL_TOPIC".to_owned(), "orders".to_owned());
        }
    });
    let behaviour = behaviour_in(altered);
    assert_eq!(behaviour.dead_letters, "2");
    assert_eq!(behaviour.letter_properties_added, "REAL_TOPIC");
    assert_eq!(behaviour.letter_properties_lost, "event-id");
}

/// A row with its scenario and broker.
fn comparison_row(
    client: &str,
    run: &str,
    history: HistoryBuilder,
) -> (String, String, ComparisonRow) {
    let row = ComparisonRow {
        cell: format!("a/b@kafka-4.3.1+{client}"),
        client: format!("{client}@1.0.0"),
        server: "kafka@4.3.1".to_owned(),
        run: run.to_owned(),
        outcome: Outcome::Pass,
        shown: behaviour_in(history),
    };
    ("a/b".to_owned(), "kafka".to_owned(), row)
}

#[test]
fn comparison_names_the_differences_between_clients() {
    let client_row = |client: &str, history| comparison_row(client, "out", history);
    let once = || base_history().and(received("consumer/1", 1));
    let slow = || once().wait_ms(50).and(received("consumer/1", 1));
    let quick = once().and(received("consumer/1", 1));
    let alike = ClientComparison::from_rows([client_row("one", slow()), client_row("two", quick)]);
    assert_eq!(alike.scenarios[0].differs_in, [""; 0], "timing is not a difference");

    let different =
        ClientComparison::from_rows([client_row("one", slow()), client_row("t|wo", once())]);
    assert_eq!(different.scenarios[0].differs_in, ["deliveries"]);
    let markdown = different.markdown();
    assert!(markdown.contains("compared: 1; cells differ in 1 of them."), "{markdown}");
    assert!(markdown.contains("| **deliveries** | 1 × 2 | 1 × 1 |"), "{markdown}");
    assert!(markdown.contains("t\\|wo"), "a pipe must be escaped: {markdown}");
    let text = different.text();
    let lines = [
        "a/b on kafka",
        "  outcome           pass",
        "* deliveries        1 × 2  one@1.0.0 on kafka@4.3.1",
        "                    1 × 1  t|wo@1.0.0 on kafka@4.3.1",
    ];
    assert!(text.contains(&lines.join("\n")), "{text}");

    let two_runs = ClientComparison::from_rows([
        comparison_row("one", "before", slow()),
        comparison_row("one", "after", once()),
    ]);
    let text = two_runs.text();
    assert!(text.contains("1 × 2  one@1.0.0 on kafka@4.3.1 (before)"), "{text}");
    let markdown = two_runs.markdown();
    assert!(markdown.contains("(before) | one\\@1.0.0 on kafka\\@4.3.1 (after) |"), "{markdown}");

    let text = ClientComparison::from_rows([client_row("one", once())]).text();
    assert!(text.starts_with("Nothing to compare"), "{text}");
}

#[test]
fn lost_or_replaced_event_time_is_shown() {
    for (event_time_ms, lost) in
        [(Some(5), ""), (None, "(event time)"), (Some(6), "(event time replaced)")]
    {
        let history = base_history()
            .extend(log_with_event_time(TopicRole::Source, Some(5)))
            .extend(log_with_event_time(TopicRole::DeadLetter, event_time_ms));
        assert_eq!(behaviour_in(history).letter_properties_lost, lost);
    }
}

#[test]
fn redelivery_count_reset_is_shown() {
    let history = base_history()
        .extend([0, 1, 2, 3].map(|count| received_with_count(1, count)))
        .extend([0, 1, 2, 0, 1].map(|count| received_with_count(2, count)));
    assert_eq!(behaviour_in(history).redelivery_counts, "0, 1, 2, 0, 1; 0, 1, 2, 3");
}

#[test]
fn deliveries_name_the_configured_redelivery_limit() {
    let effective = [("max_redeliver_count".to_owned(), "3".to_owned())].into();
    let options = Event::ClaimOptions { process: process("consumer/1"), effective };
    let history = base_history().and(options).and(received("consumer/1", 1));
    assert_eq!(behaviour_in(history).deliveries, "1 × 1 (client set to max_redeliver_count=3)");
}
