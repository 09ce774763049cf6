//! A fault excuses only what it can explain, and only while it lasts.

use super::*;

impl Run {
    /// Records the start of a step that the runner does itself.
    fn begin_step(&mut self, step: &Value) -> u32 {
        let index = self.script.steps.len();
        self.script.steps.push(serde_json::from_value(step.clone()).unwrap());
        self.invoke(step["do"].as_str().unwrap(), "", &json!({"step": index}))
    }

    fn step(&mut self, step: &Value) -> &mut Self {
        let id = self.begin_step(step);
        self.record(json!({"returned": {"id": id}}))
    }

    /// A fault that fires. It is retriable unless it has an error.
    pub(super) fn disrupt(&mut self, method: &str, action: &str, error: Option<&str>) -> &mut Self {
        let fault = json!({"method": method, "action": action, "error": error});
        let id = self.begin_step(&json!({"do": "disrupt", "fault": fault}));
        self.record(json!({"disrupted": {
            "id": id, "method": method, "events": [], "is_retriable": error.is_none(),
        }}));
        self.record(json!({"returned": {"id": id}}))
    }

    fn fail(&mut self, action: &str, events: &[u32]) -> &mut Self {
        let id = self.start(action, events);
        self.record(json!({"returned": {"id": id, "error": "refused"}}))
    }

    /// Records how much of the last second went to a busy machine.
    fn starve(&mut self, starved_ms: u64) -> &mut Self {
        let starved_us = starved_ms * 1000;
        let load = json!({"period_us": 1_000_000, "starved_us": starved_us, "while_ready_us": 0});
        self.records.push((self.now_ms, json!({"starved": load})));
        self
    }

    /// A poll that finds nothing.
    fn idle(&mut self) -> &mut Self {
        self.call("receive", &[])
    }
}

const FAILED_COMMIT: [&str; 1] = ["calls_succeed/call_failed/commit"];

fn kafka() -> Run {
    Run::new(KAFKA, &json!({}))
}

fn with_timeout() -> Run {
    let options = json!({"delivery.timeout.ms": "10000", "metadata.max.age.ms": "1000"});
    let mut run = Run::with_producer(KAFKA, &options);
    run.send(&[1]).frame("publish", &[1]).result(1, "ok");
    run
}

#[test]
fn a_fault_excuses_only_the_client_whose_request_it_met() {
    let run = |method| {
        kafka().receive(&[1, 2]).disrupt(method, "error", None).fail("commit", &[2]).symptoms()
    };
    assert_eq!(run("OffsetCommit"), NONE);
    assert_eq!(run("Produce"), FAILED_COMMIT);
}

#[test]
fn a_fault_that_never_fired_excuses_nothing() {
    let unfired = json!({"do": "disrupt", "fault": {"action": "outage"}});
    let symptoms = kafka().receive(&[1, 2]).step(&unfired).fail("commit", &[2]).symptoms();
    assert_eq!(symptoms, FAILED_COMMIT);
}

#[test]
fn an_excuse_ends_when_the_client_has_recovered() {
    let run = |later_ms| {
        let mut run = kafka();
        run.receive(&[1]).disrupt("Fetch", "outage", None).wait(later_ms).idle();
        run.receive(&[2]).fail("commit", &[2]).symptoms()
    };
    assert_eq!(run(1000), NONE);
    assert_eq!(run(4000), FAILED_COMMIT);
}

#[test]
fn a_producer_may_fail_for_good_only_after_a_fatal_error() {
    let run = |error, later_ms| {
        let mut run = kafka();
        run.disrupt("Produce", "error", error).wait(later_ms);
        run.send(&[3]).result(3, "unknown").symptoms()
    };
    assert_eq!(run(None, 2100), ["recovers/producer_keeps_failing"]);
    assert_eq!(run(None, 500), NONE);
    assert_eq!(run(Some("TOPIC_AUTHORIZATION_FAILED"), 2100), NONE);
}

#[test]
fn a_producer_that_refuses_its_last_send_does_not_pass() {
    let recovers = |later_ms: u64, outcome: &str| {
        let mut run = Run::with_producer(KAFKA, &json!({"enable.idempotence": "true"}));
        run.publish(&[1]).disrupt("Produce", "error", None).wait(later_ms);
        run.send(&[2]).result(2, outcome);
        let findings = examine(&run.setup, &run.script, &run.history());
        findings.into_iter().find(|finding| finding.check == "recovers").unwrap().result
    };
    assert_eq!(recovers(2100, "error"), FindingResult::Violated);
    assert_eq!(recovers(100, "error"), FindingResult::Indeterminate);
    assert_eq!(recovers(100, "ok"), FindingResult::Holds);
}

