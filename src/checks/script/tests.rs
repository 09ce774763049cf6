//! Each promise fails a history that breaks it, and passes the nearest history that keeps it.

mod faults;
mod groups;
mod transactions;

use serde_json::{Value, json};

use super::*;

const KAFKA: Setup = Setup {
    broker: BrokerKind::Kafka,
    is_shared: false,
    has_batch_index_ack: false,
    max_deliveries: None,
    share_group: None,
    is_cluster: false,
};
const PULSAR: Setup =
    Setup { broker: BrokerKind::Pulsar, is_shared: true, has_batch_index_ack: true, ..KAFKA };

/// Writes the history of a script that publishes the events 1 and 2, on Pulsar as one batch.
struct Run {
    setup: Setup,
    script: Script,
    records: Vec<(u64, Value)>,
    now_ms: u64,
    last_id: u32,
    consumer: &'static str,
}

fn event(number: u32) -> String {
    format!("e-{number:04}")
}

impl Run {
    fn new(setup: Setup, consumer_options: &Value) -> Self {
        let mut run = Self::with_producer(setup, &json!({"enable.idempotence": "true"}));
        run.publish(&[1, 2]).open("open_consumer", "c1", consumer_options);
        run
    }

    fn with_producer(setup: Setup, options: &Value) -> Self {
        let script = Script::default();
        let records = Vec::new();
        let mut run = Self { setup, script, records, now_ms: 0, last_id: 0, consumer: "c1" };
        let header = json!({"unit": {"version": 1, "unit": "", "run": "", "seed": 0}});
        run.records.push((0, header));
        for number in 1..=4 {
            let planned = json!({"event": event(number), "key": "k", "payload_sha256": "f9",
                "properties": {}, "poison": false});
            run.records.push((0, json!({"planned": planned})));
        }
        run.open("open_producer", "p", options);
        run
    }

    fn send(&mut self, events: &[u32]) -> &mut Self {
        let events: Vec<String> = events.iter().copied().map(event).collect();
        let id = self.invoke("send", "p", &json!({"events": events}));
        self.record(json!({"returned": {"id": id}}))
    }

    fn result(&mut self, number: u32, outcome: &str) -> &mut Self {
        self.record(json!({"sent": {"event": event(number), "outcome": outcome}}))
    }

    fn publish(&mut self, events: &[u32]) -> &mut Self {
        events.iter().fold(self.send(events), |run, number| run.result(*number, "ok"))
    }

    fn record(&mut self, record: Value) -> &mut Self {
        self.now_ms += 1;
        self.records.push((self.now_ms, Value::from_iter([("script", record)])));
        self
    }

    fn invoke(&mut self, action: &str, client: &str, fields: &Value) -> u32 {
        self.last_id += 1;
        let mut call =
            json!({"id": self.last_id, "action": action, "client": client, "thread": client});
        call.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        self.record(json!({"invoked": call}));
        self.last_id
    }

    fn open(&mut self, action: &str, client: &str, effective: &Value) -> &mut Self {
        let id = self.invoke(action, client, &json!({}));
        self.record(json!({"returned": {"id": id, "effective": effective}}))
    }

    /// Makes a call on the latest delivery of each of these events.
    fn call(&mut self, action: &str, events: &[u32]) -> &mut Self {
        let id = self.start(action, events);
        self.record(json!({"returned": {"id": id}}))
    }

    fn start(&mut self, action: &str, events: &[u32]) -> u32 {
        let latest = |number: &u32| {
            let mut deliveries = self.records.iter().map(|(_, one)| &one["script"]["delivered"]);
            deliveries.rfind(|one| one["event"] == event(*number)).unwrap()["delivery"].clone()
        };
        let deliveries: Vec<Value> = events.iter().map(latest).collect();
        self.invoke(action, self.consumer, &json!({"deliveries": deliveries}))
    }

    fn frame(&mut self, kind: &str, events: &[u32]) -> &mut Self {
        let events: Vec<String> = events.iter().copied().map(event).collect();
        self.record(json!({"frame": {"kind": kind, "events": events}}))
    }

