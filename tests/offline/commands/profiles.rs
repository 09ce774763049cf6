//! Tests that `report` and `verify` cover the result of a conformance profile.

use std::fs;

use super::output_dirs::without_engine;
use super::report::{IMPLEMENTATION, report_conformance};
use crate::binary::run;

#[test]
fn the_result_of_merged_shards_is_written_verified_and_compared() {
    let [first, second] = ["1/2", "2/2"].map(|shard| {
        let profile = "--profile=kafka.client";
        without_engine(&["run", "suites", profile, "--workers=rust", "--shard", shard]).out_dir
    });
    let output = report_conformance(&first, IMPLEMENTATION);
    assert!(output.stdout.contains("partial: --shard selected a subset"), "{}", output.stdout);
    assert!(output.stdout.contains("official scenarios missing"), "{}", output.stdout);

    let merged = tempfile::tempdir().unwrap();
    let [out, first, second] = [&merged, &first, &second].map(|dir| dir.path().to_str().unwrap());
    run(&["report", "merge", "--out", out, first, second]).expect_exit_code(3);
    let output = report_conformance(&merged, IMPLEMENTATION);
    assert!(output.stdout.starts_with("kafka.client, rdkafka "), "{}", output.stdout);
    assert!(!output.stdout.contains("--shard"), "{}", output.stdout);
    assert!(!output.stdout.contains("official scenarios missing"), "{}", output.stdout);

    let path = format!("{out}/conformance.yaml");
    run(&["verify", &path]).expect_exit_code(0);
    let table = run(&["report", "compare", &path]).stdout;
    assert!(table.contains("| profile | kafka.client |"), "{table}");
    assert!(table.contains(": partial, 0 of "), "{table}");

    let text = fs::read_to_string(&path).unwrap();
    let schema = fs::read_to_string("fixtures/schemas/conformance.schema.json").unwrap();
    let schema: serde_json::Value = serde_json::from_str(&schema).unwrap();
    let document: serde_json::Value = serde_saphyr::from_str(&text).unwrap();
    assert!(jsonschema::draft202012::new(&schema).unwrap().is_valid(&document));

    let (levels, profile) = text.split_once("profile_results:").unwrap();
    let forged = profile.replace("result: partial", "result: success");
    for edited in [format!("{levels}profile_results:{forged}"), levels.to_owned()] {
        fs::write(&path, edited).unwrap();
        let output = run(&["verify", &path]);
        output.expect_exit_code(1);
        assert!(output.stdout.contains("profile_results.rdkafka"), "{}", output.stdout);
    }
}
