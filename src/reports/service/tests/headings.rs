//! A heading claims no more than its finding shows.

use std::cmp::Ordering;

use super::{Cause, Outcome, Run, value};
use crate::checks::service::questions::Question;
use crate::checks::service::risks::policy::{AllowEntry, Consequence};
use crate::names::setup_failure::SetupFailure;
use crate::reports::service::explanation::live_finding;
use crate::reports::service::facts::ServiceFacts;
use crate::verdict::grounds::{Ground, LocatedGround};

#[test]
fn a_backlog_is_counted_and_is_no_loss() {
    let mut run = Run::new();
    run.fail_check("replay", "drained");
    let cell = run.cell("replay");
    cell.findings[0].events.insert(String::from("e-0007"));
    cell.anomalies.lost.insert(String::from("e-0007"));
    assert_eq!(live_finding(cell).as_deref(), Some("1 event not acknowledged"));

    (cell.outcome, cell.cause) = (Outcome::Inconclusive, Some(Cause::BaselineFailed));
    let ground = Ground::FailedCheck(cell.findings[0].clone());
    cell.notes.ground = Some(LocatedGround { ground, is_fault_free: true });
    let text = run.prose();
    assert!(text.starts_with("INCONCLUSIVE: the service does not work even without"), "{text}");
    assert!(text.contains("Reason: 1 event not acknowledged Next: correct the service"), "{text}");
}

#[test]
fn a_commit_past_the_end_is_no_stall() {
    let mut run = Run::new();
    run.fail_check("published-twice", "drained");
    let text = run.prose();
    assert!(text.contains("FAIL: a check failed (1 scenario)"), "{text}");
}

#[test]
fn a_low_sum_alone_is_no_loss() {
    let mut run = Run::new().fail("replay", &[value("likes", "99", Ordering::Less)]);
    assert!(run.prose().contains("FAIL: rows have stale or wrong values"));
    run.cell("replay").anomalies.lost.insert(String::from("e-0007"));
    assert!(run.prose().contains("FAIL: events are lost"));
}

#[test]
fn a_regression_without_a_failed_check_is_no_stall() {
    let mut run = Run::new().fail("replay", &[]);
    run.cell("replay").findings.clear();
    run.facts.against.push(String::from("old"));
    assert!(run.prose().contains("FAIL: only the old version passes"));
}

#[test]
fn a_short_id_is_written_out_except_in_json_and_commands() {
    let mut run = Run::new().fail("sigterm", &[value("likes", "99", Ordering::Less)]);
    let explored = run.facts.exploration.as_mut().expect("an exploration");
    explored.full_names.0.insert(String::from("sigterm"), String::from("sigterm-read-posts"));
    let text = run.prose();
    for expected in ["Scenario: sigterm-read-posts: ", "--only sigterm`"] {
        assert!(text.contains(expected), "{text}");
    }
    let json = serde_json::to_string(&run.result(&[]).scenarios).expect("JSON");
    assert!(json.contains(r#""name":"sigterm""#) && !json.contains("posts"), "{json}");
}

#[test]
fn a_denied_transaction_names_the_acl_instead_of_the_log() {
    for (error, is_denied) in [("TRANSACTIONAL_ID_AUTHORIZATION_FAILED", true), ("Busy", false)] {
        let mut run = Run::new();
        let cell = run.cell("replay");
        (cell.outcome, cell.cause) = (Outcome::Inconclusive, Some(Cause::Environment));
        cell.reason = format!("a fatal error: {error}; its stderr ends with: nothing");
        cell.notes.setup_failure = SetupFailure::of_client_error(error);
        let ground = Ground::Other(Cause::Environment, cell.reason.clone());
        cell.notes.ground = Some(LocatedGround { ground, is_fault_free: false });
        let text = run.prose();
        assert_eq!(text.contains("ACLs deny Next: grant Write on"), is_denied, "{text}");
        assert_ne!(text.contains("stderr"), is_denied, "{text}");
    }
}

#[test]
fn a_failure_before_any_fault_is_repeated_with_try() {
    let mut run = Run::new().fail("replay", &[value("likes", "99", Ordering::Less)]);
    let saved = ServiceFacts { options_sha256: Some(String::from("0")), ..ServiceFacts::default() };
    run.facts = ServiceFacts::merge([&saved]);
    let text = run.prose();
    assert!(text.contains("Rerun: `ackproof try` with your other options"), "{text}");
}

#[test]
fn the_answer_to_a_question_allows_no_failure() {
    let entry = |text: &str| text.parse::<AllowEntry>().expect("an entry");
    let mut run = Run::new();
    run.cell("published-twice").notes.allow_entries.push((entry("tombstone"), Consequence::Fails));
    let cell = run.cell("replay");
    (cell.outcome, cell.cause) = (Outcome::Inconclusive, Some(Cause::NothingExamined));
    cell.notes.allow_entries.push((entry("no-effect"), Consequence::Asks));
    let observation = String::from("an event has no effect");
    cell.notes.questions.insert(Question::Risk { entry: entry("no-effect"), observation });
    let text = run.prose();
    assert!(text.contains("`allow: [no-effect]`"), "{text}");
}