    fn receive(&mut self, events: &[u32]) -> &mut Self {
        let id = self.invoke("receive", self.consumer, &json!({"count": events.len()}));
        if self.setup.broker == BrokerKind::Pulsar {
            self.frame("dispatch", events);
        }
        for &number in events {
            let position = match self.setup.broker {
                BrokerKind::Kafka => format!("orders/0@{number}"),
                BrokerKind::Pulsar => format!("orders/7:0:{number}"),
            };
            let delivery = json!({"client": self.consumer, "delivery": self.now_ms, "partition": 0,
                "event": event(number), "position": position, "fingerprint": "f9"});
            self.record(json!({"delivered": delivery}));
        }
        self.record(json!({"returned": {"id": id}}))
    }

    fn wait(&mut self, ms: u64) -> &mut Self {
        self.now_ms += ms;
        self
    }

    fn end_pass(&mut self, backlog: u64, is_stalled: bool) -> &mut Self {
        self.record(json!({"drain_ended": {"backlog": backlog, "is_stalled": is_stalled}}))
    }

    /// Sets the DLQ policy, and records the dead letters with the hashes of their payloads.
    fn read_dlq(&mut self, max_deliveries: u32, letters: &[(u32, &str)]) -> &mut Self {
        self.setup.max_deliveries = Some(max_deliveries);
        for (number, fingerprint) in letters {
            let entry = json!({"topic": "dead_letter", "why": "final", "position": "dlq/9:0",
                "event": event(*number), "payload_sha256": fingerprint, "payload_bytes": 1,
                "properties": {}});
            self.records.push((self.now_ms, json!({"log_entry": entry})));
        }
        let read = json!({"topic": "dead_letter", "why": "final", "entries": letters.len()});
        self.records.push((self.now_ms, json!({"log_read": read})));
        self
    }

    fn history(&self) -> History {
        let mut records = self.records.clone();
        records.push((self.now_ms, json!({"sealed": {"records": records.len()}})));
        History::from_timed(records.into_iter().map(|(ms, event)| (ms * 1000, event)))
    }

    fn symptoms(&self) -> Vec<String> {
        let (_, symptoms) = apply_promises(&Trace::new(self.setup, &self.script, &self.history()));
        symptoms.keys().map(Symptom::to_string).collect()
    }

    /// The names of the promises with this result.
    fn with_result(&self, result: FindingResult) -> Vec<String> {
        let findings = examine(&self.setup, &self.script, &self.history());
        findings.into_iter().filter(|one| one.result == result).map(|one| one.check).collect()
    }

    fn violated(&self) -> Vec<String> {
        assert_eq!(self.with_result(FindingResult::Indeterminate), NONE);
        self.with_result(FindingResult::Violated)
    }

    fn violated_after_drain(&mut self) -> Vec<String> {
        self.end_pass(0, false).violated()
    }
}

const NONE: [&str; 0] = [];

fn pulsar(options: &Value) -> Run {
    let mut effective = json!({"batch_index_ack": "true", "nack_delay_ms": "100"});
    effective.as_object_mut().unwrap().extend(options.as_object().unwrap().clone());
    Run::new(PULSAR, &effective)
}

#[test]
fn a_confirmed_publish_must_be_delivered() {
    let run = |events: &[u32]| {
        pulsar(&json!({})).receive(events).call("ack_list", events).violated_after_drain()
    };
    assert_eq!(run(&[1, 2]), NONE);
    assert_eq!(run(&[1]), ["delivered"]);
}

#[test]
fn a_script_that_was_cut_short_is_undecided() {
    let mut run = pulsar(&json!({}));
    assert_eq!(run.with_result(FindingResult::Indeterminate), ["delivered", "backlog_cleared"]);
    assert_eq!(run.wait(1).with_result(FindingResult::Violated), NONE);
}

#[test]
fn a_nacked_message_must_come_again() {
    let mut run = pulsar(&json!({}));
    run.receive(&[1, 2]).call("ack", &[1]).call("nack", &[2]).end_pass(1, true);
    assert_eq!(run.receive(&[2]).call("ack", &[2]).violated_after_drain(), ["redelivered"]);
    let mut run = pulsar(&json!({}));
    run.receive(&[1, 2]).call("ack", &[1]).call("nack", &[2]);
    assert_eq!(run.receive(&[2]).call("ack", &[2]).violated_after_drain(), NONE);
}

