//! Runs one short chaos seed on each broker, and a targeted kill that exposes a faulty consumer.

use crate::binary::run;

#[test]
#[ignore = "needs a container engine"]
fn a_correct_consumer_passes_a_seed_and_a_faulty_one_fails_a_step() {
    let output = run(&["run", "fixtures/suites/chaos.yaml", "suites/pins.yaml"]);
    output.expect_exit_code(1);
    for broker in ["kafka", "pulsar"] {
        let cell = output.cell(&format!("chaos/seed@{broker}"));
        assert_eq!(cell["outcome"], "pass", "{broker}: {}", cell["reason"]);
        let faults = cell["faults"].as_array().expect("faults");
        let confirmed = faults.iter().filter(|fault| fault["landed"] == true).count();
        assert!(faults.len() == 8 && confirmed >= 5, "{broker}: {faults:#?}");
        let cell = output.cell(&format!("chaos/duplicate@{broker}"));
        assert_eq!(cell["outcome"], "fail", "{broker}: {}", cell["reason"]);
        assert!(cell["marks"]["doubled"].to_string().contains("e-0007"), "{}", cell["marks"]);
        let cell = output.cell(&format!("chaos/old-event@{broker}"));
        assert_eq!(cell["outcome"], "fail", "{broker}: {}", cell["reason"]);
        assert!(cell["reason"].to_string().contains("duplicate-1"), "{}", cell["reason"]);
    }
    // An explicit schedule passes only if all of its steps are confirmed.
    let cell = output.cell("chaos/opt-in@kafka");
    assert_eq!(cell["outcome"], "pass", "{}", cell["reason"]);
    let cell = output.cell("chaos/last-commit@kafka");
    assert_eq!(cell["outcome"], "pass", "{}", cell["reason"]);
    assert!(cell["reason"].to_string().contains("restarted to commit"), "{}", cell["reason"]);
    let cell = output.cell("chaos/sql-error@pulsar");
    assert_eq!(cell["outcome"], "pass", "{}", cell["reason"]);
    // 40P01 is PostgreSQL's `deadlock_detected`.
    assert!(cell["faults"].to_string().contains("SQLSTATE 40P01"), "{}", cell["faults"]);
    output.expect_verified();
}
