//! The page for the decision about an upgrade, from a synthetic rehearsal.

use std::collections::BTreeSet;
use std::path::Path;

use super::{Cause, Outcome, Run};
use crate::checks::events::load::{Delay, Load, Period, Sample, StepLoad};
use crate::evidence::event::traffic::Milestone;
use crate::names::{BrokerKind, ServerKind};
use crate::reports::service::facts::{
    CRASH_SCENARIO, Omission, ROLLBACK_SCENARIO, UPGRADE_SCENARIO, UpgradeFacts,
};
use crate::reports::{Diagnostics, HTML_FILE, SUMMARY_FILE, html, markdown};
use crate::verdict::ServerRun;
use crate::verdict::notes::UpgradeStep;
use crate::verdict::setting_changes::{ChangedDefault, RemovedKey, SettingChanges};

const OLD: &str = "4.2.4";
const NEW: &str = "5.0.2";
const STEP_MS: u64 = 20_000;

fn period(from_ms: u64, to_ms: u64) -> Period {
    Period { from_ms, to_ms, events: 100, median_ms: Some(12), p99_ms: Some(40), max_backlog: 35 }
}

fn step(index: usize, node: String, [before, after]: [&str; 2]) -> UpgradeStep {
    let from_ms = 3000 + index as u64 * STEP_MS;
    let delay = |ms| Some(Delay { ms, machine_ms: 0, is_lower_bound: false });
    let fault = String::from(if after == NEW { "upgrade" } else { "rollback" });
    let load = StepLoad {
        fault: fault.clone(),
        number: 1,
        last_seq: 0,
        has_traffic: true,
        during: period(from_ms, from_ms + STEP_MS / 2),
        after: period(from_ms + STEP_MS / 2, from_ms + STEP_MS),
        pause: delay(3500),
        p99: delay(3300),
        catch_up: delay(200),
        restarts: 0,
    };
    UpgradeStep {
        fault,
        node: Some(node),
        before: before.to_owned(),
        after: after.to_owned(),
        follow_up: None,
        pauses: Default::default(),
        load: Some(load),
    }
}

/// Replaces the five bookies and five brokers of the largest cluster, for each pair of versions.
fn add_steps(run: &mut Run, scenario: &str, changes: &[[&str; 2]]) {
    let notes = &mut run.cell(scenario).notes;
    for versions in changes {
        for role in ["bookie", "broker"] {
            for number in 1..=5 {
                let index = notes.upgrade_steps.len();
                notes.upgrade_steps.push(step(index, format!("{role} {number}"), *versions));
            }
        }
    }
    let sample = |at_ms: u64| {
        let latency_ms = if at_ms % STEP_MS == 6000 { 3500 } else { 15 };
        Sample { at_ms, latency_ms: Some(latency_ms), backlog: latency_ms / 100 }
    };
    let end_ms = notes.upgrade_steps.len() as u64 * STEP_MS + 3000;
    notes.load = Some(Load {
        rate: 10,
        milestone: Milestone::Effect,
        before: period(0, 3000),
        steps: notes.upgrade_steps.iter().filter_map(|step| step.load.clone()).collect(),
        samples: (0..end_ms).step_by(2000).map(sample).collect(),
    });
}

fn setting_changes() -> SettingChanges {
    let change = |number: u32| ChangedDefault {
        key: format!("exampleSetting{number}"),
        old: String::from("<b>"),
        new: "org.example.".repeat(number as usize),
        affects_delivery: number < 3,
    };
    SettingChanges {
        broker: BrokerKind::Pulsar,
        from: OLD.to_owned(),
        to: NEW.to_owned(),
        defaults: (0..30).map(change).collect(),
        removed: vec![RemovedKey { key: String::from("goneKey"), is_set: true }],
    }
}

/// Every scenario passes, and every list is longer than paper has room for.
fn rehearsal() -> Run {
    let ids = [UPGRADE_SCENARIO, CRASH_SCENARIO, ROLLBACK_SCENARIO];
    let mut run = Run::new();
    run.report.cells.truncate(ids.len());
    for (cell, id) in run.report.cells.iter_mut().zip(ids) {
        (cell.id, cell.scenario) = (id.to_owned(), format!("try/{id}"));
        run.changes.insert(id.to_owned(), Default::default());
    }
    add_steps(&mut run, UPGRADE_SCENARIO, &[[OLD, NEW]]);
    add_steps(&mut run, ROLLBACK_SCENARIO, &[[OLD, NEW], [NEW, OLD]]);
    run.cell(UPGRADE_SCENARIO).notes.setting_changes = Some(setting_changes());
    let server = |pin: &str| ServerRun {
        kind: ServerKind::Pulsar,
        pin: pin.to_owned(),
        image: format!("apachepulsar/pulsar:{pin}"),
        digest: format!("sha256:{}", "0".repeat(64)),
        source: String::from("upstream"),
        boot_ms: 0,
    };
    run.report.run.servers = vec![server(OLD), server(NEW)];
    let explored = run.facts.exploration.get_or_insert_default();
    explored.gaps = (0..20).map(|number| format!("example gap {number}")).collect();
    explored.scenarios.insert(Omission::EarlyEnd, BTreeSet::from(ids.map(String::from)));
    run.facts.upgrade = Some(UpgradeFacts {
        server: ServerKind::Pulsar,
        from: OLD.to_owned(),
        to: NEW.to_owned(),
        command: format!("ackproof try --pin pulsar={NEW} --upgrade pulsar={OLD} --nodes 5"),
    });
    run
}

