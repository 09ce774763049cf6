//! Finds the known issues and the version-specific checks (`expect_for`) that apply to a cell.
//! Only pinned versions count here. The verdict compares the versions that were actually reported.

use jiff::civil::Date;

use super::candidates::LoadedScenario;
use super::unit::UnitTarget;
use super::{Expectation, KnownIssue};
use crate::checks::{CHECKS, CheckSpec, PinSubject};
use crate::names::ServerKind;
use crate::suite::LoadedFiles;
use crate::suite::definition::deviations::{DeviationSpec, ScenarioDeviationSpec};
use crate::suite::definition::model::Scenario;
use crate::suite::definition::pins::Globs;
use crate::suite::definition::server_pin;
use crate::suite::definition::version_range::{RangeCoverage, VersionRange};
use crate::suite::loading::problem::{Problem, ProblemDetails};
use crate::suite::validation::rule::Rule;

/// The entries of all deviations files, each with the globs that select its scenarios.
pub(super) fn file_deviations(loaded: &LoadedFiles) -> Vec<(Globs, &DeviationSpec)> {
    let deviations = loaded.deviations.iter().flat_map(|read| &read.file.deviations);
    deviations.map(|deviation| (deviation.globs(), deviation)).collect()
}

/// A scenario's known issues for all versions: first its `known` entries, then those from files.
pub(super) fn declared_issues(
    file_deviations: &[(Globs, &DeviationSpec)],
    scenario: &Scenario,
    scenario_id: &str,
) -> Vec<KnownIssue> {
    let matching = file_deviations.iter().filter(|(globs, _)| globs.is_match(scenario_id));
    let from_files = matching.map(|(_, deviation)| ScenarioDeviationSpec::from(*deviation));
    scenario.known.iter().cloned().chain(from_files).filter_map(parse_issue).collect()
}

/// Always succeeds for a validated entry.
fn parse_issue(spec: ScenarioDeviationSpec) -> Option<KnownIssue> {
    Some(KnownIssue {
        of: spec.versions_of.subject()?,
        versions: spec.versions_of.versions.parse().ok()?,
        check: spec.check,
        reason: spec.reason.trim().to_owned(),
        url: spec.url,
        expires: spec.expires.map(|date| date.parse::<Date>()).transpose().ok()?,
        occurs: spec.occurs,
    })
}

/// The issues that may occur with the target's versions, in a check that runs.
pub(super) fn applicable_issues(
    declared: &[KnownIssue],
    target: &UnitTarget,
    checks: &[CheckSpec],
) -> Vec<KnownIssue> {
    let is_run =
        |check: &str| checks.iter().any(|spec| spec.name() == check) || !CHECKS.contains(&check);
    let may_occur = |issue: &&KnownIssue| {
        is_run(&issue.check)
            && coverage(target, &issue.of, &issue.versions) != RangeCoverage::Nothing
    };
    declared.iter().filter(may_occur).cloned().collect()
}

/// A target with the `expect_for` entries that apply to its versions.
pub(super) struct ResolvedTarget {
    pub(super) target: UnitTarget,
    /// These replace the scenario's checks of the same kind.
    pub(super) checks: Vec<CheckSpec>,
    pub(super) expectations: Vec<Expectation>,
}

/// Reports a range that covers only part of a pin, and two entries that replace the same check.
pub(super) fn resolve_expectations(
    target: UnitTarget,
    scenario: &LoadedScenario<'_>,
    problems: &mut Vec<Problem>,
) -> ResolvedTarget {
    let mut checks = Vec::new();
    let mut expectations: Vec<Expectation> = Vec::new();
    for (index, entry) in scenario.spec.expect_for.iter().enumerate() {
        let yaml_path = scenario.yaml_path.key("expect_for").item(index);
        let Some(subject) = entry.subject() else { continue };
        let Ok(versions) = entry.versions.parse::<VersionRange>() else { continue };
        match coverage(&target, &subject, &versions) {
            RangeCoverage::Nothing => continue,
            RangeCoverage::Part => {
                let diagnostic = unclear_range(&target, &subject, &versions);
                let yaml_path = yaml_path.key("versions");
                let problem = scenario.source.problem_with_details(
                    Rule::UnclearRange,
                    &yaml_path,
                    diagnostic,
                );
                // Several targets can have the same pin.
                if !problems.contains(&problem) {
                    problems.push(problem);
                }
                continue;
            }
            RangeCoverage::All => {}
        }
        let mut names: Vec<&str> = Vec::new();
        for (check_index, check) in entry.checks.iter().enumerate() {
            let name = check.name();
            if let Some(earlier) = expectations.iter().find(|earlier| earlier.check == name) {
                let diagnostic = duplicate_expectation(&target, earlier);
                let yaml_path = yaml_path.key("checks").item(check_index).key(name);
                problems.push(scenario.source.problem_with_details(
                    Rule::DuplicateItem,
                    &yaml_path,
                    diagnostic,
                ));
            } else if !names.contains(&name) {
                names.push(name);
            }
        }
        checks.extend(entry.checks.iter().cloned());
        expectations.extend(names.into_iter().map(|name| Expectation {
            check: name.to_owned(),
            of: subject.clone(),
            versions: versions.clone(),
        }));
    }
    ResolvedTarget { target, checks, expectations }
}

fn unclear_range(
    target: &UnitTarget,
    subject: &PinSubject,
    versions: &VersionRange,
) -> ProblemDetails {
    let pin = pinned_version(target, subject).unwrap_or_default();
    ProblemDetails::new(format!(
        "cannot determine whether the pin {pin} is in the range `{versions}`"
    ))
    .help("pin a full version, or use only major versions in the range".to_owned())
}

fn duplicate_expectation(target: &UnitTarget, earlier: &Expectation) -> ProblemDetails {
    let Expectation { check, of, versions } = earlier;
    ProblemDetails::new(format!("duplicate expectation for `{check}` on {}", target.cell_id_part()))
        .help(format!("it overlaps with the expectation for {of} {versions}"))
}

fn coverage(target: &UnitTarget, subject: &PinSubject, versions: &VersionRange) -> RangeCoverage {
    let Some(pin) = pinned_version(target, subject) else { return RangeCoverage::Nothing };
    match subject {
        PinSubject::Server(server) => server_pin::coverage(versions, *server, pin),
        _ => versions.coverage_of(pin),
    }
}

/// The version of this client or server, if the target uses it.
fn pinned_version<'a>(target: &'a UnitTarget, subject: &PinSubject) -> Option<&'a str> {
    match subject {
        PinSubject::Client(library) => {
            (target.client.library == *library).then_some(target.client.version.as_str())
        }
        PinSubject::Producer(library) => {
            let client = &target.producer.as_ref()?.client;
            (client.library == *library).then_some(client.version.as_str())
        }
        // The old client of an upgrade is there to be replaced, so no entry refers to it.
        PinSubject::Worker { .. } => None,
        PinSubject::Server(ServerKind::Postgres) => Some(&target.database_pin),
        PinSubject::Server(kind) => {
            (ServerKind::from(target.broker) == *kind).then_some(target.server_pin.as_str())
        }
    }
}