#[test]
fn an_acknowledged_message_does_not_follow_its_nacked_neighbour() {
    let run = |has_index_ack: &str, has_crossed: bool| {
        let mut run = pulsar(&json!({"batch_index_ack": has_index_ack}));
        run.receive(&[1, 2]).call("ack", &[1]).call("nack", &[2]).wait(100);
        if has_crossed {
            run.frame("ack", &[1]);
        }
        run.receive(&[1, 2]).call("ack_list", &[1, 2]).violated_after_drain()
    };
    assert_eq!(run("true", false), ["no_needless_redelivery"]);
    assert_eq!(run("true", true), NONE);
    assert_eq!(run("false", false), NONE);
}

#[test]
fn a_redelivery_needs_a_cause() {
    let run = |action: &str| {
        let mut run = pulsar(&json!({}));
        run.receive(&[1, 2]).call(action, &[]).receive(&[1, 2]).call("ack_list", &[1, 2]);
        run.violated_after_drain()
    };
    assert_eq!(run("resume"), ["no_needless_redelivery"]);
    assert_eq!(run("redeliver_all"), NONE);
}

#[test]
fn a_nack_stops_the_ack_timeout_unless_it_comes_late() {
    let run = |handling_ms: u64, redelivered_after_ms: u64| {
        let mut run = pulsar(&json!({"nack_delay_ms": "4000", "ack_timeout_ms": "1000"}));
        run.receive(&[1, 2]).wait(handling_ms).call("ack", &[1]).call("nack_id", &[2]);
        run.wait(redelivered_after_ms).receive(&[2]).call("ack", &[2]).violated_after_drain()
    };
    assert_eq!(run(0, 1200), ["nack_delay"]);
    assert_eq!(run(0, 4000), NONE);
    assert_eq!(run(900, 300), NONE);
}

#[test]
fn only_a_confirmed_ack_must_survive_an_unload() {
    let run = |has_receipt: bool| {
        let mut run = pulsar(&json!({}));
        let ack = run.receive(&[1, 2]).start("ack", &[1]);
        if has_receipt {
            run.frame("ack_response", &[1]);
        }
        run.record(json!({"returned": {"id": ack}})).call("unload", &[]).wait(200);
        run.receive(&[1, 2]).call("ack_list", &[1, 2]).violated_after_drain()
    };
    assert_eq!(run(true), ["stays_acknowledged"]);
    assert_eq!(run(false), NONE);
}

#[test]
fn a_redelivery_that_was_requested_before_an_ack_may_follow_it_briefly() {
    let run = |redelivered_after_ms: u64| {
        let setup = Setup { is_shared: false, ..PULSAR };
        let mut run = Run::new(setup, &json!({"batch_index_ack": "true", "nack_delay_ms": "100"}));
        let ack = run.receive(&[1, 2]).call("nack", &[2]).start("ack", &[1]);
        run.frame("ack_response", &[1]).record(json!({"returned": {"id": ack}}));
        run.wait(redelivered_after_ms).receive(&[1, 2]);
        run.call("ack_list", &[1, 2]).violated_after_drain()
    };
    assert_eq!(run(300), NONE);
    assert_eq!(run(1100), ["stays_acknowledged"]);
}

#[test]
fn a_backlog_that_no_consumer_receives_fails() {
    let mut run = pulsar(&json!({}));
    run.receive(&[1, 2]).call("ack_list", &[1, 2]).end_pass(2, false);
    assert_eq!(run.end_pass(2, true).violated(), ["backlog_cleared"]);
}

#[test]
fn a_hang_is_the_only_finding() {
    let mut run = pulsar(&json!({}));
    let id = run.receive(&[1, 2]).start("retry", &[1]);
    run.record(json!({"gave_up": {"id": id, "waited_ms": 25_000}}));
    assert_eq!(run.violated(), ["calls_return"]);
}