/// The HTML and the Markdown.
fn pages(run: &mut Run) -> [String; 2] {
    // This counts the outcomes.
    run.render();
    let scenarios = Vec::from_iter(run.report.cells.iter().map(|cell| run.evidence(cell)));
    let diagnostics = Diagnostics { service: Some(run.result(&scenarios)), ..Default::default() };
    [html::render(&run.report, &diagnostics), markdown::render(&run.report, &diagnostics)]
}

fn assert_answer(mut run: Run, decision: &str, rollback: &str) {
    let headline = format!("Pulsar {OLD} → {NEW}: {decision}");
    let console = run.prose();
    assert!(console.starts_with(&format!("{headline} Rollback: {rollback}")), "{console}");
    let [html, markdown] = pages(&mut run);
    assert!(html.contains(&format!(">{headline}</h1>")), "{html}");
    assert!(markdown.starts_with(&format!("# ackproof: {headline}\n")), "{markdown}");
}

#[test]
fn a_whole_run_without_failures_is_a_go() {
    assert_answer(rehearsal(), "GO", "works");
}

#[test]
fn a_failure_is_a_no_go_and_is_blamed_on_the_rollback_only_if_the_upgrade_works() {
    let mut run = rehearsal();
    run.fail_check(ROLLBACK_SCENARIO, "drained");
    assert_answer(run, "NO GO", "fails");

    let mut run = rehearsal();
    run.fail_check(UPGRADE_SCENARIO, "drained");
    run.fail_check(ROLLBACK_SCENARIO, "drained");
    assert_answer(run, "NO GO", "not shown to work");
}

#[test]
fn a_run_that_lacks_any_result_is_no_decision() {
    for (left_out, rollback) in [(CRASH_SCENARIO, "works"), (ROLLBACK_SCENARIO, "not rehearsed")] {
        let mut run = rehearsal();
        run.report.cells.retain(|cell| cell.id != left_out);
        assert_answer(run, "NO DECISION", rollback);
    }
    let mut run = rehearsal();
    let cell = run.cell(ROLLBACK_SCENARIO);
    (cell.outcome, cell.cause) = (Outcome::Inconclusive, Some(Cause::Deadline));
    assert_answer(run, "NO DECISION", "unknown");

    let mut run = rehearsal();
    run.report.run.cancelled = true;
    assert_answer(run, "NO DECISION", "works");
}

#[test]
fn both_formats_have_the_same_order_and_each_step_once() {
    for page in pages(&mut rehearsal()) {
        let mut rest = page.as_str();
        for part in [
            "Rollback",
            "Longest latency",
            "Backlog, in events",
            "bookie 1 from 4.2.4 to 5.0.2",
            "broker 5 from 5.0.2 to 4.2.4",
            "goneKey",
            "exampleSetting29",
            "Known defects that the upgrade adds or removes",
            "example gap 19",
            "pulsar:4.2.4",
            "pulsar:5.0.2",
            "ackproof try --pin",
        ] {
            rest = rest.split_once(part).unwrap_or_else(|| panic!("no {part} in {rest}")).1;
        }
        assert!(!page.contains("(in upgrade-server)"), "a step is listed twice");
    }
    let [html, _] = pages(&mut rehearsal());
    assert!(html.contains("<code>&lt;b&gt;</code>") && html.contains("and 21 more on screen"));
}

/// `ci/browser/test` opens this page.
#[test]
fn the_saved_example_is_current() {
    let dir = Path::new("fixtures/testdata/rehearsal-page");
    for (name, page) in [HTML_FILE, SUMMARY_FILE].into_iter().zip(pages(&mut rehearsal())) {
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            std::fs::create_dir_all(dir).unwrap();
            std::fs::write(dir.join(name), &page).unwrap();
        }
        let stored = std::fs::read_to_string(dir.join(name)).unwrap_or_default();
        assert!(stored == page, "{name} is stale: run `UPDATE_GOLDEN=1 cargo test rehearsal`");
    }
}
