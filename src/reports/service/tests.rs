//! Reports for the failures that typical bugs cause.

use std::cmp::Ordering;

use super::diagnoses::{Classes, DIAGNOSES};
use super::*;
use crate::checks::state::changes::{RowChange, TableChanges};
use crate::checks::{Finding, FindingResult};
use crate::evidence::event::table::TableKind;
use crate::names::EvidenceSource;
use crate::verdict::{FaultReport, Summary};

const SCENARIOS: &[(&str, FaultClass)] = &[
    ("published-twice", FaultClass::Duplicate),
    ("old-event", FaultClass::Replay),
    ("replay", FaultClass::Replay),
    ("killed-at-work", FaultClass::KilledAtWork),
    ("killed-before-commit", FaultClass::KilledAtCommit),
    ("killed-after-commit", FaultClass::KilledAtCommit),
    ("killed-before-ack", FaultClass::KilledAtAck),
    ("killed-after-ack", FaultClass::KilledAtAck),
    ("sigterm", FaultClass::Sigterm),
    ("new-group", FaultClass::NewGroup),
    ("connection-lost", FaultClass::SqlError),
    ("commit-unknown", FaultClass::SqlError),
    ("statement-fails", FaultClass::SqlError),
    ("commit-fails", FaultClass::SqlError),
    ("statement-timeout", FaultClass::SqlError),
    ("read-only", FaultClass::LastingSqlError),
    ("keeps-failing", FaultClass::LastingSqlError),
    ("database-outage", FaultClass::LastingSqlError),
    ("ack-refused", FaultClass::FailedAck),
    ("output-refused", FaultClass::Publish),
    ("dlq-refused", FaultClass::DeadLetter),
    ("broker-restart", FaultClass::BrokerOutage),
    ("missing-dlq", FaultClass::DeadLetter),
    ("ack-timeout", FaultClass::SecondInstance),
    ("rebalance-and-back", FaultClass::SecondInstance),
    ("partitions-killed", FaultClass::Partitions),
    ("partitions-statement-fails", FaultClass::Partitions),
    ("failing-then-sigterm", FaultClass::InterruptedRetry),
    ("failing-then-killed", FaultClass::InterruptedRetry),
    ("failing-then-rebalance", FaultClass::InterruptedRetry),
];

fn scenario_names() -> Vec<&'static str> {
    SCENARIOS.iter().map(|(name, _)| *name).collect()
}

/// A run in which every scenario passes until a test changes it.
struct Run {
    report: RunReport,
    changes: ChangesByCell,
    has_dlq: bool,
}

impl Run {
    fn new() -> Self {
        let sample = include_str!("../../../fixtures/reports/fail-with-lost-event.json");
        let mut report: RunReport = serde_json::from_str(sample).expect("a report");
        let template = report.cells[0].clone();
        let fault: FaultReport = template.faults[0].clone();
        report.cells.clear();
        let mut changes = ChangesByCell::new();
        for &(name, _) in SCENARIOS {
            let has_fault = !["published-twice", "old-event"].contains(&name);
            report.cells.push(CellReport {
                id: name.to_owned(),
                scenario: format!("try/{name}"),
                title: String::from("A title"),
                outcome: Outcome::Pass,
                marks: Default::default(),
                findings: Vec::new(),
                faults: if has_fault { vec![fault.clone()] } else { Vec::new() },
                ..template.clone()
            });
            let ignored = vec![String::from("payments.id")];
            changes.insert(name.to_owned(), StateChanges { ignored, ..StateChanges::default() });
        }
        Self { report, changes, has_dlq: false }
    }

    fn cell(&mut self, name: &str) -> &mut CellReport {
        self.report.cells.iter_mut().find(|cell| cell.id == name).expect("a scenario")
    }

    fn state(&mut self, name: &str) -> &mut StateChanges {
        self.changes.get_mut(name).expect("a scenario")
    }

    fn fail_check(&mut self, name: &str, check: &str) {
        let cell = self.cell(name);
        cell.outcome = Outcome::Fail;
        cell.findings = vec![Finding {
            check: check.to_owned(),
            result: FindingResult::Violated,
            examined: 1,
            expected: String::new(),
            observed: String::new(),
            events: BTreeSet::new(),
            grade: EvidenceSource::Ledger,
        }];
    }

