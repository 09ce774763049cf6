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
    for id in ["transactions", "members", "assignment", "busy-producer", "pulsar-topics"] {
        let cell = output.cell(&format!("script-features/{id}"));
        assert_eq!(cell["outcome"], "pass", "{cell:#}");
    }
}

mod extended {
    use super::*;

    #[test]
    #[ignore = "needs a container engine"]
    fn a_script_passes_while_brokers_move_and_restart() {
        let output = run(&["run", "fixtures/suites/extended-scripts/servers", "--workers", "rust"]);
        output.expect_exit_code(0).expect_verified();
        assert_eq!(output.cell("script-servers/cluster")["outcome"], "pass");
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn a_share_group_redelivers_a_released_record() {
        let suite = "fixtures/suites/extended-scripts/share-groups";
        let output = run(&["run", suite, "--workers", "java"]);
        output.expect_exit_code(0);
        let cell = output.cell("script-shares/explicit");
        assert!(promises(&cell, "holds").contains(&"redelivered"), "{cell:#}");
    }

    #[test]
    #[ignore = "needs a container engine"]
    fn a_late_commit_tears_the_next_transaction() {
        let suite = "fixtures/suites/extended-scripts/late-commit";
        let output = run(&["run", suite, "--workers", "rust"]);
        output.expect_exit_code(1);
        let cell = output.cell("script-transactions/late-commit");
        assert!(promises(&cell, "violated").contains(&"atomic"), "{cell:#}");
    }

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