#[test]
fn a_hang_after_many_failures_is_undecided() {
    let mut run = pulsar(&json!({}));
    run.receive(&[1, 2]).call("terminate_dead_letter_topics", &[]);
    for _ in 0..5 {
        let id = run.start("retry", &[1]);
        run.record(json!({"returned": {"id": id, "error": "terminated"}}));
    }
    let id = run.start("retry", &[1]);
    run.record(json!({"gave_up": {"id": id, "waited_ms": 25_000}}));
    assert_eq!(run.with_result(FindingResult::Violated), NONE);
    assert!(run.with_result(FindingResult::Indeterminate).contains(&String::from("calls_return")));
}

#[test]
fn a_redelivery_counts_from_its_dispatch() {
    let run = |dispatched_after_ms: u64| {
        let mut run = pulsar(&json!({"ack_timeout_ms": "1000"}));
        run.receive(&[1, 2]).wait(dispatched_after_ms).frame("dispatch", &[1, 2]).wait(2000);
        run.receive(&[1, 2]).call("ack_list", &[1, 2]).violated_after_drain()
    };
    assert_eq!(run(200), ["no_needless_redelivery"]);
    assert_eq!(run(1000), NONE);
}

#[test]
fn a_further_chunk_is_no_redelivery() {
    let mut run = pulsar(&json!({}));
    run.open("open_producer", "p2", &json!({"chunking": "true"})).frame("dispatch", &[1]);
    run.receive(&[1]).receive(&[2]).call("nack", &[1]).wait(100).receive(&[1]);
    assert_eq!(run.call("ack_list", &[1, 2]).violated_after_drain(), NONE);
}

#[test]
fn a_call_may_fail_only_after_a_fault() {
    let run = |earlier: &str| {
        let mut run = pulsar(&json!({}));
        let id = run.receive(&[1, 2]).call(earlier, &[]).start("ack_list", &[1, 2]);
        run.record(json!({"returned": {"id": id, "error": "not connected"}})).violated_after_drain()
    };
    assert_eq!(run("resume"), ["calls_succeed"]);
    assert_eq!(run("disconnect"), NONE);
}

#[test]
fn only_a_cumulative_ack_that_goes_back_may_be_rejected() {
    let run = |first: u32, second: u32| {
        let mut run = pulsar(&json!({}));
        let id = run
            .receive(&[1, 2])
            .call("ack_cumulative", &[first])
            .start("ack_cumulative", &[second]);
        run.record(json!({"returned": {"id": id, "error": "invalid position"}}));
        run.violated_after_drain()
    };
    assert_eq!(run(1, 2), ["calls_succeed"]);
    assert_eq!(run(2, 1), NONE);
}

#[test]
fn a_flush_waits_for_the_brokers_response() {
    let run = |has_response: bool| {
        let mut run = pulsar(&json!({}));
        run.frame("publish", &[2]);
        if has_response {
            run.frame("publish_response", &[2]);
        }
        run.open("flush", "p", &json!({}));
        run.record(json!({"sent": {"event": event(2), "outcome": "ok"}}));
        run.receive(&[1, 2]).call("ack_list", &[1, 2]).violated_after_drain()
    };
    assert_eq!(run(false), ["flushed"]);
    assert_eq!(run(true), NONE);
}

#[test]
fn a_kafka_consumer_goes_back_only_after_a_seek_or_a_rebalance() {
    let run = |between: fn(&mut Run) -> &mut Run| {
        between(Run::new(KAFKA, &json!({})).receive(&[1, 2]))
            .receive(&[1, 2])
            .violated_after_drain()
    };
    assert_eq!(run(|run| run.call("resume", &[])), ["no_needless_redelivery"]);
    assert_eq!(run(|run| run.call("seek", &[1])), NONE);
    assert_eq!(run(|run| run.record(json!({"rebalanced": {"client": "c1"}}))), NONE);
}

#[test]
fn a_seek_that_is_ignored_breaks_the_order() {
    let mut run = Run::new(KAFKA, &json!({}));
    assert_eq!(
        run.receive(&[1]).call("seek", &[1]).receive(&[2]).violated_after_drain(),
        ["ordered"]
    );
}

