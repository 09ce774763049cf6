//! Tests known issues. One excuses a single check, in a range of versions, until its expiry date.
//! It hides neither other violations nor invalid evidence.

use ackproof::internals::{
    Bound, DeviationFrequency, Event, EventSet, Exit, Expectation, Finding, KnownIssue,
    KnownStatus, PinSubject, ServerKind,
};
use ackproof::{Cause, CellReport, Outcome};

use crate::history_builder::*;
use crate::run_fixture::assertions::*;
use crate::run_fixture::*;

/// Expires on the day on which the fixture's run starts.
pub(crate) fn known_issue(check: &str, of: PinSubject, versions: &str) -> KnownIssue {
    KnownIssue {
        check: check.to_owned(),
        of,
        versions: versions.parse().unwrap(),
        reason: String::from("it is made twice"),
        url: String::from("https://issues.example.org/1"),
        expires: Some("2030-01-02".parse().unwrap()),
        occurs: DeviationFrequency::Sometimes,
    }
}

/// Concerns the `effects` check. The fixture's client has version 2.1.0.
fn client_issue(versions: &str) -> KnownIssue {
    known_issue("effects", PinSubject::Client(String::from("rdkafka")), versions)
}

fn expired_issue() -> KnownIssue {
    KnownIssue { expires: Some("2029-01-01".parse().unwrap()), ..client_issue("<2.2") }
}

fn always(issue: KnownIssue) -> KnownIssue {
    KnownIssue { occurs: DeviationFrequency::Always, ..issue }
}

/// Judges a cell whose subject violates the `effects` check.
fn judge_violating(issues: Vec<KnownIssue>, modify: impl FnOnce(&mut RunFixture)) -> CellReport {
    judge_cell(|fixture| {
        fixture.cell_mut().known = issues;
        fixture.edit_history(SUBJECT, add_duplicate_effect);
        modify(fixture);
    })
}

/// Judges a cell whose subject passes all checks.
fn judge_passing(issues: Vec<KnownIssue>, modify: impl FnOnce(&mut RunFixture)) -> CellReport {
    judge_cell(|fixture| {
        fixture.cell_mut().known = issues;
        modify(fixture);
    })
}

fn unchanged(_: &mut RunFixture) {}

fn remove_probes(fixture: &mut RunFixture) {
    fixture
        .edit_history(SUBJECT, |history| history.without(|event| matches!(event, Event::Probe(_))));
}

fn remove_controls(fixture: &mut RunFixture) {
    fixture.cell_mut().controls.clear();
}

/// Makes the `drained` check fail.
fn reset_committed_offset(fixture: &mut RunFixture) {
    let reset = |event: &mut Event| {
        if let Event::Stands { cursor, .. } = event {
            *cursor = committed(0);
        }
    };
    fixture.edit_history(SUBJECT, |history| history.edit(reset));
}

fn statuses(report: &CellReport) -> Vec<KnownStatus> {
    report.known.iter().map(|issue| issue.status).collect()
}

fn matched_versions(report: &CellReport) -> Vec<&str> {
    report.known.iter().map(|issue| issue.version.as_str()).collect()
}

#[test]
fn known_violation_is_reported_but_does_not_fail_the_run() {
    let mut fixture = RunFixture::new();
    fixture.cell_mut().known = vec![always(client_issue("<2.2"))];
    fixture.edit_history(SUBJECT, add_duplicate_effect);
    let report = fixture.report();
    let cell = &report.cells[0];
    let reason = "known issue with effects in client rdkafka <2.2: it is made twice (seen in \
                  2.1.0, accepted until 2030-01-02): https://issues.example.org/1";
    assert_eq!((cell.outcome, cell.cause, cell.reason.as_str()), (Outcome::Known, None, reason));
    assert_eq!((report.exit_code(), report.summary.known, report.summary.fail), (0, 1, 0));
    let issue = &cell.known[0];
    let expires = issue.expires.as_ref().unwrap();
    let fields = [&issue.check, &issue.of, &issue.versions, &issue.version, expires];
    assert_eq!(fields, ["effects", "client rdkafka", "<2.2", "2.1.0", "2030-01-02"]);
    assert_eq!(issue.reason, "it is made twice");
    assert_eq!(issue.occurs, DeviationFrequency::Always);
    assert_eq!(issue.url, "https://issues.example.org/1");
    assert_eq!(issue.status, KnownStatus::Shown);
    // The violation stays in the report.
    assert!(cell.anomalies.duplicated.contains(&event_id(1)));
    let is_violation = |finding: &Finding| finding.check == "effects" && !finding.events.is_empty();
    assert!(cell.findings.iter().any(is_violation));
    assert!(cell.controls[0].caught);
}

