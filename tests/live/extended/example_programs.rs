//! Runs the unmodified consumers in `fixtures/programs`, from suites and with `try`. The correct
//! ones pass, and each bug is reported.

use std::process::Command;

use crate::binary::run;
use crate::engine::expect_cleaned_up;

fn install_dependencies() {
    let output = Command::new("fixtures/programs/install").output().expect("the script runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
#[ignore = "needs a container engine"]
fn unmodified_consumers_are_judged_from_their_traffic_and_database() {
    install_dependencies();
    let output = run(&["run", "fixtures/programs"]);
    let cells = output.expect_exit_code(0).cells();
    assert_eq!(cells.len(), 4, "{}", output.stdout);
    let report = output.report();
    let summary = &report["summary"];
    assert_eq!(summary["pass"], 4, "{}", output.stdout);
    assert_eq!(summary["controls"], 4);
    assert_eq!(summary["controls_caught"], 4);
    for cell in &cells {
        let findings = cell["findings"].as_array().expect("findings");
        for (check, evidence_source) in [("deliveries", "wire"), ("effects", "ledger")] {
            let finding = findings.iter().find(|finding| finding["check"] == check).expect(check);
            assert_eq!(finding["grade"], evidence_source, "{cell:#}");
        }
    }
    expect_cleaned_up(&output);
}

/// The SQL type of the order id, and the JSON template for that id in a message.
type IdFormat = (&'static str, &'static str);

const TEXT_ID: IdFormat = ("text", r#""{event}""#);

/// Runs `try` on a payments script in a fresh directory. Returns the exit code and all output.
fn try_payments_service(
    script: &str,
    (sql_type, id_template): IdFormat,
    options: &[&str],
) -> (i32, String) {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let suite_dir = directory.path().join("suite").display().to_string();
    let schema_path = directory.path().join("schema.sql").display().to_string();
    let schema = std::fs::read_to_string("fixtures/programs/payments/schema.sql").expect("SQL");
    let schema = schema.replacen(" text PRIMARY KEY", &format!(" {sql_type} PRIMARY KEY"), 1);
    std::fs::write(&schema_path, schema).expect("written");
    let message = format!(r#"{{"id":{id_template},"customer":"{{key}}","cents":{{amount}}}}"#);
    let mut arguments = vec!["try", "--broker", "kafka", "--dir", &suite_dir];
    arguments.extend(options);
    arguments.extend(["--workers", "fixtures/workers/rust", "--schema", &schema_path]);
    arguments.extend(["--effects", "payments.order_id", "--message", &message]);
    arguments.extend(["--env", "NODE_PATH=target/programs/payments/node_modules"]);
    arguments.extend(["--env", "SESSION_TIMEOUT_MS=6000", "--", "node", script]);
    let output = run(&arguments);
    assert_eq!(run(&["validate", &suite_dir]).exit_code, 0, "the saved suite must be valid");
    // The terminal has only the first gaps in the coverage.
    let summary = std::fs::read_to_string(format!("{suite_dir}/out/summary.md")).expect("a report");
    (output.exit_code, output.stdout + &output.stderr + &summary)
}

#[test]
#[ignore = "needs a container engine"]
fn try_judges_a_service_with_text_uuid_or_integer_ids() {
    install_dependencies();
    // The program validates no message, and keeps the defaults of KafkaJS.
    let allow = ["--allow", "tombstone,malformed,bad-field,refused-fetch,slow-handler"];
    for id_format in [TEXT_ID, ("uuid", r#""{uuid}""#), ("integer", "{integer}")] {
        let (exit_code, printed) =
            try_payments_service("fixtures/programs/payments/payments.js", id_format, &allow);
        assert_eq!(exit_code, 0, "{printed}");
        assert!(printed.contains("error-commit-") && !printed.contains("Skipped"), "{printed}");
        assert!(!printed.contains("at a chosen event: no event id"), "{printed}");
    }
}

#[test]
#[ignore = "needs a container engine"]
fn a_kill_is_a_better_example_of_an_early_ack_than_a_bad_message() {
    install_dependencies();
    let script = "fixtures/programs/payments/payments-hasty.js";
    let only = ["--only", "tombstone,killed-at-work"];
    let (exit_code, printed) = try_payments_service(script, TEXT_ID, &only);
    assert_eq!(exit_code, 1, "{printed}");
    assert!(printed.contains("FAIL: events are lost"), "{printed}");
    assert!(printed.contains("Scenario: killed-before-write-"), "{printed}");
    assert!(printed.contains("Result: e-0007 lost"), "{printed}");
}
