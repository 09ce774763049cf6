//! Finds the known issues that apply to a cell's versions, and whether each of them occurred.
//! Only an issue with an expiry date excuses its failure. Expiry is measured against the day on
//! which the run started, so a later verdict is the same.

use std::collections::BTreeSet;

use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};

use super::cell::{client_version, server_version};
use super::unit::JudgedUnit;
use super::validity::EvidenceProblem;
use super::{CellReport, KnownReport, KnownStatus, RunRecord, server_config};
use crate::checks::{FindingResult, PinSubject};
use crate::evidence::History;
use crate::names::{Cause, Outcome, ServerKind};
use crate::plan::{Cell, KnownIssue};
use crate::suite::definition::deviations::DeviationFrequency;
use crate::suite::definition::version_range::RangeCoverage;

/// How long a suggested entry accepts its failure.
pub(crate) const ACCEPTED_MONTHS: i32 = 6;

/// An entry for the user's deviations file, which would accept a failure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Acceptance {
    pub(crate) scenario: String,
    pub(crate) issue: KnownIssue,
    pub(crate) expires: Date,
}

/// The entries that would accept the explained failures of a cell.
pub(super) fn acceptances(cell: &Cell, report: &CellReport, run: &RunRecord) -> Vec<Acceptance> {
    // The scenario of a crash point is in no suite, so no entry can name it.
    let can_accept = report.outcome == Outcome::Fail && cell.crash_point.is_none();
    let Some(run_date) = start_date(run).filter(|_| can_accept) else { return Vec::new() };
    let is_unaccepted = |issue: &&KnownIssue| {
        report.known.iter().any(|reported| {
            reported.status == KnownStatus::Unaccepted
                && reported.check == issue.check
                && reported.of == issue.of.to_string()
                && reported.versions == issue.versions.to_string()
        })
    };
    let accept = |issue: &KnownIssue| Acceptance {
        scenario: cell.scenario.clone(),
        issue: issue.clone(),
        expires: run_date.saturating_add(ACCEPTED_MONTHS.months()),
    };
    cell.known.iter().filter(is_unaccepted).map(accept).collect()
}

fn start_date(run: &RunRecord) -> Option<Date> {
    let started = run.started.parse::<Timestamp>().ok()?;
    Some(TimeZone::UTC.to_datetime(started).date())
}

/// The known issues whose version range includes a cell's version.
pub(super) struct KnownIssues {
    pub(super) issues: Vec<KnownReport>,
}

impl KnownIssues {
    /// Fails if the cell declares an issue and the run record has no valid start time.
    pub(super) fn for_cell(
        cell: &Cell,
        subject: Option<&JudgedUnit<'_>>,
        run: &RunRecord,
    ) -> Result<Self, EvidenceProblem> {
        if cell.known.is_empty() {
            return Ok(Self { issues: Vec::new() });
        }
        let Some(run_date) = start_date(run) else {
            let reason = format!("invalid start time in the run record: {}", run.started);
            return Err(EvidenceProblem::new(Cause::RunnerError, reason));
        };
        let history = subject.and_then(|subject| subject.history.as_ref());
        let issues = cell.known.iter().filter_map(|issue| {
            Some(KnownReport {
                version: affected_version(issue, cell, history)?,
                check: issue.check.clone(),
                of: issue.of.to_string(),
                versions: issue.versions.to_string(),
                reason: issue.reason.clone(),
                url: issue.url.clone(),
                expires: issue.expires.map(|date| date.to_string()),
                occurs: issue.occurs,
                status: status(issue, cell, subject, run_date),
            })
        });
        let mut issues = Vec::from_iter(issues);
        // An entry that accepts a failure replaces those that explain it.
        let dated = issues.iter().filter(|issue| issue.expires.is_some());
        let accepted_checks = BTreeSet::from_iter(dated.map(|issue| issue.check.clone()));
        issues.retain(|issue| issue.expires.is_some() || !accepted_checks.contains(&issue.check));
        Ok(Self { issues })
    }

    fn with_status(&self, status: KnownStatus) -> impl Iterator<Item = &KnownReport> {
        self.issues.iter().filter(move |issue| issue.status == status)
    }