#[test]
fn a_new_kafka_consumer_starts_after_the_commit() {
    let run = |commit: &str| {
        let mut run = Run::new(KAFKA, &json!({}));
        run.receive(&[1, 2]).call(commit, &[1]).call("close_consumer", &[]).consumer = "c2";
        run.open("open_consumer", "c2", &json!({})).receive(&[1, 2]).violated_after_drain()
    };
    assert_eq!(run("commit"), ["stays_acknowledged"]);
    assert_eq!(run("commit_async"), NONE);
}

#[test]
fn an_auto_commit_waits_for_the_next_poll_if_the_client_says_so() {
    let run = |options: Value| {
        let mut run = Run::new(KAFKA, &options);
        run.receive(&[1, 2]).frame("ack", &[1, 2]).call("commit", &[2]).violated_after_drain()
    };
    assert_eq!(run(json!({"auto_commit_covers": "earlier_polls"})), ["delivered"]);
    assert_eq!(run(json!({})), NONE);
}

#[test]
fn a_commit_can_go_back_after_a_rebalance() {
    let mut run = Run::new(KAFKA, &json!({}));
    run.receive(&[1, 2]).record(json!({"rebalanced": {"client": "c1"}})).receive(&[1]);
    run.call("commit", &[2]).call("commit", &[1]).call("close_consumer", &[]).consumer = "c2";
    run.open("open_consumer", "c2", &json!({})).receive(&[2]);
    assert_eq!(run.violated_after_drain(), NONE);
}

#[test]
fn a_terminated_dlq_excuses_only_messages_that_were_dispatched() {
    let undecided = |events: &[u32]| {
        let mut run = pulsar(&json!({}));
        run.receive(events).call("terminate_dead_letter_topics", &[]).call("nack", &[1]);
        run.end_pass(2, true).end_pass(2, true).with_result(FindingResult::Indeterminate)
    };
    assert_eq!(undecided(&[1, 2]), NONE);
    assert_eq!(undecided(&[1]), ["delivered"]);
}

#[test]
fn a_publish_without_a_result_is_undecided() {
    let mut run = pulsar(&json!({}));
    let id = run.invoke("send", "p", &json!({"events": [event(3)]}));
    run.record(json!({"returned": {"id": id, "error": "panicked"}}));
    run.receive(&[1, 2]).call("ack_list", &[1, 2]).end_pass(0, false);
    assert_eq!(run.with_result(FindingResult::Indeterminate), ["delivered"]);
}

#[test]
fn a_dead_letter_needs_all_of_its_attempts_and_its_payload() {
    let run = |max_deliveries: u32, fingerprint: &str| {
        let mut run = pulsar(&json!({}));
        run.receive(&[1, 2]).call("ack", &[1]).call("nack", &[2]).receive(&[2]).call("nack", &[2]);
        run.read_dlq(max_deliveries, &[(2, fingerprint)]).violated_after_drain()
    };
    assert_eq!(run(2, "f9"), NONE);
    assert_eq!(run(3, "f9"), ["dead_lettered"]);
    assert_eq!(run(2, "00"), ["dead_lettered"]);
}

#[test]
fn only_an_ack_within_the_timeout_keeps_a_message_out_of_the_dlq() {
    let run = |handling_ms: u64| {
        let mut run = pulsar(&json!({"ack_timeout_ms": "1000"}));
        run.receive(&[1, 2]).wait(handling_ms).call("ack_list", &[1, 2]);
        run.wait(400).frame("publish", &[2]).read_dlq(1, &[(2, "f9")]).violated_after_drain()
    };
    assert_eq!(run(0), ["stays_acknowledged"]);
    assert_eq!(run(1000), NONE);
}

#[test]
fn a_message_is_not_redelivered_after_its_last_nack() {
    let run = |max_deliveries: u32, between: &str| {
        let mut run = pulsar(&json!({}));
        run.receive(&[1, 2]).call("ack", &[1]).call("nack", &[2]).call(between, &[]);
        run.receive(&[2]).call("nack", &[2]).receive(&[2]).call("ack", &[2]);
        run.read_dlq(max_deliveries, &[]).violated_after_drain()
    };
    assert_eq!(run(2, "resume"), ["dead_lettered"]);
    assert_eq!(run(3, "resume"), NONE);
    assert_eq!(run(2, "unload"), NONE);
}
