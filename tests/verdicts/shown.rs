//! What a client showed: facts of a history by which clients differ, side by side.
//! Histories with one trait each come in; the texts and the page are compared.
//! It must never need a cell to pass: a difference is shown whatever the verdict is.

use ackproof::evidence::event::{Event, FailpointHit};
use ackproof::names::{CallOutcome, Operation, Outcome, Role, TopicRole};
use ackproof::reports::client_comparison::{ClientComparison, ComparisonRow};
use ackproof::verdict::client_behaviour::ClientBehaviour;

use crate::story::*;

fn counted(who: &str, n: u32, count: u32) -> Event {
    let Event::ClaimAt(at) = received(who, n) else { unreachable!() };
    Event::ClaimAt(FailpointHit { redelivery_count: Some(count), ..at })
}

fn story() -> Story {
    Story::new().all([planned(1), planned(2)]).and(started("consumer/1", Role::Consumer))
}

#[test]
fn facts_are_counted_by_event() {
    let story = story()
        .all([counted("consumer/1", 1, 0), counted("consumer/1", 2, 0)])
        .wait_ms(40)
        .and(counted("consumer/1", 2, 1))
        .and(call("consumer/1", Operation::Effect, 2, CallOutcome::Duplicate, None))
        .and(call("consumer/1", Operation::Effect, 1, CallOutcome::Duplicate, None));
    let shown = ClientBehaviour::from_history(&story.history());
    assert_eq!(shown.deliveries, "1 × 1, 1 × 2");
    assert_eq!(shown.redelivery_counts, "0, 1");
    assert_eq!(shown.first_gap_ms, "41");
    assert_eq!(shown.errors, [""; 0], "a repetition that changed nothing is no error");
    assert_eq!((shown.dead_letters.as_str(), shown.letter_properties_lost.as_str()), ("", ""));
    assert_eq!(ClientBehaviour::from_history(&Story::new().history()), ClientBehaviour::default());
}

#[test]
fn gaps_of_several_events_are_a_range_from_the_first_to_the_second_time() {
    let twice = |n, ms| {
        let story = Story::new().and(received("consumer/1", n)).wait_ms(ms);
        story.and(received("consumer/1", n)).wait_ms(5000).and(received("consumer/1", n))
    };
    let shown = ClientBehaviour::from_history(
        &story().and_all(twice(1, 9)).and_all(twice(2, 29)).history(),
    );
    assert_eq!(shown.first_gap_ms, "10–30");
}

#[test]
fn errors_are_those_of_consumers() {
    let called = |who, outcome| call(who, Operation::Ack, 1, outcome, None);
    let story = story().and(started("producer/1", Role::Producer)).all([
        called("consumer/1", CallOutcome::Ok),
        called("producer/1", CallOutcome::Error),
        called("consumer/1", CallOutcome::Error),
        called("consumer/1", CallOutcome::Error),
        called("consumer/1", CallOutcome::Unknown),
        called("consumer/1", CallOutcome::Conflict),
    ]);
    let errors = ClientBehaviour::from_history(&story.history()).errors;
    assert_eq!(errors, ["ack error", "ack unknown"], "the same error is told once");
}

#[test]
fn letters_are_compared_with_what_was_published() {
    let letters = || timed(TopicRole::DeadLetter, Some(5));
    let shown = ClientBehaviour::from_history(&story().all(letters()).history());
    let differences = [shown.letter_properties_added, shown.letter_properties_lost];
    assert_eq!((shown.dead_letters.as_str(), differences), ("2", [String::new(), String::new()]));
    let altered = story().all(letters()).with(|event| {
        if let Event::LogEntry(entry) = event
            && entry.event == Some(id(2))
        {
            entry.properties.clear();
            entry.properties.insert("REAL_TOPIC".to_owned(), "orders".to_owned());
        }
    });
    let shown = ClientBehaviour::from_history(&altered.history());
    assert_eq!(shown.dead_letters, "2");
    assert_eq!(shown.letter_properties_added, "REAL_TOPIC");
    assert_eq!(shown.letter_properties_lost, "event-id");
}