    /// Fails the `state` check in these scenarios, which are separated by spaces.
    fn fail(mut self, names: &str, tables: &[TableChanges]) -> Self {
        for name in names.split(' ') {
            self.fail_check(name, "state");
            self.state(name).tables = tables.to_vec();
        }
        self
    }

    fn render(&mut self) -> String {
        let cells = &self.report.cells;
        let count = |outcome| cells.iter().filter(|cell| cell.outcome == outcome).count() as u64;
        self.report.summary = Summary {
            cells: cells.len() as u64,
            pass: count(Outcome::Pass),
            fail: count(Outcome::Fail),
            inconclusive: count(Outcome::Inconclusive),
            ..Summary::default()
        };
        let untested = ["a redrive", "effects outside PostgreSQL"].map(str::to_owned);
        let report = ServiceReport {
            run: &self.report,
            changes: &self.changes,
            classes: &SCENARIOS.iter().map(|(name, class)| (name.to_string(), *class)).collect(),
            untested: Some(untested.as_slice()),
            discovered: &Discovered::default(),
            has_dlq: self.has_dlq,
            output_dir: Path::new("try/out"),
            suite_file: Path::new("try/try.yaml"),
            secrets: &[],
        };
        let text = report.render(Style::Plain);
        assert!(text.lines().all(|line| line.chars().count() <= 120), "{text}");
        text
    }

    /// The report as one line, so that an assertion does not depend on the wrapping.
    fn prose(&mut self) -> String {
        self.render().split_whitespace().collect::<Vec<_>>().join(" ")
    }
}

fn table(name: &str, writes: Ordering, rows: Vec<RowChange>) -> TableChanges {
    TableChanges {
        name: name.to_owned(),
        kind: TableKind::Database,
        is_judged: true,
        is_written_without_faults: true,
        writes,
        rows,
    }
}

/// A table in which the row of e-0007 occurs `actual` times.
fn copies(name: &str, actual: usize, expected: usize) -> TableChanges {
    let fields = vec![String::from("cents=57"), String::from("order_id=e-0007")];
    let events = BTreeSet::from([String::from("e-0007")]);
    table(name, actual.cmp(&expected), vec![RowChange::Count { fields, events, expected, actual }])
}

/// A table in which a column is `actual` instead of 100.
fn value(column: &str, actual: &str, writes: Ordering) -> TableChanges {
    let change = RowChange::Value {
        key: String::from("k-2"),
        column: column.to_owned(),
        expected: String::from("100"),
        actual: actual.to_owned(),
        off_by_event: None,
    };
    table("accounts", writes, vec![change])
}

fn unchanged(name: &str) -> TableChanges {
    table(name, Ordering::Equal, Vec::new())
}

#[test]
fn a_risk_has_its_own_section_whether_or_not_it_is_denied() {
    let mut run = Run::new();
    run.fail_check("sigterm", "risk.reordering");
    let denied = run.prose();
    assert!(denied.contains("FAIL: events of one key overtake each other"), "{denied}");
    assert_eq!(denied.matches("FAIL:").count(), 1, "{denied}");

    run.cell("sigterm").outcome = Outcome::Pass;
    run.cell("sigterm").findings[0].result = FindingResult::Holds;
    assert!(run.prose().contains("RISK: events of one key overtake each other"));

    run.cell("sigterm").findings[0].check = String::from("deny.reordering");
    assert!(!run.prose().contains("reordering"));
    run.cell("sigterm").findings[0].result = FindingResult::Indeterminate;
    assert!(run.prose().contains("`reordering` is denied, but no scenario gave evidence"));
}

