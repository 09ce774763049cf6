//! Runs `try` on a service that calls an HTTP API, with and without a stable idempotency key.

use serde_json::{Value, json};

use crate::try_and_chaos::{expect_cell, run_and_verify};

fn try_mode(mode: &str, only: &str, exit_code: i32) -> Vec<Value> {
    let directory = "fixtures/services/http";
    let message = r#"{"id":"{event}","cents":{amount}}"#;
    let service = format!("--schema {directory}/schema.sql --message {message} --settle 1");
    let endpoint = "--http pay --env PAY_URL={http:pay}";
    let command = format!("python3 {directory}/consumer.py {mode}");
    let line = format!("try --broker kafka --only {only} {service} {endpoint} -- {command}");
    run_and_verify(&line, exit_code)
}

#[test]
#[ignore = "needs a container engine"]
fn only_a_stable_idempotency_key_prevents_a_second_charge() {
    let cells = try_mode("retry", "http-pay-killed-after,http-pay-rate-limited", 0);
    expect_cell(&cells, "try/http-pay-killed-after", "pass", &["interaction"]);
    expect_cell(&cells, "try/http-pay-rate-limited", "pass", &["interaction"]);
    let cells = try_mode("random-key", "http-pay-response-lost", 1);
    let cell = expect_cell(&cells, "try/http-pay-response-lost", "fail", &["interaction"]);
    assert_eq!(cell["marks"]["doubled"], json!(["e-0007"]));
}