#[test]
fn clients_stand_side_by_side_and_their_differences_are_named() {
    let row = |client: &str, story: Story| {
        let row = ComparisonRow {
            cell: format!("a/b@kafka-4.3.1+{client}"),
            client: format!("{client}@1.0.0"),
            server: "kafka@4.3.1".to_owned(),
            run: "out".to_owned(),
            outcome: Outcome::Pass,
            shown: ClientBehaviour::from_history(&story.history()),
        };
        ("a/b".to_owned(), "kafka".to_owned(), row)
    };
    let once = || story().and(received("consumer/1", 1));
    let slow = || once().wait_ms(50).and(received("consumer/1", 1));
    let quick = once().and(received("consumer/1", 1));
    let alike = ClientComparison::from_rows([row("one", slow()), row("two", quick)]);
    assert_eq!(alike.scenarios[0].differs_in, [""; 0], "a time is no difference");
    let differ = ClientComparison::from_rows([row("one", slow()), row("t|wo", once())]);
    assert_eq!(differ.scenarios[0].differs_in, ["deliveries"]);
    let page = differ.markdown();
    assert!(page.contains("compared: 1; cells differ in 1 of them."), "{page}");
    assert!(page.contains("| **deliveries** | 1 × 2 | 1 × 1 |"), "{page}");
    assert!(page.contains("t\\|wo"), "what stands in a cell cannot end it: {page}");
    let text = differ.text();
    let lines = [
        "a/b on kafka",
        "  outcome           pass",
        "* deliveries        1 × 2  one@1.0.0 on kafka@4.3.1",
        "                    1 × 1  t|wo@1.0.0 on kafka@4.3.1",
    ];
    assert!(text.contains(&lines.join("\n")), "people read no markup: {text}");
    let of_run = |run: &str, story: Story| {
        let (scenario, broker, told) = row("one", story);
        (scenario, broker, ComparisonRow { run: run.to_owned(), ..told })
    };
    let runs = ClientComparison::from_rows([of_run("before", slow()), of_run("after", once())]);
    let text = runs.text();
    assert!(text.contains("1 × 2  one@1.0.0 on kafka@4.3.1 (before)"), "{text}");
    let page = runs.markdown();
    assert!(page.contains("(before) | one\\@1.0.0 on kafka\\@4.3.1 (after) |"), "{page}");
    let alone = ClientComparison::from_rows([row("one", once())]).text();
    assert!(alone.starts_with("Nothing to compare"), "{alone}");
}

/// Both events in a topic, with this event time.
fn timed(topic: TopicRole, time: Option<i64>) -> Vec<Event> {
    let mut events = log(topic, &[(1, "0@0"), (2, "0@1")]);
    for event in &mut events {
        if let Event::LogEntry(entry) = event {
            entry.event_time_ms = time;
        }
    }
    events
}

#[test]
fn a_lost_or_replaced_event_time_is_shown() {
    for (time, lost) in [(Some(5), ""), (None, "(event time)"), (Some(6), "(event time replaced)")]
    {
        let story = story().all(timed(TopicRole::Source, Some(5)));
        let history = story.all(timed(TopicRole::DeadLetter, time)).history();
        assert_eq!(ClientBehaviour::from_history(&history).letter_properties_lost, lost);
    }
}

#[test]
fn a_counter_reset_is_shown() {
    let story = story()
        .all([0, 1, 2, 3].map(|count| counted("consumer/1", 1, count)))
        .all([0, 1, 2, 0, 1].map(|count| counted("consumer/1", 2, count)));
    assert_eq!(
        ClientBehaviour::from_history(&story.history()).redelivery_counts,
        "0, 1, 2, 0, 1; 0, 1, 2, 3"
    );
}

#[test]
fn deliveries_name_the_limit_that_the_client_was_given() {
    let effective = [("max_redeliver_count".to_owned(), "3".to_owned())].into();
    let options = Event::ClaimOptions { process: process("consumer/1"), effective };
    let history = story().and(options).and(received("consumer/1", 1)).history();
    assert_eq!(
        ClientBehaviour::from_history(&history).deliveries,
        "1 × 1 (client set to max_redeliver_count=3)"
    );
}
