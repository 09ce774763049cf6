//! Tests a worker's process and its output.

use super::*;

fn read_all(stdout: &str, limit: u64) -> Vec<WorkerMessage> {
    let process = Process { worker: String::from("consumer"), incarnation: 1 };
    let (sender, mut receiver) = tokio::sync::mpsc::unbounded_channel();
    let reader = MessageReader { process, sender, limit, credits: CreditPool::default() };
    reader.read(stdout.as_bytes());
    std::iter::from_fn(|| receiver.try_recv().ok()).collect()
}

#[test]
fn messages_beyond_the_limit_are_discarded() {
    let line = "{\"type\":\"rebalance\",\"kind\":\"lost\",\"partitions\":[]}\n";
    let at_limit = read_all(&line.repeat(5), 5);
    assert_eq!(at_limit.len(), 5, "{at_limit:?}");
    assert!(at_limit.iter().all(|item| matches!(item, WorkerMessage::Message(..))), "{at_limit:?}");
    let over_limit = read_all(&line.repeat(1000), 5);
    assert_eq!(over_limit.len(), 6, "{over_limit:?}");
    assert!(matches!(over_limit[5], WorkerMessage::TooMuch(_, 5)), "{over_limit:?}");
}

#[test]
fn a_message_can_follow_replies() {
    let pong = "{\"type\":\"pong\"}\n";
    let bye = r#"{"type":"bye","reason":"error"}"#;
    let items = read_all(&format!("{pong}{pong}{bye}\n"), 9);
    assert!(
        matches!(
            items[..],
            [WorkerMessage::Reply(..), WorkerMessage::Reply(..), WorkerMessage::Message(..)]
        ),
        "{items:?}"
    );
}

#[test]
fn a_long_message_counts_as_several() {
    let partition = format!("{:?}", "p".repeat(4000));
    let line = format!(r#"{{"type":"rebalance","kind":"lost","partitions":[{partition}]}}"#);
    // Each counts as four.
    let items = read_all(&format!("{line}\n").repeat(3), 7);
    assert!(
        matches!(items[..], [WorkerMessage::Message(..), WorkerMessage::TooMuch(_, 7)]),
        "{}",
        items.len()
    );
}

#[test]
fn an_invalid_line_is_reported_regardless_of_the_limit() {
    for limit in [0, 9] {
        let items = read_all("no message\n{\"type\":\"ready\"}\n", limit);
        assert!(matches!(items.as_slice(), [WorkerMessage::Garbage(..)]), "{items:?}");
    }
}