#[test]
fn a_producer_without_idempotence_may_fail_once() {
    let run = |second: &str| {
        let mut run = with_timeout();
        run.disrupt("Produce", "error", None).wait(4000).send(&[2]).result(2, "unknown");
        run.send(&[3]).result(3, second).symptoms()
    };
    assert_eq!(run("ok"), NONE);
    assert_eq!(run("unknown"), ["recovers/producer_keeps_failing"]);
}

#[test]
fn a_publish_starves_unless_an_earlier_one_holds_it_up() {
    let run = |response_ms: u64| {
        let mut run = with_timeout();
        run.disrupt("Metadata", "lasting_error", Some("UNKNOWN_TOPIC_OR_PARTITION"));
        run.send(&[2, 3]).frame("publish", &[2]).wait(response_ms).result(2, "ok");
        run.wait(10_000 - response_ms).result(3, "unknown").symptoms()
    };
    assert_eq!(run(10), ["recovers/publish_starved"]);
    assert_eq!(run(9000), NONE);
}

#[test]
fn a_consumer_advances_after_a_retriable_fault() {
    let run = |error| {
        let mut run = kafka();
        run.receive(&[1, 2]).disrupt("Fetch", "error", error).publish(&[3]).wait(9000);
        run.end_pass(3, true).replace_consumer(&json!({}));
        run.receive(&[1, 2, 3]).violated_after_drain()
    };
    assert_eq!(run(None), ["delivered", "recovers"]);
    assert_eq!(run(Some("TOPIC_AUTHORIZATION_FAILED")), NONE);
}

#[test]
fn a_publish_has_a_result_soon_after_its_timeout() {
    let run = |ms| with_timeout().send(&[2]).wait(ms).result(2, "ok").symptoms();
    assert_eq!(run(12_000), NONE);
    assert_eq!(run(26_000), ["calls_return/late_result/send"]);
}

#[test]
fn no_fault_excuses_a_missing_result_after_the_close() {
    let run = |call| {
        let mut run = with_timeout();
        let send = run.send(&[2]).last_id;
        run.open(call, "p", &json!({})).wait(25_000).disrupt("Produce", "error", None);
        run.record(json!({"gave_up": {"id": send, "waited_ms": 25_000}})).symptoms()
    };
    assert_eq!(run("close_producer"), ["calls_return/no_result_after_close/send"]);
    assert_eq!(run("flush"), NONE);
}

#[test]
fn acks_decide_which_publishes_may_be_lost() {
    let run = |acks: &str, fault: &str| {
        let cluster = Setup { is_cluster: true, ..KAFKA };
        let mut run = Run::with_producer(cluster, &json!({"acks": acks}));
        run.publish(&[1, 2]).step(&json!({"do": fault})).open("open_consumer", "c1", &json!({}));
        run.receive(&[1]).violated_after_drain()
    };
    assert_eq!(run("-1", "stop_broker"), ["delivered"]);
    assert_eq!(run("1", "stop_broker"), NONE);
    assert_eq!(run("1", "disconnect"), ["delivered"]);
    assert_eq!(run("0", "disconnect"), NONE);
}

#[test]
fn only_a_killed_pulsar_broker_may_forget_a_confirmed_ack() {
    let run = |how: &str| {
        let mut run = pulsar(&json!({}));
        let ack = run.receive(&[1, 2]).start("ack", &[1]);
        run.frame("ack_response", &[1]).record(json!({"returned": {"id": ack}}));
        run.step(&json!({"do": "roll_brokers", "how": how})).wait(200).receive(&[1, 2]);
        let findings = examine(&run.setup, &run.script, &run.history());
        findings.into_iter().find(|finding| finding.result == FindingResult::Violated)
    };
    assert!(run("killed").is_none());
    assert!(run("stopped").unwrap().expected.ends_with("(source: ackproof's expectation)"));
}

#[cfg(feature = "servers")]
#[test]
fn an_excused_error_or_duplicate_is_an_anomaly() {
    let mut run = kafka();
    run.receive(&[1, 2]);
    assert!(Diagnosis::of(&run.setup, &run.script, &run.history()).anomalies.is_empty());
    run.disrupt("OffsetCommit", "error", None).fail("commit", &[2]);
    run.replace_consumer(&json!({})).receive(&[1, 2]);
    let diagnosis = Diagnosis::of(&run.setup, &run.script, &run.history());
    assert!(diagnosis.symptoms.is_empty());
    let anomalies: Vec<_> = diagnosis.anomalies.into_keys().collect();
    let commit = crate::checks::spec::script::Action::Commit;
    assert_eq!(anomalies, [Anomaly::CallError(commit), Anomaly::DeliveredTwice]);
}