#[test]
fn issue_without_an_expiry_date_only_explains_its_failure_on_any_day() {
    let explained = || KnownIssue { expires: None, ..always(client_issue("<2.2")) };
    for start_time in ["2020-01-01T00:00:00Z", "2090-01-01T00:00:00Z"] {
        let start = |fixture: &mut RunFixture| fixture.run.started = start_time.to_owned();
        let report = judge_violating(vec![explained()], start);
        assert_outcome(&report, Outcome::Fail, None, "it is made twice (not accepted)");
        assert_eq!(statuses(&report), [KnownStatus::Unaccepted]);
        let report = judge_passing(vec![explained()], start);
        assert_outcome(&report, Outcome::Pass, None, "6 checks passed");
    }
    let report = judge_violating(vec![explained(), client_issue("<2.2")], unchanged);
    assert_outcome(&report, Outcome::Known, None, "accepted until 2030-01-02");
    assert_eq!(statuses(&report), [KnownStatus::Shown]);
    // An entry for other versions accepts nothing.
    let report = judge_violating(vec![explained(), client_issue(">=3")], unchanged);
    assert_outcome(&report, Outcome::Fail, None, "(not accepted)");
}

#[test]
fn cell_passes_if_an_intermittent_issue_does_not_occur() {
    let report = judge_passing(vec![client_issue("<2.2")], unchanged);
    assert_outcome(&report, Outcome::Pass, None, "6 checks passed");
    assert_eq!(statuses(&report), [KnownStatus::NotShown]);
}

#[test]
fn issue_is_accepted_through_its_expiry_date_in_utc() {
    for (start_time, expires, outcome) in [
        ("2030-01-02T23:59:59Z", "2030-01-02", Outcome::Known),
        ("2030-01-03T00:00:00Z", "2030-01-02", Outcome::Fail),
        ("2030-01-03T01:00:00+03:00", "2030-01-02", Outcome::Known),
        ("2030-01-02T22:00:00-03:00", "2030-01-02", Outcome::Fail),
        ("2030-01-02T03:04:05Z", "2029-12-31", Outcome::Fail),
        ("2030-01-02T03:04:05Z", "2031-01-01", Outcome::Known),
    ] {
        let issue = KnownIssue { expires: Some(expires.parse().unwrap()), ..client_issue("<2.2") };
        let report =
            judge_violating(vec![issue], |fixture| fixture.run.started = start_time.to_owned());
        assert_eq!(report.outcome, outcome, "{start_time}, {expires}: {}", report.reason);
        if outcome == Outcome::Fail {
            assert!(report.reason.starts_with("effects: expected exactly 1"), "{}", report.reason);
            let expiry_note = format!(
                "; known issue with effects in client rdkafka <2.2: it is made twice (expired \
                 after {expires})"
            );
            assert!(report.reason.ends_with(&expiry_note), "{}", report.reason);
            assert_eq!(statuses(&report), [KnownStatus::Expired]);
        }
    }
}

#[test]
fn invalid_start_time_is_inconclusive_only_with_a_known_issue() {
    let corrupt_start_time =
        |fixture: &mut RunFixture| fixture.run.started = String::from("yesterday");
    let report = judge_violating(vec![client_issue("<2.2")], corrupt_start_time);
    let reason = "invalid start time in the run record: yesterday";
    assert_outcome(&report, Outcome::Inconclusive, Some(Cause::RunnerError), reason);
    assert!(report.known.is_empty());
    let report = judge_violating(Vec::new(), corrupt_start_time);
    assert_outcome(&report, Outcome::Fail, None, "effects");
}

#[test]
fn issue_that_always_occurs_fails_the_cell_if_it_does_not() {
    let report = judge_passing(vec![always(client_issue("<2.2"))], unchanged);
    let reason = "known issue with effects in client rdkafka <2.2: it is made twice did not \
                  occur: remove it or narrow its version range";
    assert_eq!((report.outcome, report.reason.as_str()), (Outcome::Fail, reason));
    assert_eq!(statuses(&report), [KnownStatus::NotShown]);
    // Even if it has expired.
    let report = judge_passing(vec![always(expired_issue())], unchanged);
    assert_outcome(&report, Outcome::Fail, None, "did not occur");
    // Even if another issue did occur.
    let drained = known_issue("drained", PinSubject::Server(ServerKind::Kafka), ">=4");
    let report = judge_violating(vec![client_issue("<2.2"), always(drained)], unchanged);
    let reason = "known issue with drained in server kafka >=4: it is made twice did not occur";
    assert_outcome(&report, Outcome::Fail, None, reason);
    assert_eq!(statuses(&report), [KnownStatus::Shown, KnownStatus::NotShown]);
}

