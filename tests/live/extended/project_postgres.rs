//! Runs a service that hard-codes two databases and their logins, with and without Compose.

use crate::binary::CliOutput;
use crate::engine::docker;
use crate::try_and_chaos::{expect_cell, run_line, verified_cells};

const FOLDER: &str = "fixtures/services/two-databases";
const COMMAND: &str =
    r#"try --broker kafka --settle 1 --message {"id":"{event}","grams":{amount}}"#;

/// The bug shows only in the second database, and only for a duplicate.
fn expect_verdicts(service: &str, image: &str) -> CliOutput {
    let line = format!("{COMMAND} --only published-twice,killed-before-commit {service}");
    let output = run_line(&line, &[("BUG", "double-count"), ("POSTGRES_IMAGE", image)]);
    let cells = verified_cells(&output, 1);
    let duplicate = expect_cell(&cells, "try/published-twice", "fail", &[]);
    assert!(duplicate["reason"].to_string().contains("reports.public.parcels"), "{duplicate:#}");
    let passed = cells.iter().filter(|cell| cell["outcome"] == "pass").count();
    assert!(passed > 0 && passed == cells.len() - 1, "{}", output.stdout);
    output
}

#[test]
#[ignore = "needs a container engine"]
fn hard_coded_databases_and_logins_need_no_setting() {
    expect_verdicts(
        &format!("--schema {FOLDER}/init/1-tables.sql -- python3 {FOLDER}/consumer.py"),
        "",
    );
}

#[test]
#[ignore = "needs a container engine"]
fn the_image_settings_and_init_scripts_of_a_project_apply() {
    let local = "ackproof/postgres:15";
    let has_local = !docker(&["image", "ls", "--quiet", local]).is_empty();
    let image = if has_local { local } else { "postgres:15" };
    let output =
        expect_verdicts(&format!("--compose {FOLDER}/compose.yaml --service depot"), image);
    let report: serde_json::Value =
        serde_json::from_str(&output.read_file("out/report.json")).expect("JSON");
    assert!(report["run"].to_string().contains(image), "{:#}", report["run"]);
    let run = report["run"]["id"].as_str().expect("an id");
    let filter = format!("label={}={run}", ackproof::internals::LABEL_RUN);
    assert_eq!(docker(&["image", "ls", "--quiet", "--filter", &filter]), "");
}
