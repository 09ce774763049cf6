//! Rebalances of consumer groups, and share groups.

use super::*;

impl Run {
    pub(super) fn replace_consumer(&mut self, options: &Value) -> &mut Self {
        self.call("close_consumer", &[]).consumer = "c2";
        self.open("open_consumer", "c2", options)
    }

    fn rebalance(&mut self, change: &str, topic: &str) -> &mut Self {
        let change = Value::from_iter([(change, json!([[topic, 0]]))]);
        self.record(json!({"rebalanced": {"client": self.consumer, "change": change}}))
    }

    /// Moves the partition to the second member.
    fn hand_over(&mut self, change: &str) -> &mut Self {
        self.rebalance(change, "orders").consumer = "c2";
        self.rebalance("assigned", "orders")
    }
}

fn two_members(options: &Value) -> Run {
    let mut run = Run::new(KAFKA, options);
    run.open("open_consumer", "c2", options).rebalance("assigned", "orders").receive(&[1, 2]);
    run
}

#[test]
fn a_rebalance_excuses_only_uncommitted_records() {
    let run = |again: &[u32]| {
        two_members(&json!({})).call("commit", &[1]).hand_over("revoked").receive(again).symptoms()
    };
    assert_eq!(run(&[2]), NONE);
    assert_eq!(run(&[1, 2]), ["stays_acknowledged/redelivered_after_ack/commit"]);
}

#[test]
fn a_late_commit_can_move_the_offset_back() {
    let run = |action| {
        let mut run = two_members(&json!({}));
        run.call("commit", &[2]).disrupt("OffsetCommit", action, None);
        run.hand_over("revoked").receive(&[2]).violated_after_drain()
    };
    assert_eq!(run("deliver_late"), NONE);
    assert_eq!(run("error"), ["stays_acknowledged"]);
}

#[test]
fn a_rebalance_excuses_only_its_own_partitions() {
    let run = |topic| {
        let mut run = two_members(&json!({}));
        run.rebalance("revoked", topic).rebalance("assigned", topic).receive(&[1, 2]).symptoms()
    };
    assert_eq!(run("orders"), NONE);
    assert_eq!(run("orders-2"), ["no_needless_redelivery/went_back"]);
}

#[test]
fn an_auto_commit_precedes_a_revocation_if_the_client_says_so() {
    let run = |says_so: &str, change| {
        let options = json!({"enable.auto.commit": "true", "auto_commit_before_revoke": says_so});
        two_members(&options).hand_over(change).receive(&[2]).symptoms()
    };
    assert_eq!(run("true", "revoked"), ["stays_acknowledged/not_committed_before_revocation"]);
    assert_eq!(run("true", "lost"), NONE);
    assert_eq!(run("false", "revoked"), NONE);
}

fn share_group(mode: &str) -> Run {
    let group = ShareGroup { lock_ms: 2000, delivery_limit: 2, reads_committed: false };
    let setup = Setup { share_group: Some(group), ..KAFKA };
    let mut run = Run::new(setup, &json!({"share.acknowledgement.mode": mode}));
    run.receive(&[1, 2]);
    run
}

#[test]
fn a_shared_record_comes_again_only_if_it_was_released_or_its_lock_expired() {
    let run = |call, handling_ms| {
        let mut run = share_group("explicit");
        run.wait(handling_ms).call("ack", &[1]).call(call, &[2]).call("commit_position", &[]);
        run.receive(&[2]).call("ack", &[2]).call("commit_position", &[]).violated_after_drain()
    };
    assert_eq!(run("ack", 0), ["stays_acknowledged"]);
    assert_eq!(run("reject", 0), ["stays_acknowledged"]);
    assert_eq!(run("nack", 0), NONE);
    assert_eq!(run("ack", 2000), NONE);
}

#[test]
fn a_poll_accepts_records_implicitly_but_a_close_does_not() {
    let mut polled = share_group("implicit");
    assert_eq!(polled.receive(&[2]).violated_after_drain(), ["stays_acknowledged"]);
    let mut closed = share_group("implicit");
    closed.replace_consumer(&json!({"share.acknowledgement.mode": "implicit"}));
    assert_eq!(closed.receive(&[1, 2]).violated_after_drain(), NONE);
}

#[test]
fn a_released_record_comes_again_until_its_delivery_limit() {
    let mut run = share_group("explicit");
    assert_eq!(run.call("ack", &[1]).call("nack", &[2]).violated_after_drain(), ["redelivered"]);
    let mut run = share_group("explicit");
    run.call("ack", &[1]).call("nack", &[2]).receive(&[2]).call("nack", &[2]);
    assert_eq!(run.violated_after_drain(), NONE);
}