#[test]
fn absence_of_an_issue_needs_the_same_evidence_as_a_pass() {
    let issues = || vec![always(client_issue("<2.2"))];
    assert_unconfirmed(&judge_passing(issues(), remove_probes), "fault kill was not confirmed");
    let report = judge_passing(issues(), remove_controls);
    let cause = Some(Cause::ControlNotCaught);
    assert_outcome(&report, Outcome::Inconclusive, cause, "no negative control");
    let report = judge_passing(issues(), |fixture| {
        fixture.unit_mut(SUBJECT).checks.push(effects_check(EventSet::Poison, Bound::Exactly(1)));
    });
    assert_outcome(&report, Outcome::Inconclusive, Some(Cause::NothingExamined), "effects");
    assert_eq!(statuses(&report), [KnownStatus::Undecided]);
}

#[test]
fn issue_excuses_only_its_check() {
    let report = judge_violating(vec![client_issue("<2.2")], reset_committed_offset);
    assert_eq!(report.outcome, Outcome::Fail);
    assert!(report.reason.starts_with("drained: expected"), "{}", report.reason);
    assert!(!report.reason.contains("effects: expected"), "{}", report.reason);
    assert_eq!(statuses(&report), [KnownStatus::Shown]);
    // Both violations are known.
    let drained = known_issue("drained", PinSubject::Server(ServerKind::Kafka), ">=4");
    let report = judge_violating(vec![client_issue("<2.2"), drained], reset_committed_offset);
    assert_outcome(&report, Outcome::Known, None, "; known issue with drained in server kafka >=4");
    // An issue can also name an always-on rule.
    let hot_loop = known_issue("hot_loop", PinSubject::Server(ServerKind::Kafka), ">=4");
    let reach_cap = |fixture: &mut RunFixture| {
        let cap_reached = Event::CapReached { deliveries: 20, cap: 20 };
        fixture.edit_history(SUBJECT, |history| history.and(cap_reached));
    };
    let report = judge_passing(vec![hot_loop], reach_cap);
    assert_outcome(&report, Outcome::Known, None, "issue with hot_loop");
    assert_outcome(&judge_passing(Vec::new(), reach_cap), Outcome::Fail, None, "hot_loop");
}

#[test]
fn expired_issue_fails_even_beside_a_current_one() {
    let current = known_issue("effects", PinSubject::Server(ServerKind::Kafka), ">=4");
    for issues in [vec![expired_issue(), current.clone()], vec![current, expired_issue()]] {
        assert_outcome(&judge_violating(issues, unchanged), Outcome::Fail, None, "expired after");
    }
}

#[test]
fn issue_applies_only_if_the_reported_version_is_in_its_range() {
    let server_issue =
        |kind, versions: &str| known_issue("effects", PinSubject::Server(kind), versions);
    let other_client = known_issue("effects", PinSubject::Client(String::from("pulsar")), ">=0");
    for (issue, outcome, version) in [
        (client_issue("<2.1"), Outcome::Fail, ""),
        (client_issue("<=2.1"), Outcome::Known, "2.1.0"),
        (client_issue(">2.1"), Outcome::Fail, ""),
        (client_issue(">=2.1.0, <2.1.1"), Outcome::Known, "2.1.0"),
        (other_client, Outcome::Fail, ""),
        (server_issue(ServerKind::Kafka, "<4.3.1"), Outcome::Fail, ""),
        (server_issue(ServerKind::Kafka, "<=4.3.1"), Outcome::Known, "4.3.1"),
        (server_issue(ServerKind::Kafka, ">=4.3.2"), Outcome::Fail, ""),
        (server_issue(ServerKind::Pulsar, ">=0"), Outcome::Fail, ""),
        // The pin is 17, and the server reported 17.5.
        (server_issue(ServerKind::Postgres, "17"), Outcome::Known, "17.5"),
        (server_issue(ServerKind::Postgres, ">=17.2, <17.6"), Outcome::Known, "17.5"),
        (server_issue(ServerKind::Postgres, "<17.5"), Outcome::Fail, ""),
        (server_issue(ServerKind::Postgres, ">17.5"), Outcome::Fail, ""),
    ] {
        let label = format!("{} {}", issue.of, issue.versions);
        let passing = judge_passing(vec![always(issue.clone())], unchanged);
        let violating = judge_violating(vec![always(issue)], unchanged);
        assert_eq!(violating.outcome, outcome, "{label}: {}", violating.reason);
        if outcome == Outcome::Known {
            assert_eq!(matched_versions(&violating), [version], "{label}");
            assert_outcome(&passing, Outcome::Fail, None, "did not occur");
        } else {
            // Outside its range, an issue excuses nothing and does not have to occur.
            assert_eq!(matched_versions(&violating), [""; 0], "{label}");
            assert_outcome(&passing, Outcome::Pass, None, "checks passed");
        }
    }
}

