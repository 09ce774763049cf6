//! Tests the suites and plans that `ackproof chaos` generates before it needs a server.

use std::fs;
use std::path::Path;

use ackproof::Plan;

use super::output_dirs::without_engine;
use crate::binary::{CliOutput, run};

fn chaos(dir: &Path, line: &str) -> CliOutput {
    let mut arguments = vec!["chaos", "--dir", dir.to_str().unwrap()];
    arguments.extend(line.split(' '));
    without_engine(&arguments)
}

fn read_plan(dir: &Path) -> Plan {
    serde_json::from_slice(&fs::read(dir.join("out/plan.json")).unwrap()).unwrap()
}

#[test]
fn every_chaos_option_reaches_a_valid_suite() {
    let dir = tempfile::tempdir().unwrap();
    for (line, expected) in [
        (
            "--broker kafka --seed 3..4,9 --duration 1m --faults kill,partition --fault-count 7 \
             --nodes 3 --partitions 6 --consumers 5 --keys 11 --recover-within 20s \
             --option fetch.min.bytes=2 --producer-option linger.ms=3",
            "seed: 3|seed: 4|seed: 9|60000 ms|events: 1200|[kill, partition]|count: 7|nodes: 3|\
             partitions: 6|count: 5|keys: 11|20000 ms|fetch.min.bytes|linger.ms|first_effect",
        ),
        (
            "--broker pulsar --events 100 --pattern no-inbox --batch 50 --poison-events 2 \
             --payload-bytes 300 --subscription key_shared",
            "events: 100|no-inbox|batch_events: 50|[26, 76]|dead_letters|bytes: 300|key_shared",
        ),
        ("--broker kafka --outage 45", "count: 30|45000 ms"),
        ("--broker pulsar --outage 45 -- true", "45000 ms"),
        ("--broker kafka --duration 5m", "events: 6000|keys: 160"),
        ("--broker kafka --events 6000", "keys: 1024"),
        ("--broker kafka --pattern announce-without-effect", "events: 600|reads|offsets"),
        ("--broker kafka --pattern charge-without-key", "provider|charges"),
        ("--broker kafka --pattern charge-and-refund --option stock=2", "provider|issued"),
        ("--broker kafka --pattern limited-issue --option stock=2", "issued|at_most|two-effects"),
        ("--broker pulsar --pattern last-arrival", "agrees|at_most|two-effects"),
        ("--broker pulsar --pattern batch --batch 5", "sums|exactly"),
        ("--broker pulsar --poison bad --dlq dead --single-instance -- true", "state|[301]"),
    ] {
        let printed = chaos(dir.path(), &format!("--print {line}"));
        let suite = &printed.expect_exit_code(0).stdout;
        for part in expected.split('|') {
            assert!(suite.contains(part), "{part}\n{suite}");
        }
        let file = printed.path("printed.yaml");
        fs::write(&file, suite).unwrap();
        run(&["plan", file.to_str().unwrap()]).expect_exit_code(0);
    }
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
}

#[test]
fn the_opt_in_faults_are_listed_where_they_apply() {
    let dir = tempfile::tempdir().unwrap();
    for (line, expected) in [
        ("--broker kafka -- true", "sql_error outage refuse duplicate"),
        ("--broker pulsar --output out -- true", "sql_error outage refuse duplicate"),
        ("--broker pulsar -- true", "sql_error outage duplicate"),
        ("--broker kafka", "sql_error outage refuse duplicate"),
        ("--broker kafka --poison-events 2", "sql_error outage duplicate"),
        ("--broker kafka --workers java", "sql_error outage refuse"),
        ("--broker kafka --option inbox_keep_ms=900000", "sql_error outage refuse"),
        ("--broker kafka --pattern announce-without-effect", "refuse duplicate"),
    ] {
        let printed = chaos(dir.path(), &format!("--print {line}"));
        let suite = &printed.expect_exit_code(0).stdout;
        let mut kinds = vec!["sql_error", "outage", "refuse", "duplicate"];
        kinds.retain(|kind| suite.contains(kind));
        assert_eq!(kinds.join(" "), expected, "{line}");
    }
}

#[test]
fn a_default_seed_on_a_pulsar_cluster_draws_every_kind_that_applies() {
    for (subject, lacking) in [
        ("--seed 1..3", &["http", "refuse"][..]),
        ("--seed 1..3 --output out -- true", &["http"]),
        ("--seed 1..3 --output out --http pay --env URL={http:pay} -- true", &[]),
    ] {
        let dir = tempfile::tempdir().unwrap();
        chaos(dir.path(), &format!("--broker pulsar --nodes 2 {subject}")).expect_exit_code(3);
        let plan = read_plan(dir.path());
        for cell in &plan.cells {
            let unit = plan.units.iter().find(|unit| unit.id == cell.subject).unwrap();
            let fault = serde_json::json!(unit.faults[0]);
            let steps = fault["chaos"]["steps"].as_array().unwrap();
            let is_drawn = |kind: &str| steps.iter().any(|step| step["fault"] == kind);
            let listed = fault["chaos"]["faults"].as_array().unwrap();
            assert!(listed.iter().all(|kind| is_drawn(kind.as_str().unwrap())), "{fault}");
            for kind in ["bookie_loss", "zookeeper_loss", "move_topic", "http", "refuse"] {
                assert_eq!(is_drawn(kind), !lacking.contains(&kind), "{kind}: {subject}");
            }
        }
    }
}