#[test]
fn a_failure_shows_its_simplest_scenario_with_a_diff_a_fix_and_a_command() {
    let tables = [value("balance", "157", Ordering::Greater), copies("payments", 2, 1)];
    let mut run = Run::new().fail("published-twice killed-before-ack", &tables);
    run.cell("published-twice").marks.doubled.insert(String::from("e-0007"));
    let expected = "
FAIL: events are processed twice (2 scenarios)
    Scenario: published-twice: A title
      Result: e-0007 processed twice (- without faults, + in this scenario)
              + payments: order_id=e-0007, cents=57 (2 rows, expected 1)
              - accounts[k-2]: balance=100
              + accounts[k-2]: balance=157
     Also in: killed-before-ack
Likely cause: The handler is not idempotent, and delivery is at-least-once.
       Rerun: `ackproof try --only published-twice` with your other options
              or `ackproof run suites --filter 'id(try/published-twice)'`

     Ignored: payments.id (they vary without faults, or are in `--ignore`)
  Not tested: a redrive
              effects outside PostgreSQL

     Summary: 30 scenarios in 61.2 s: 28 passed, 2 failed
      Report: try/out/index.html
       Suite: try/try.yaml
";
    let text = run.render();
    let (start, rest) = text.split_once("   Usual fix: Record the event id").expect("a fix");
    let (_, end) = rest.split_once("key.\n").expect("a fix");
    assert_eq!(format!("{start}{end}"), expected);
}

#[test]
fn one_bug_that_fails_every_scenario_fits_in_40_lines() {
    let mut wide = copies("payments", 2, 1);
    let RowChange::Count { fields, .. } = &mut wide.rows[0] else { panic!("a count") };
    fields.push(format!("note=\n{}", "x".repeat(500)));
    wide.rows = vec![wide.rows[0].clone(); 11];
    let text =
        Run::new().fail(&scenario_names().join(" "), &[wide, copies("ledger", 2, 1)]).render();
    assert!(text.lines().count() <= 30, "\"Not tested\" needs up to 10 more lines: {text}");
    assert_eq!(text.matches("FAIL: ").count(), 1, "{text}");
    assert!(text.contains("xx… (2 rows, expected 1)\n"), "{text}");
    assert!(text.contains("+ ledger: ") && text.contains("and 6 more differences"), "{text}");
}

#[test]
fn a_row_is_not_cut_to_make_room_for_its_note() {
    let mut wide = copies("payments", 2, 1);
    let RowChange::Count { fields, .. } = &mut wide.rows[0] else { panic!("a count") };
    let path = format!("path=/{}", "x".repeat(50));
    fields.push(path.clone());
    let row = format!("+ payments: order_id=e-0007, cents=57, {path}");
    assert_eq!(super::rows::diff_lines(&[&wide]), [row.as_str(), "  (2 rows, expected 1)"]);
}

#[test]
fn the_failed_scenarios_decide_between_the_causes_of_a_symptom() {
    let duplicate = copies("payments", 2, 1);
    let loss = copies("payments", 0, 1);
    let higher_sum = value("balance", "157", Ordering::Greater);
    for (scenarios, changes, cause) in [
        ("published-twice old-event replay", &higher_sum, "The handler is not idempotent"),
        ("killed-before-ack ack-timeout", &duplicate, "The check for duplicates is in memory"),
        ("ack-timeout", &duplicate, "A check-then-insert race"),
        ("old-event replay", &value("price", "7", Ordering::Greater), "An old event is applied"),
        ("rebalance-and-back", &value("balance", "43", Ordering::Equal), "An instance writes"),
        ("killed-at-work new-group read-only", &loss, "The event is acknowledged, or marked as"),
        ("killed-after-commit connection-lost", &loss, "The event counts as done"),
        ("statement-fails read-only failing-then-killed", &loss, "A database error is swallowed"),
        ("database-outage", &value("balance", "43", Ordering::Less), "The retries run out"),
        ("failing-then-sigterm", &loss, "An unfinished event is acknowledged"),
        ("new-group", &loss, "A group without committed offsets"),
        ("partitions-killed", &loss, "A commit includes fetched records"),
        ("output-refused", &loss, "A message counts as published"),
    ] {
        let text = Run::new().fail(scenarios, std::slice::from_ref(changes)).prose();
        assert_eq!(text.matches("FAIL: ").count(), 1, "{text}");
        assert!(text.contains(&format!("Likely cause: {cause}")), "{text}");
        assert!(!text.contains("pass `--ignore"), "{text}");
    }
}

#[test]
fn two_bugs_get_a_section_each() {
    let run = Run::new().fail("ack-timeout", &[copies("payments", 2, 1)]);
    let text = run.fail("new-group", &[copies("payments", 0, 1)]).render();
    let headings: Vec<&str> = text.lines().filter(|line| line.starts_with("FAIL")).collect();
    let expected =
        ["FAIL: events are lost (1 scenario)", "FAIL: events are processed twice (1 scenario)"];
    assert_eq!(headings, expected);
}

