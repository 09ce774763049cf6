//! Finds the known issues that apply to a cell's versions, and whether each of them occurred.
//! Expiry is measured against the day on which the run started, so a later verdict is the same.

use std::collections::BTreeSet;

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;

use super::cell::{client_version, server_version};
use super::unit::JudgedUnit;
use super::validity::EvidenceProblem;
use super::{KnownReport, KnownStatus, RunRecord};
use crate::checks::{FindingResult, PinSubject};
use crate::evidence::History;
use crate::names::{Cause, ServerKind};
use crate::plan::{Cell, KnownIssue};
use crate::suite::deviations::DeviationFrequency;
use crate::suite::version_range::RangeCoverage;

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
        let Ok(started) = run.started.parse::<Timestamp>() else {
            let reason = format!("invalid start time in the run record: {}", run.started);
            return Err(EvidenceProblem::new(Cause::RunnerError, reason));
        };
        let run_date = TimeZone::UTC.to_datetime(started).date();
        let history = subject.and_then(|subject| subject.history.as_ref());
        let issues = cell.known.iter().filter_map(|issue| {
            Some(KnownReport {
                version: affected_version(issue, cell, history)?,
                check: issue.check.clone(),
                of: issue.of.to_string(),
                versions: issue.versions.to_string(),
                reason: issue.reason.clone(),
                url: issue.url.clone(),
                expires: issue.expires.to_string(),
                occurs: issue.occurs,
                status: status(issue, subject, run_date),
            })
        });
        Ok(Self { issues: issues.collect() })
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

    /// A note on each expired issue, to append to the reason for a failure.
    pub(super) fn expiry_notes(&self) -> String {
        let note = |issue: &KnownReport| {
            format!("; {} (expired after {})", describe_issue(issue), issue.expires)
        };
        self.with_status(KnownStatus::Expired).map(note).collect()
    }

    /// Describes the issues that are declared to occur always, but did not. They fail the cell.
    pub(super) fn describe_absent(&self) -> Option<String> {
        let absent: Vec<String> = self
            .with_status(KnownStatus::NotShown)
            .filter(|issue| issue.occurs == DeviationFrequency::Always)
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
            format!("{description} (seen in {version}, accepted until {expires}): {url}")
        };
        let observed: Vec<String> = self.with_status(KnownStatus::Shown).map(describe).collect();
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

fn status(issue: &KnownIssue, subject: Option<&JudgedUnit<'_>>, run_date: Date) -> KnownStatus {
    let Some(subject) = subject.filter(|subject| subject.invalidating_problem().is_none()) else {
        return KnownStatus::Undecided;
    };
    let findings = subject.findings.iter().filter(|finding| finding.check == issue.check);
    let has_result = |result| findings.clone().any(|finding| finding.result == result);
    if has_result(FindingResult::Violated) {
        if run_date > issue.expires { KnownStatus::Expired } else { KnownStatus::Shown }
    } else if has_result(FindingResult::Holds) && !has_result(FindingResult::Indeterminate) {
        KnownStatus::NotShown
    } else {
        KnownStatus::Undecided
    }
}
