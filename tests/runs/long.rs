//! Live tests that take minutes each: every worker against everything that a worker can be told,
//! old versions of clients with faults that are known, brokers whose disks fill up.
//! Command lines go in; cells, and what they say, come out.
//! It must never hold what a change of the runner alone breaks often: `ci/test` leaves these out.

use std::path::Path;

use super::conformance::conform;
use super::full_disk::{NO_SPACE, fill};
use super::program::run;

/// What a handler is told, it does in other languages too; what a client lacks is said and not run.
#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn handlers_of_every_client_do_what_they_are_told() {
    // A control there makes the client's own limit smaller, and kafkajs has none.
    let stories = "not (id(behaviours/too-large*) and client(kafkajs))";
    let workers = ["--workers", "fixtures/workers", "--without", "rust"];
    let suites = ["run", "fixtures/suites/behaviours", "--filter", stories];
    let ended = run(&[&suites[..], &workers].concat());
    ended.expect_code(0);
    for library in [
        "confluent-kafka",
        "franz-go",
        "kafka-clients",
        "kafkajs",
        "pulsar-client-go",
        "pulsar-client-java",
        "pulsar-client-python",
    ] {
        let cells = ended.cells();
        let own = || cells.iter().filter(|cell| cell["client"]["family"] == library);
        let passed = own().filter(|cell| cell["outcome"] == "pass").count();
        let lacking = own().filter(|cell| cell["outcome"] == "unsupported").count();
        assert!(passed >= 7 && passed + lacking == own().count(), "{library}: {}", ended.stdout);
    }
}

#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn the_reference_workers_keep_the_protocol() {
    for worker in ["go", "java", "node", "python", "rust"] {
        let ended = conform(&Path::new("fixtures/workers").join(worker));
        ended.expect_code(0);
        let cells = ended.cells();
        let held = |id: &str| cells.iter().any(|cell| cell["scenario"] == id);
        assert!(held("conformance/held-longer-than-keep-alive"), "{}", ended.stdout);
    }
}

/// What a story says wrongly of a version or of a broker's memory is found by what they do.
#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn versions_and_brokers_that_do_otherwise_than_a_story_says_are_red() {
    let ended = run(&["run", "fixtures/suites/upgrades"]);
    ended.expect_code(1);
    for (story, seen) in [
        ("refusal-not-expected", "4.1.2 rejected the data: "),
        ("refusal-that-does-not-come", "4.3.1 accepted data that it should reject"),
        ("what-is-forgotten", "the ACK from `billing` was lost"),
    ] {
        let cell = ended.cell(&format!("upgrades/{story}"));
        assert_eq!(cell["outcome"], "fail", "{}", ended.stdout);
        let reason = cell["reason"].as_str().expect("a reason");
        assert!(reason.contains(seen), "{reason}");
    }
}

/// Nothing but the client's pin differs between a red run and a green one.
fn red_then_green(report: &str, [broken, mended]: [&str; 2], seen: &str) {
    let id = format!("reports/{report}@pulsar");
    let with = |version: &str| {
        let (pin, story) = (format!("pulsar-client-java={version}"), format!("id({id}*)"));
        let story = ["--filter", &story, "--workers", "fixtures/workers/java"];
        run(&[&["run", "suites", "--pin", &pin][..], &story].concat())
    };
    let red = with(broken);
    red.expect_code(1);
    let cell = red.cell(&id);
    assert_eq!(cell["client"]["attested"], broken, "{}", red.stdout);
    let reason = cell["reason"].as_str().expect("a reason");
    assert!(reason.contains(seen), "{reason}");
    let green = with(mended);
    green.expect_code(0);
    let cell = green.cell(&id);
    assert_eq!((&cell["client"]["attested"], &cell["outcome"]), (&mended.into(), &"pass".into()));
}

/// B30: from Java client 4.0.1 on, a message in chunks that was given back never came again; mended
/// in 4.1.3.
#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn b30_is_red_on_the_broken_client_and_green_on_the_mended_one() {
    red_then_green("b30-chunked-comes-again", ["4.0.8", "4.1.3"], "e-0003: 1");
}

/// Java client 2.10.1 never returns from `reconsumeLater` if the retry topic rejects its producer.
#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn a_client_that_hangs_fails() {
    let cell = ["--filter", "id(client/pulsar-retry-refuses)", "--workers", "java"];
    let ended =
        run(&[&["run", "suites", "--pin", "pulsar-client-java=2.10.1"][..], &cell].concat());
    let cell = ended.expect_code(1).cell("client/pulsar-retry-refuses");
    assert!(cell["reason"].to_string().contains("the client hung"), "{cell:#}");
}

/// B14: what was acknowledged in its last attempt was published as a dead letter; mended in 4.0.13
/// and 4.2.4.
#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn b14_is_red_on_the_broken_client_and_green_on_the_mended_one() {
    red_then_green("b14-acked-is-not-dead", ["4.2.3", "4.2.4"], "e-0008: 1 letter");
}

#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn a_kafka_broker_that_fills_up_in_a_story_is_said_to_be_full() {
    fill("kafka", "kafka", "/var/lib/kafka/data", &[NO_SPACE]);
}

#[test]
#[ignore = "takes minutes; ci/extended runs it"]
fn a_pulsar_broker_that_fills_up_in_a_story_is_said_to_be_full() {
    // A write that fails, or its own look every 10 s, whichever comes first.
    fill("pulsar", "pulsar", "/pulsar/data", &["is out-of-space", NO_SPACE]);
}
