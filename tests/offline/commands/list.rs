//! Tests the tables and the JSON of `ackproof list`, and the pins that it offers. No test depends
//! on the exact number of scenarios, so adding one breaks none.

use serde_json::Value;

use crate::binary::run;

const SUITES: &str = "fixtures/suites/valid";
const ALL_WORKERS: &str = "fixtures/workers";

fn json_output(arguments: &[&str]) -> Value {
    let output = run(arguments);
    output.expect_exit_code(0);
    serde_json::from_str(&output.stdout).unwrap()
}

fn is_uncovered(clause: &Value) -> bool {
    clause["scenarios"].as_array().unwrap().is_empty()
}

#[test]
fn scenarios_are_listed_with_their_details() {
    let listing = json_output(&["list", SUITES, "--json"]);
    let scenarios = listing["scenarios"].as_array().unwrap();
    let example = scenarios.iter().find(|scenario| scenario["id"] == "example/every-word").unwrap();
    for key in ["title", "level"] {
        assert!(example[key].as_str().is_some_and(|text| !text.is_empty()), "{key}: {example:#}");
    }
    for key in ["brokers", "clauses", "controls"] {
        assert!(example[key].as_array().is_some_and(|list| !list.is_empty()), "{key}: {example:#}");
    }
    let table = run(&["list", SUITES]);
    table.expect_exit_code(0);
    let row = table.stdout.lines().find(|line| line.starts_with("example/every-word")).unwrap();
    assert!(row.contains(example["title"].as_str().unwrap()), "{row}");
    assert!(table.stdout.lines().last().unwrap().contains("scenarios"), "{}", table.stdout);
}

#[test]
fn shipped_suites_cover_every_clause_of_the_contract() {
    let contract = json_output(&["list", "suites", "--contract", "--json"]);
    let clauses = contract["clauses"].as_array().unwrap();
    assert!(clauses.len() >= 57, "{} clauses", clauses.len());
    assert_eq!(clauses.iter().find(|clause| is_uncovered(clause)), None);
}

#[test]
fn uncovered_clauses_are_listed_separately() {
    let contract = json_output(&["list", "suites/at-least-once", "--contract", "--json"]);
    let clauses = contract["clauses"].as_array().unwrap();
    let ack_3 = clauses.iter().find(|clause| clause["clause"] == "ACK-3").unwrap();
    let scenarios: Vec<String> = serde_json::from_value(ack_3["scenarios"].clone()).unwrap();
    assert!(scenarios.contains(&"at-least-once/sigkill-before-ack".to_owned()), "{scenarios:?}");

    let table = run(&["list", "suites/at-least-once", "--contract"]);
    table.expect_exit_code(0);
    let covered = clauses.iter().filter(|clause| !is_uncovered(clause)).count();
    let summary = format!("{covered} of {} clauses are covered by a scenario", clauses.len());
    assert!(table.stdout.contains(&summary), "{}", table.stdout);
    let (covered_rows, uncovered_rows) = table.stdout.split_once("\nnot covered").unwrap();
    for clause in clauses {
        let id = clause["clause"].as_str().unwrap();
        let statement = clause["says"].as_str().unwrap();
        let rows = if is_uncovered(clause) { uncovered_rows } else { covered_rows };
        let row = rows.lines().find(|line| line.starts_with(&format!("{id} "))).unwrap();
        assert!(row.contains(statement) && !statement.is_empty(), "{row}");
    }
}

#[test]
fn profile_narrows_the_list_and_must_exist() {
    let count = |arguments: &[&str]| json_output(arguments)["scenarios"].as_array().unwrap().len();
    let quick = count(&["list", "suites", "--profile", "quick", "--json"]);
    assert!(quick > 0 && quick <= count(&["list", "suites", "--json"]));
    let misspelled = run(&["list", "suites", "--profile", "quik"]);
    misspelled.expect_exit_code(2);
    assert!(misspelled.stderr.contains("did you mean `quick`?"), "{}", misspelled.stderr);
}

#[test]
fn clients_are_listed_with_every_version_that_can_be_pinned() {
    let listing = json_output(&["list", "--clients", "--workers", ALL_WORKERS, "--json"]);
    let clients = listing["clients"].as_array().unwrap();
    let table = run(&["list", "--clients", "--workers", ALL_WORKERS]);
    table.expect_exit_code(0);
    assert_eq!(table.stdout.lines().count(), clients.len() + 1);
    let with_other_versions: Vec<&Value> =
        clients.iter().filter(|client| client["others"] != Value::Array(Vec::new())).collect();
    assert!(!with_other_versions.is_empty());
    for client in with_other_versions {
        let name = client["client"].as_str().unwrap();
        let broker = client["broker"].as_str().unwrap();
        let version = client["others"][0].as_str().unwrap();
        let is_listed =
            table.stdout.lines().any(|row| row.starts_with(name) && row.contains(version));
        assert!(is_listed, "{name}");
        let filter = format!("client({name}) and broker({broker})");
        // In a pin, `pulsar` is the broker.
        let pin_name = if name == "pulsar" { "pulsar-rs" } else { name };
        let pin = format!("{pin_name}={version}");
        let planned = run(&[
            "plan",
            "suites/redrive",
            "--workers",
            ALL_WORKERS,
            "--filter",
            &filter,
            "--pin",
            &pin,
        ]);
        planned.expect_exit_code(0);
        assert!(planned.stdout.contains(&format!("+{name}-{version}")), "{}", planned.stdout);
    }
}

#[test]
fn pin_that_no_cell_uses_is_a_warning() {
    let planned = run(&["plan", "--filter", "broker(pulsar)", "--pin", "kafka=4.4.0"]);
    planned.expect_exit_code(0);
    assert!(planned.stderr.contains("--pin kafka=4.4.0 has no effect"), "{}", planned.stderr);
}

#[test]
fn a_pin_for_an_unselected_worker_lists_each_library_once() {
    let output = run(&["plan", "--workers", "python", "--pin", "kafka-clients=3.7.1"]);
    let help = "postgres, confluent-kafka, pulsar-client-python; select other libraries with";
    assert!(output.expect_exit_code(2).stderr.contains(help), "{}", output.stderr);
}