#[test]
fn invalid_evidence_and_a_failed_baseline_stay_inconclusive() {
    let oom_kill = worker_exit("consumer/2", Exit::Signal(9), None);
    let report = judge_violating(vec![always(client_issue("<2.2"))], |fixture| {
        fixture.edit_history(SUBJECT, |history| history.and(oom_kill));
    });
    assert_outcome(&report, Outcome::Inconclusive, Some(Cause::Oom), "killed by signal 9");
    assert_eq!(statuses(&report), [KnownStatus::Undecided]);

    let report = judge_violating(vec![client_issue("<2.2")], |fixture| {
        fixture.edit_history(BASELINE, add_duplicate_effect)
    });
    let cause = Some(Cause::BaselineFailed);
    assert_outcome(&report, Outcome::Inconclusive, cause, "baseline: effects");

    // Without a history, an issue applies if every version that fits the pin is in its range.
    let kafka = known_issue("effects", PinSubject::Server(ServerKind::Kafka), "<=4.3");
    let postgres = known_issue("effects", PinSubject::Server(ServerKind::Postgres), "<=17.5");
    let report = judge_passing(vec![client_issue("<2.2"), kafka, postgres], |fixture| {
        fixture.unit_histories.remove(SUBJECT);
    });
    let cause = Some(Cause::DamagedEvidence);
    assert_outcome(&report, Outcome::Inconclusive, cause, "history of subject is missing");
    assert_eq!(matched_versions(&report), ["2.1.0", "4.3.1"]);
    assert_eq!(statuses(&report), [KnownStatus::Undecided; 2]);
}

#[test]
fn known_outcome_needs_confirmed_faults_and_caught_controls() {
    let issues = || vec![client_issue("<2.2")];
    assert_unconfirmed(&judge_violating(issues(), remove_probes), "kill");
    let cause = Some(Cause::ControlNotCaught);
    let report = judge_violating(issues(), remove_controls);
    assert_outcome(&report, Outcome::Inconclusive, cause, "no negative control");
    // Known issues do not apply to controls.
    let report =
        judge_violating(issues(), |fixture| fixture.edit_history(CONTROL, add_duplicate_effect));
    assert_outcome(&report, Outcome::Inconclusive, cause, "effects also failed on e-0001,");
}

#[test]
fn known_outcome_counts_as_a_failure_only_in_strict_mode() {
    let mut fixture = RunFixture::new();
    let report = fixture.report();
    fixture.run.strict = true;
    let strict_report = fixture.report();
    for (outcome, fails, fails_if_strict) in [
        (Outcome::Fail, true, true),
        (Outcome::Inconclusive, false, false),
        (Outcome::Known, false, true),
        (Outcome::Unsupported, false, false),
        (Outcome::Pass, false, false),
    ] {
        assert_eq!(report.counts_as_failure(outcome), fails, "{outcome}");
        assert_eq!(strict_report.counts_as_failure(outcome), fails_if_strict, "{outcome}");
    }
}

#[test]
fn version_specific_expectation_is_named_in_the_report() {
    let report = judge_cell(|fixture| {
        fixture.cell_mut().expectations = vec![Expectation {
            check: String::from("effects"),
            of: PinSubject::Server(ServerKind::Kafka),
            versions: ">=4.1, <4.4".parse().unwrap(),
        }];
    });
    let reason = "1/1 negative controls caught; effects as expected for server kafka >=4.1, <4.4";
    assert_outcome(&report, Outcome::Pass, None, reason);
    let expectation = &report.expectations[0];
    let fields = [&expectation.check, &expectation.of, &expectation.versions];
    assert_eq!(fields, ["effects", "server kafka", ">=4.1, <4.4"]);
}