    /// The checks whose failure is accepted. One expired issue of a check overrides its others.
    pub(super) fn excused_checks(&self) -> BTreeSet<&str> {
        let expired: BTreeSet<&str> =
            self.with_status(KnownStatus::Expired).map(|issue| issue.check.as_str()).collect();
        let observed = self.with_status(KnownStatus::Shown).map(|issue| issue.check.as_str());
        observed.filter(|check| !expired.contains(check)).collect()
    }

    /// A note on each issue that occurred but is not accepted, to append to a failure's reason.
    pub(super) fn failure_notes(&self) -> String {
        let note = |issue: &KnownReport| {
            let description = describe_issue(issue);
            match &issue.expires {
                Some(date) => format!("; {description} (expired after {date})"),
                None => format!("; {description} (not accepted)"),
            }
        };
        let expired = self.with_status(KnownStatus::Expired);
        expired.chain(self.with_status(KnownStatus::Unaccepted)).map(note).collect()
    }

    /// Describes the accepted issues that should occur always, but did not. They fail the cell.
    pub(super) fn describe_absent(&self) -> Option<String> {
        let absent: Vec<String> = self
            .with_status(KnownStatus::NotShown)
            .filter(|issue| issue.expires.is_some() && issue.occurs == DeviationFrequency::Always)
            .map(describe_issue)
            .collect();
        let advice = "did not occur: remove it or narrow its version range";
        (!absent.is_empty()).then(|| format!("{} {advice}", absent.join("; ")))
    }

    /// Describes the issues that occurred as declared.
    pub(super) fn describe_observed(&self) -> Option<String> {
        let describe = |issue: &KnownReport| {
            let KnownReport { version, expires, url, .. } = issue;
            let description = describe_issue(issue);
            let expires = expires.as_ref()?;
            Some(format!("{description} (seen in {version}, accepted until {expires}): {url}"))
        };
        let observed = Vec::from_iter(self.with_status(KnownStatus::Shown).filter_map(describe));
        (!observed.is_empty()).then(|| observed.join("; "))
    }
}

fn describe_issue(issue: &KnownReport) -> String {
    let KnownReport { check, of, versions, reason, .. } = issue;
    format!("known issue with {check} in {of} {versions}: {reason}")
}

/// The cell's version of the issue's component, if it is in the issue's range. Without a reported
/// version this is the pin, and every version that the pin accepts must be in the range.
fn affected_version(issue: &KnownIssue, cell: &Cell, history: Option<&History>) -> Option<String> {
    let (reported, pin) = match &issue.of {
        PinSubject::Client(library) if *library == cell.client.library => {
            (client_version(history, &cell.client), &cell.client.version)
        }
        PinSubject::Server(ServerKind::Postgres) => {
            (server_version(history, ServerKind::Postgres), &cell.database_pin)
        }
        PinSubject::Server(kind) if *kind == ServerKind::from(cell.broker) => {
            (server_version(history, *kind), &cell.server_pin)
        }
        // Issues are only declared for the cell's servers and the client under test.
        _ => return None,
    };
    match reported {
        Some(version) => (issue.versions.contains(&version) == Some(true)).then_some(version),
        None => (issue.versions.coverage_of(pin) == RangeCoverage::All).then(|| pin.clone()),
    }
}

fn status(
    issue: &KnownIssue,
    cell: &Cell,
    subject: Option<&JudgedUnit<'_>>,
    run_date: Date,
) -> KnownStatus {
    let Some(subject) = subject.filter(|subject| subject.invalidating_problem().is_none()) else {
        return KnownStatus::Undecided;
    };
    let findings = subject.findings.iter().filter(|finding| finding.check == issue.check);
    let has_result = |result| findings.clone().any(|finding| finding.result == result);
    let (is_present, if_absent) = if server_config::shows_forbidden_loss(cell, &issue.check) {
        let shows_loss =
            findings.clone().any(|finding| server_config::shows_loss(subject, finding));
        (shows_loss, FindingResult::Violated)
    } else {
        (has_result(FindingResult::Violated), FindingResult::Holds)
    };
    if is_present {
        match issue.expires {
            None => KnownStatus::Unaccepted,
            Some(last_day) if run_date > last_day => KnownStatus::Expired,
            Some(_) => KnownStatus::Shown,
        }
    } else if has_result(if_absent) && !has_result(FindingResult::Indeterminate) {
        KnownStatus::NotShown
    } else {
        KnownStatus::Undecided
    }
}