#[test]
fn no_failure_is_left_without_a_diagnosis() {
    for symptom in DIAGNOSES.iter().flat_map(|diagnosis| diagnosis.symptoms) {
        let last = DIAGNOSES.iter().rfind(|diagnosis| diagnosis.symptoms.contains(symptom));
        let last = last.expect("a diagnosis");
        assert!(last.shown_by == Classes::All && last.needs_pass.is_none(), "{symptom:?}");
    }
}

#[test]
fn a_crash_loop_shows_its_reason() {
    let mut run = Run::new();
    for name in ["published-twice", "killed-before-ack"] {
        run.fail_check(name, "drained");
        run.cell(name).reason = String::from("crash loop: its output ends with:\nUniqueViolation");
    }
    let text = run.prose();
    assert!(text.contains("is in a crash loop (2 scenarios)"), "{text}");
    assert_eq!(text.matches("its output ends with: UniqueViolation").count(), 1, "{text}");
    assert!(text.contains("A duplicate makes the handler fail"), "{text}");
}

#[test]
fn ignore_is_suggested_only_if_nothing_but_attempts_differ() {
    let log = || copies("delivery_log", 2, 1);
    let attempts = |actual: &str| value("attempts", actual, Ordering::Greater);
    for (tables, selectors) in [
        (vec![log(), unchanged("payments")], Some("delivery_log")),
        (vec![log(), attempts("101")], Some("accounts.attempts,delivery_log")),
        (vec![attempts("99")], None),
        (vec![log()], None),
        (vec![log(), copies("payments", 2, 1)], None),
        (vec![copies("delivery_log", 0, 1), unchanged("payments")], None),
        (vec![unchanged("inbox"), copies("payments", 2, 1)], None),
    ] {
        let text = Run::new().fail("killed-before-ack", &tables).prose();
        let hint = text.split_once("pass `--ignore ").and_then(|(_, rest)| rest.split('`').next());
        assert_eq!(hint, selectors, "{text}");
    }
}

#[test]
fn a_loss_after_errors_suggests_declaring_the_dlq_table() {
    let loss = || copies("payments", 0, 1);
    let parked = TableChanges { is_written_without_faults: false, ..copies("parked", 1, 0) };
    let mut run = Run::new().fail("keeps-failing", &[parked, loss()]);
    run.cell("keeps-failing").marks.lost.insert(String::from("e-0007"));
    let text = run.prose();
    assert!(text.contains("e-0007 lost") && text.contains("`--dlq-table parked`"), "{text}");

    run.has_dlq = true;
    assert!(!run.prose().contains("--dlq"));
    assert!(!Run::new().fail("new-group", &[loss()]).prose().contains("--dlq"));
}

#[test]
fn an_inconclusive_reason_is_shown_once_and_in_full() {
    let mut run = Run::new();
    let advice = "raise the timeout; ".repeat(20);
    for (name, seconds) in [("replay", 3), ("sigterm", 12)] {
        let cell = run.cell(name);
        cell.outcome = Outcome::Inconclusive;
        cell.cause = Some(Cause::Deadline);
        cell.reason = format!("no progress for {seconds} s; {advice}");
    }
    let text = run.prose();
    let expected = format!(
        "INCONCLUSIVE: 2 scenarios Scenario: replay: A title Reason: no progress for 3 s; \
         {advice}Also in: sigterm Next: "
    );
    assert!(text.starts_with(&expected), "{text}");
    assert!(text.contains("28 passed, 2 inconclusive"), "{text}");
}

#[test]
fn a_pass_names_its_scenarios_and_gives_each_warning_once() {
    let mut run = Run::new();
    for (name, event) in [("read-only", "e-0007"), ("keeps-failing", "e-0002")] {
        run.state(name).dead_lettered.insert(event.to_owned());
        run.state(name).tables = vec![TableChanges { is_judged: false, ..copies("log", 2, 1) }];
    }
    let text = run.prose();
    assert!(text.starts_with(&format!("Passed: {} ", scenario_names().join(", "))), "{text}");
    for part in [
        "redrive: e-0002, e-0007 (in read-only, keeps-failing)",
        "`--effects` leaves out: log ",
        "payments.id",
    ] {
        assert_eq!(text.matches(part).count(), 1, "{part}: {text}");
    }
}
