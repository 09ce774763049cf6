//! Verdicts of the `state` check on correct and faulty services. `ci/services` covers the rest.

use serde_json::json;

use super::consumers::run_python;
use super::program::run;

/// Scenario, outcome, and a part of the `state` finding.
const VERDICTS: &[(&str, &str, &str)] = &[
    ("killed-mode-double-entry", "pass", "ignored: payments.number"),
    ("killed-mode-upsert-now", "pass", "compared as times: orders.updated_at"),
    ("killed-mode-counter-unguarded", "fail", "off by the amount of e-0007"),
    ("killed-mode-inbox-then-effect", "fail", "payments has 0 rows"),
    ("slow-mode-double-entry", "pass", "0 differences"),
    ("slow-mode-check-then-insert", "fail", "payments has 2 rows"),
];

#[test]
#[ignore = "needs a container engine"]
fn services_are_judged_by_their_final_state() {
    let ended = run_python(&["run", "fixtures/services/python", "suites/pins.yaml"], &[]);
    assert_eq!(ended.expect_code(1).cells().len(), VERDICTS.len());
    let cell = |scenario: &str| ended.cell(&format!("services/{scenario}@"));
    for &(scenario, outcome, part) in VERDICTS {
        let cell = cell(scenario);
        assert_eq!(cell["outcome"], outcome, "{scenario}: {}", cell["reason"]);
        assert_eq!(cell["controls"][0]["caught"], true, "{scenario}: {}", cell["controls"]);
        let findings = cell["findings"].as_array().expect("findings");
        let state = findings.iter().find(|own| own["check"] == "state").expect("a finding");
        assert!(state["observed"].as_str().is_some_and(|own| own.contains(part)), "{state:#}");
    }
    assert_eq!(cell("killed-mode-inbox-then-effect")["marks"]["lost"], json!(["e-0007"]));
    let slow = cell("slow-mode-check-then-insert");
    assert_eq!(slow["marks"]["doubled"], json!(["e-0007"]));
    assert!(slow["reason"].to_string().contains("forced the rebalance"), "{}", slow["reason"]);
    run(&["verify", ended.out.path().to_str().expect("UTF-8")]).expect_code(0);
}