#[test]
fn order_is_checked_only_where_pulsar_guarantees_it() {
    let dir = tempfile::tempdir().unwrap();
    for (subscription, is_checked) in [("failover", false), ("shared", false), ("key_shared", true)]
    {
        let line = format!("--print --broker pulsar --subscription {subscription}");
        assert_eq!(
            chaos(dir.path(), &line).expect_exit_code(0).stdout.contains("order"),
            is_checked
        );
    }
}

#[test]
fn the_control_of_a_charging_consumer_gets_no_provider() {
    let dir = tempfile::tempdir().unwrap();
    chaos(dir.path(), "--broker kafka --pattern charge").expect_exit_code(3);
    let Plan { units, cells, .. } = read_plan(dir.path());
    let charging = units.iter().filter(|unit| unit.topology.provider.is_some());
    assert!(charging.map(|unit| &unit.id).eq([&cells[0].subject]));
}

#[test]
fn chaos_rejects_options_that_it_would_ignore() {
    let dir = tempfile::tempdir().unwrap();
    for (line, message) in [
        ("--effects payments", "no service given"),
        ("--group billing", "no service given"),
        ("--pattern inbox -- true", "cannot be used with"),
        ("--only sigterm -- true", "does not support --only"),
        ("--skip sigterm -- true", "does not support --skip"),
        ("--cluster cluster.yaml", "does not support --cluster"),
        ("--producer true -- true", "does not support --producer"),
        ("--dlq dead --redrive true -- true", "does not support --redrive"),
        ("--dlq dead --poison bad --publish-timeout 9 -- true", "support --publish-timeout"),
        ("--poison-events 2 -- true", "needs --poison"),
        ("--seed 9..1", "expected numbers or ascending ranges"),
        ("--seed 0..18446744073709551615", "at most 100 seeds"),
        ("--print --pattern no-inbx", "did you mean `no-inbox`?"),
        ("--print --faults leader_loss", "`nodes: 3`"),
        ("--faults unload", "requires Pulsar"),
        ("--faults kill --outage 5", "add `outage` to --faults"),
        ("--poison-events 2 --option stock=2", "cannot be used with a `stock`"),
        ("--pattern lease", "--option lease_ms="),
        ("--workers java --batch 5", "--workers rust"),
    ] {
        let output = chaos(dir.path(), &format!("--broker kafka {line}"));
        assert!(output.expect_exit_code(2).stderr.contains(message), "{}", output.stderr);
    }
}

#[test]
fn a_search_says_why_it_has_no_subject() {
    let dir = tempfile::tempdir().unwrap();
    for (line, message) in [
        ("--vary", "--vary needs --broker"),
        ("--vary --against franzgo=1.20.0", "franzgo=1.20.0 names neither a broker nor a client"),
        ("--vary --broker pulsar --pin rdkafka=0.39.0", "names a kafka client"),
        ("--vary --broker kafka --client-config none.yaml", "--client-config none.yaml: "),
        ("--broker kafka --budget 2m", "--vary"),
    ] {
        let output = chaos(dir.path(), line);
        assert!(output.expect_exit_code(2).stderr.contains(message), "{}", output.stderr);
    }
}

#[test]
fn a_search_without_an_engine_is_inconclusive_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let output = chaos(dir.path(), "--vary --budget 1h --fail-fast --against kafka=4.1.2");
    assert!(output.expect_exit_code(3).stderr.contains("within 3600 s"), "{}", output.stderr);
    let upgrade = fs::read_to_string(dir.path().join("upgrade.yaml")).unwrap();
    assert!(upgrade.contains(r#"from: "4.1.2""#), "{upgrade}");
}

#[test]
fn shards_share_the_seeds_evenly_and_merge() {
    let dir = tempfile::tempdir().unwrap();
    let [first, second, merged] =
        ["1/out", "2/out", "merged"].map(|name| format!("{}/{name}", dir.path().display()));
    for (shard, seeds) in [("1", [1, 3]), ("2", [2, 4])] {
        let shard_dir = dir.path().join(shard);
        chaos(&shard_dir, &format!("--broker kafka --seed 1..4 --shard {shard}/2"))
            .expect_exit_code(3);
        let plan = read_plan(&shard_dir);
        let scenarios: Vec<String> = plan.cells.into_iter().map(|cell| cell.scenario).collect();
        assert_eq!(scenarios, seeds.map(|seed| format!("chaos/seed-{seed}")));
    }
    let partial = run(&["report", "merge", &first, "--out", &merged]);
    assert!(partial.stderr.contains("missing: shard 2/2"), "{}", partial.stderr);
    let complete = run(&["report", "merge", &first, &second, "--out", &merged]);
    assert!(!complete.expect_exit_code(3).stderr.contains("missing"), "{}", complete.stderr);
}
