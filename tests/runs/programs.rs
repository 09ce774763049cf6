//! Ordinary programs, as their teams wrote them: the right ones pass, and each mistake is named.

use std::process::Command;

use serde_json::Value;

use super::engine::left_of;
use super::program::run;

/// What the programs use, from their registries.
fn install() {
    let installed = Command::new("fixtures/programs/install").output().expect("a shell");
    assert!(installed.status.success(), "{}", String::from_utf8_lossy(&installed.stderr));
}

#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn programs_that_know_nothing_of_this_are_killed_and_judged() {
    install();
    let ended = run(&["run", "fixtures/programs"]);
    ended.expect_code(0);
    let (cells, summary) = (ended.cells(), ended.report()["summary"].clone());
    assert_eq!((cells.len(), &summary["pass"]), (4, &Value::from(4)), "{}", ended.stdout);
    assert_eq!((&summary["controls"], &summary["controls_caught"]), (&4.into(), &4.into()));
    for cell in &cells {
        let findings = cell["findings"].as_array().expect("findings");
        let grade = |name: &str| {
            findings.iter().find(|found| found["check"] == name).map(|found| found["grade"].clone())
        };
        assert_eq!(grade("deliveries"), Some("wire".into()), "{cell:#}");
        assert_eq!(grade("effects"), Some("ledger".into()), "{cell:#}");
    }
    assert_eq!(left_of(ended.report()["run"]["id"].as_str().expect("an id")), Vec::<String>::new());
}

/// Tries one of the payments programs in a folder of its own, and gives exit code and sentences.
/// The `--command` is what stands behind the two dashes. Orders have ids of this type, and messages
/// say them so.
fn tried(program: &str, id: (&str, &str)) -> (i32, String) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let at = |name: &str| folder.path().join(name).display().to_string();
    let (suite, schema) = (at("suite"), at("schema.sql"));
    let tables = std::fs::read_to_string("fixtures/programs/payments/schema.sql").expect("SQL");
    let typed = tables.replacen(" text PRIMARY KEY", &format!(" {} PRIMARY KEY", id.0), 1);
    std::fs::write(&schema, typed).expect("a schema");
    let message = format!(r#"{{"id":{},"customer":"{{key}}","cents":{{amount}}}}"#, id.1);
    let mut arguments = vec!["try", "--quiet", "--broker", "kafka", "--dir", &suite];
    arguments.extend(["--workers", "fixtures/workers/rust", "--schema", &schema]);
    arguments.extend(["--effects", "payments.order_id", "--message", &message]);
    arguments.extend(["--env", "NODE_PATH=target/programs/payments/node_modules"]);
    arguments.extend(["--env", "SESSION_TIMEOUT_MS=6000", "--", "node", program]);
    let ended = run(&arguments);
    // The suite for next time is one.
    assert_eq!(run(&["validate", &suite]).code, 0);
    (ended.code, ended.stdout + &ended.stderr)
}

const TEXT: (&str, &str) = ("text", r#""{event}""#);

#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn a_command_is_tried_without_a_suite() {
    install();
    for id in [TEXT, ("uuid", r#""{uuid}""#), ("integer", "{integer}")] {
        let (code, said) = tried("fixtures/programs/payments/payments.js", id);
        let passed = said.lines().filter(|line| line.ends_with(": passed")).count();
        assert_eq!((code, passed), (0, 11), "{said}");
        assert!(!said.contains("the SQL has no event id"), "{said}");
    }
    let (code, said) = tried("fixtures/programs/payments/payments-hasty.js", TEXT);
    assert!(code == 1 && said.contains("a statement hangs: FAILED, e-0007 lost"), "{said}");
}
