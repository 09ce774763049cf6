//! Plans for an API, and the requests that `try` refuses.

use super::tests::parse;
use crate::commands::planning::secrets::without_inputs;

const API: &str = "--request 'POST http://localhost:{port}/orders' --message '{\"n\":{amount}}'";

#[test]
fn a_fault_of_the_api_waits_for_the_runs_without_its_request() {
    let dir = tempfile::tempdir().expect("a directory");
    for broker in ["kafka", "pulsar"] {
        let line = format!("--broker {broker} {API} -- true {{port}}");
        let plan = parse(dir.path(), &line).expect("an API").plan_draft().expect("a plan").plan;
        assert!(
            plan.units.iter().all(|unit| unit.takes_requests() && unit.workload.again.is_empty())
        );
        let target = plan
            .units
            .iter()
            .find_map(|unit| Some((unit, unit.faults.first()?.as_interaction()?.event?)));
        let (subject, event) = target.expect("a fault at an event");
        let unsent = subject.predecessor_ids().into_iter().map(|id| {
            let unit = plan.unit(&id).expect("a planned unit");
            Vec::from_iter(unit.state_check().expect("a check").unsent.clone())
        });
        assert_eq!(Vec::from_iter(unsent), [vec![], vec![], vec![], vec![event], vec![event]]);
    }
}

#[test]
fn the_saved_plan_has_no_header_value_and_the_saved_suite_no_credential() {
    let dir = tempfile::tempdir().expect("a directory");
    let line = format!(
        "--broker kafka {API} --header 'Authorization: Bearer q7Zp2Lx9Vb4Nc8Td' \
         --request-header X-Shop=larch --setup-request 'PUT http://localhost:{{port}}/shop rowan' \
         -- true {{port}}"
    );
    let plan = parse(dir.path(), &line).expect("an API").plan_draft().expect("a plan").plan;
    let saved = serde_json::to_string(&without_inputs(&plan)).expect("JSON");
    assert!(saved.contains("X-Shop"));
    for value in ["q7Zp2", "larch", "rowan"] {
        assert!(!saved.contains(value), "{value}");
    }
    let suite = std::fs::read_to_string(dir.path().join("try/try.yaml")).expect("a suite");
    assert!(suite.contains("Authorization") && !suite.contains("q7Zp2"));
}

#[test]
fn the_saved_suite_keeps_a_reference_to_the_set_up_but_no_cookie() {
    let dir = tempfile::tempdir().expect("a directory");
    let line = format!(
        "--broker kafka {API} --header 'Authorization: Bearer {{setup:data.access}}' \
         --header 'Cookie: sid=w3Hk8Rm2Tq6Y' --setup-request 'PUT http://localhost:{{port}}/login' \
         -- true {{port}}"
    );
    parse(dir.path(), &line).expect("an API").plan_draft().expect("a plan");
    let suite = std::fs::read_to_string(dir.path().join("try/try.yaml")).expect("a suite");
    assert!(suite.contains("Bearer {setup:data.access}"), "{suite}");
    assert!(!suite.contains("w3Hk8"), "{suite}");
}

#[test]
fn a_wrong_request_is_refused_with_the_name_of_its_option() {
    let dir = tempfile::tempdir().expect("a directory");
    for (options, expected) in [
        ("--request 'POST http://api.invalid/'", "--request: `api.invalid` is not a service"),
        ("--setup-request 'POST http://api.invalid/'", "--setup-request: `api.invalid` is not"),
        ("--start-request /start", "--start-request: expected `METHOD URL`"),
        ("--setup-request 'PUT http://localhost/hook {http:pay}'", "add `--http pay`"),
        ("--request-header a=b", "--request-header needs --request"),
    ] {
        let line = format!("--broker kafka --message {{event}} {options} -- true");
        let error = parse(dir.path(), &line).expect_err("refused").to_string();
        assert!(error.contains(expected), "{error}");
    }
}