#[cfg(feature = "servers")]
#[test]
fn only_an_abnormal_error_response_is_an_anomaly() {
    let mut run = kafka();
    let errors = [("JoinGroup", 79), ("Produce", 6), ("Produce", 87)];
    run.record(json!({"traffic": {"requests": {}, "sequences": [], "errors": errors}}));
    let anomalies = Diagnosis::of(&run.setup, &run.script, &run.history()).anomalies;
    assert_eq!(Vec::from_iter(anomalies.into_keys()), [Anomaly::BrokerError("INVALID_RECORD")]);
}

#[test]
fn a_slow_error_on_a_busy_machine_is_no_failure() {
    let run = |call_ms: u64, starved_ms: u64| {
        let mut run = kafka();
        let id = run.receive(&[1, 2]).wait(8000).start("commit", &[2]);
        run.wait(call_ms);
        let starved_us = starved_ms * 1000;
        let load = json!({"period_us": 8_000_000, "starved_us": starved_us, "while_ready_us": 0});
        run.records.push((run.now_ms, json!({"starved": load})));
        run.record(json!({"returned": {"id": id, "error": "timed out"}})).symptoms()
    };
    assert_eq!(run(8000, 6000), NONE);
    assert_eq!(run(8000, 500), FAILED_COMMIT);
    assert_eq!(run(10, 6000), FAILED_COMMIT);
}

#[test]
fn metadata_requests_may_hold_up_a_publish_on_a_busy_machine() {
    let run = |refresh_ms: &str, starved_ms: u64| {
        let options = json!({"enable.idempotence": "true", "message.timeout.ms": "10000",
            "topic.metadata.refresh.interval.ms": refresh_ms});
        let mut run = Run::with_producer(KAFKA, &options);
        run.send(&[1]).frame("publish", &[1]).result(1, "ok").disrupt("Metadata", "error", None);
        run.send(&[2]).wait(10_000).starve(starved_ms).result(2, "unknown");
        let findings = examine(&run.setup, &run.script, &run.history());
        findings.into_iter().find(|finding| finding.check == "recovers").unwrap().result
    };
    assert_eq!(run("100", 200), FindingResult::Indeterminate);
    assert_eq!(run("100", 0), FindingResult::Violated);
    assert_eq!(run("1000", 200), FindingResult::Violated);
    assert_eq!(run("-1", 200), FindingResult::Violated);
}

#[test]
fn a_late_heartbeat_may_fail_a_commit_on_a_busy_machine() {
    let run = |protocol: &str, call_ms: u64, starved_ms: u64| {
        let mut run = Run::new(KAFKA, &json!({"group.protocol": protocol}));
        let id = run.receive(&[1, 2]).wait(8000).start("commit", &[2]);
        run.wait(call_ms).starve(starved_ms);
        run.record(json!({"returned": {"id": id, "error": "timed out"}})).symptoms()
    };
    assert_eq!(run("consumer", 3400, 400), NONE);
    assert_eq!(run("consumer", 3400, 50), FAILED_COMMIT);
    assert_eq!(run("consumer", 10, 400), FAILED_COMMIT);
    assert_eq!(run("classic", 3400, 400), FAILED_COMMIT);
}

#[test]
fn a_producer_that_never_sends_a_publish_starves() {
    let run = |requests: Value| {
        let mut run = Run::with_producer(KAFKA, &json!({"delivery.timeout.ms": "10000"}));
        run.disrupt("Metadata", "error", None);
        run.send(&[1]).wait(10_000).result(1, "unknown");
        run.record(json!({"traffic": {"requests": requests, "sequences": []}})).symptoms()
    };
    assert_eq!(run(json!({"Metadata": 9})), ["recovers/publish_starved"]);
    assert_eq!(run(json!({"Metadata": 9, "Produce": 1})), NONE);
    assert_eq!(run(json!({})), NONE);
}

#[test]
fn a_rejected_publish_may_be_delivered_only_if_a_fault_made_it_a_retry() {
    let run = |is_retried: bool| {
        let mut run = kafka();
        run.send(&[3]).frame("publish", &[3]);
        if is_retried {
            run.disrupt("Produce", "timeout", None).frame("publish", &[3]);
        }
        run.result(3, "error").receive(&[1, 2, 3]).symptoms()
    };
    assert_eq!(run(false), ["delivered/rejected_but_delivered"]);
    assert_eq!(run(true), NONE);
}

#[test]
fn an_abort_may_fail_a_queued_publish() {
    let run = |is_aborted: bool| {
        let mut run = kafka();
        run.disrupt("Produce", "error", None).wait(4000).send(&[3]);
        if is_aborted {
            run.invoke("abort_transaction", "p", &json!({}));
        }
        run.result(3, "unknown").symptoms()
    };
    assert_eq!(run(false), ["recovers/producer_keeps_failing"]);
    assert_eq!(run(true), NONE);
}
