//! Runs scripts of client calls on both brokers, and judges them against the promises.

use serde_json::Value;

use super::binary::run;
use super::clients::has_go;

fn promises<'a>(cell: &'a Value, outcome: &str) -> Vec<&'a str> {
    let findings = cell["findings"].as_array().expect("a list").iter();
    let selected = findings.filter(|finding| finding["outcome"] == outcome);
    selected.map(|finding| finding["check"].as_str().expect("a name")).collect()
}

#[test]
#[ignore = "needs a container engine"]
fn a_script_fails_only_if_a_promise_is_broken() {
    let output = run(&["run", "fixtures/suites/scripts", "--workers", "rust"]);
    output.expect_exit_code(1).expect_verified();

    let kafka = output.cell("scripts/seek-and-reopen");
    assert_eq!(kafka["outcome"], "pass", "{kafka:#}");
    assert!(promises(&kafka, "holds").contains(&"stays_acknowledged"), "{kafka:#}");
    let pulsar = output.cell("scripts/nack-and-unload");
    assert_eq!(pulsar["outcome"], "pass", "{pulsar:#}");
    assert!(promises(&pulsar, "holds").contains(&"redelivered"), "{pulsar:#}");
    assert_eq!(promises(&output.cell("scripts/lost-publish"), "violated"), ["delivered"]);
}

mod extended {
    use super::*;

    #[test]
    #[ignore = "needs a container engine"]
    fn a_dead_letter_is_read_from_compressed_chunks() {
        if !has_go() {
            return;
        }
        let output = run(&["run", "fixtures/suites/chunked-dead-letters", "--workers", "go"]);
        output.expect_exit_code(0);
        let cell = output.cell("chunks/compressed-dead-letter");
        assert!(promises(&cell, "holds").contains(&"dead_lettered"), "{cell:#}");
    }
}
