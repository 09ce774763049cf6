//! Checks the verdicts of the `state` check on correct and faulty services. `ci/checks/services`
//! covers the other example services.

use serde_json::json;

use crate::consumers::run_with_python;

/// Scenario, outcome, and a part of the `state` finding.
const VERDICTS: &[(&str, &str, &str)] = &[
    ("killed-mode-double-entry", "pass", "ignored: payments.number"),
    ("killed-mode-upsert-now", "pass", "compared as times: orders.updated_at"),
    ("killed-mode-counter-unguarded", "fail", "off by the amount of e-0007"),
    ("killed-mode-inbox-then-effect", "fail", "payments has 0 rows"),
    ("slow-mode-double-entry", "pass", "0 differences"),
    ("slow-mode-check-then-insert", "fail", "payments has 2 rows"),
    ("deadlock-mode-inbox", "pass", "0 differences"),
    ("deadlock-mode-swallow", "fail", "payments has 0 rows"),
];

#[test]
#[ignore = "needs a container engine"]
fn services_are_judged_by_their_final_state() {
    let output = run_with_python(&["run", "fixtures/services/python", "suites/pins.yaml"], &[]);
    assert_eq!(output.expect_exit_code(1).cells().len(), VERDICTS.len());
    let cell_of = |scenario: &str| output.cell(&format!("services/{scenario}@"));
    for &(scenario, outcome, finding_part) in VERDICTS {
        let cell = cell_of(scenario);
        assert_eq!(cell["outcome"], outcome, "{scenario}: {}", cell["reason"]);
        assert_eq!(cell["controls"][0]["caught"], true, "{scenario}: {}", cell["controls"]);
        let findings = cell["findings"].as_array().expect("findings");
        let finding = findings.iter().find(|finding| finding["check"] == "state").expect("state");
        let observed = finding["observed"].as_str().expect("an observation");
        assert!(observed.contains(finding_part), "{finding:#}");
    }
    assert_eq!(cell_of("killed-mode-inbox-then-effect")["marks"]["lost"], json!(["e-0007"]));
    let race = cell_of("slow-mode-check-then-insert");
    assert_eq!(race["marks"]["doubled"], json!(["e-0007"]));
    assert!(race["reason"].to_string().contains("forced the rebalance"), "{}", race["reason"]);
    output.expect_verified();
}
