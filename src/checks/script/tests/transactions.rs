//! Kafka transactions, judged by the committed log and by what consumers received.

use super::*;

const COMMIT: &str = "commit_transaction";
const ABORT: &str = "abort_transaction";

impl Run {
    fn begin(&mut self) -> &mut Self {
        self.open("begin_transaction", "p", &json!({}))
    }

    fn end(&mut self, action: &str) -> &mut Self {
        self.open(action, "p", &json!({}))
    }

    fn read_log(&mut self, events: &[u32]) -> &mut Self {
        for number in events {
            let entry = json!({"topic": "source", "why": "final", "event": event(*number),
                "position": format!("orders/0@{number}"), "payload_sha256": "f9",
                "payload_bytes": 1, "properties": {}});
            self.records.push((self.now_ms, json!({"log_entry": entry})));
        }
        let read = json!({"topic": "source", "why": "final", "entries": events.len()});
        self.records.push((self.now_ms, json!({"log_read": read})));
        self
    }
}

/// The events 1 and 2 are in an open transaction.
fn transaction(isolation_level: &str) -> Run {
    let mut run = Run::with_producer(KAFKA, &json!({"enable.idempotence": "true"}));
    run.open("open_consumer", "c1", &json!({"isolation.level": isolation_level}));
    run.begin().publish(&[1, 2]);
    run
}

#[test]
fn the_log_agrees_with_the_outcome() {
    let run = |end, log: &[u32]| transaction("read_committed").end(end).read_log(log).symptoms();
    assert_eq!(run(COMMIT, &[1, 2]), NONE);
    assert_eq!(run(COMMIT, &[]), ["atomic/lost_write"]);
    assert_eq!(run(COMMIT, &[2]), ["atomic/torn_transaction"]);
    assert_eq!(run(ABORT, &[]), NONE);
    assert_eq!(run(ABORT, &[1]), ["atomic/aborted_read"]);
    assert_eq!(run("close_producer", &[1]), ["atomic/aborted_read"]);
}

#[test]
fn a_failed_commit_has_all_or_none_of_its_writes() {
    let run = |log: &[u32]| {
        let mut run = transaction("read_committed");
        let id = run.invoke(COMMIT, "p", &json!({}));
        run.disrupt("EndTxn", "timeout", None);
        run.record(json!({"returned": {"id": id, "error": "timed out"}}));
        run.end(ABORT).read_log(log).symptoms()
    };
    assert_eq!(run(&[]), NONE);
    assert_eq!(run(&[1, 2]), NONE);
    assert_eq!(run(&[1]), ["atomic/torn_transaction"]);
}

#[test]
fn only_read_uncommitted_sees_an_open_transaction() {
    let run = |level, end, log: &[u32]| {
        transaction(level).receive(&[1, 2]).end(end).read_log(log).symptoms()
    };
    assert_eq!(run("read_uncommitted", ABORT, &[]), NONE);
    assert_eq!(run("read_committed", ABORT, &[]), ["atomic/aborted_read/receive"]);
    assert_eq!(run("read_committed", COMMIT, &[1, 2]), ["atomic/uncommitted_read"]);
}

#[test]
fn a_consumer_skips_only_aborted_records() {
    let run = |end, log: &[u32]| {
        let mut run = transaction("read_committed");
        run.end(COMMIT).begin().publish(&[3]).end(end).begin().publish(&[4]).end(COMMIT);
        run.receive(&[1, 2, 4]).read_log(log).violated_after_drain()
    };
    assert_eq!(run(ABORT, &[1, 2, 4]), NONE);
    assert_eq!(run(COMMIT, &[1, 2, 3, 4]), ["delivered", "ordered"]);
}

#[test]
fn offsets_take_effect_with_their_transaction() {
    let run = |end, again: &[u32]| {
        let mut run = transaction("read_committed");
        run.end(COMMIT).receive(&[1, 2]).begin().consumer = "p";
        run.call("send_offsets", &[1]).end(end).consumer = "c1";
        run.replace_consumer(&json!({"isolation.level": "read_committed"}));
        run.receive(again).read_log(&[1, 2]).symptoms()
    };
    assert_eq!(run(COMMIT, &[2]), NONE);
    assert_eq!(run(COMMIT, &[1, 2]), ["stays_acknowledged/redelivered_after_ack/send_offsets"]);
    assert_eq!(run(ABORT, &[1, 2]), NONE);
    assert_eq!(run(ABORT, &[2]), ["atomic/aborted_offsets_applied"]);
}

#[test]
fn transactions_do_not_pass_without_the_log() {
    let mut run = transaction("read_committed");
    run.end(COMMIT).receive(&[1, 2]).end_pass(0, false);
    assert_eq!(run.with_result(FindingResult::Indeterminate), ["atomic"]);
}
