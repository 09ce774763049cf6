//! Validates known deviations: check failures that are expected from an upstream bug, listed under
//! a scenario's `known` key or in a `kind: deviations` file. Each has to name a check that runs and
//! versions that are pinned. One that accepts its failure has to expire.

use jiff::ToSpan;
use jiff::civil::Date;

use crate::checks::{CHECKS, CheckSpec, PinSubject, check_names, script};
use crate::names::ServerKind;
use crate::suite::definition::deviations::{
    AffectedVersions, DeviationSpec, ScenarioDeviationSpec, VersionSpecificChecks,
};
use crate::suite::definition::model::Scenario;
use crate::suite::definition::pins::compile_glob;
use crate::suite::definition::server_pin::coverage;
use crate::suite::definition::version_range::{
    ParseRangeError, RANGE_HELP, RangeCoverage, VersionRange,
};
use crate::suite::definition::vocabulary::is_url;
use crate::suite::loading::problem::{Problem, suggest};
use crate::suite::validation::location::Location;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;
use crate::suite::{LoadedFiles, scenario_id};

/// A failure of this check invalidates the evidence, and does not concern any guarantee.
const EVIDENCE_CHECK: &str = "links_only";
const MAX_EXPIRY_YEARS: i32 = 2;
/// The limit for one file, because deviations are compared pairwise.
const MAX_DEVIATIONS: usize = 200;
/// The limit for one deviation, because each glob is matched against every scenario.
const MAX_GLOBS: usize = 64;
/// The number of entries in a scenario's `known` list that are searched for duplicates. A longer
/// list is reported separately.
const MAX_KNOWN: usize = 64;

pub(super) fn validate_known(validator: &mut Validator) {
    let scenario = validator.scenario;
    let list = validator.location(&validator.route_to("known"));
    let problems = &mut validator.problems;
    for (index, known) in scenario.known.iter().enumerate() {
        let location = list.item(index);
        validate_entry(&location, known, problems);
        if is_guarantee_check(&known.check) && !runs_check(scenario, &known.check) {
            let names: Vec<&str> = match scenario.workload.script {
                Some(_) => script::NAMES.to_vec(),
                None => scenario.checks.iter().map(|check| check.value.name()).collect(),
            };
            let message = format!("this scenario does not run the check `{}`", known.check);
            let help = format!("use one of its checks: {}", names.join(", "));
            let field = location.key("check");
            problems.push(field.problem_with_help(Rule::CheckNotRun, message, help));
        }
        if let Some(server) = known.versions_of.server
            && !uses_server(scenario, server)
        {
            let message = format!("the scenario does not run on {server}");
            problems.push(location.key("for").key("server").problem(Rule::OtherBroker, message));
        }
    }
}

/// Validates the deviations files against the scenarios that were loaded with them.
pub(super) fn validate_files(loaded: &LoadedFiles, problems: &mut Vec<Problem>) {
    let scenarios: Vec<(String, &Scenario)> = loaded
        .scenarios()
        .map(|(suite, _, scenario)| (scenario_id(&suite.file, scenario), scenario))
        .collect();
    for yaml in loaded.deviations.iter().filter(|yaml| !yaml.source.has_skipped_suites) {
        let list = Location::root(&yaml.source).key("deviations");
        let length = yaml.file.deviations.len();
        if length > MAX_DEVIATIONS {
            let message =
                format!("too many deviations: {length} (limit {MAX_DEVIATIONS} per file)");
            problems.push(list.problem(Rule::OutOfBounds, message));
        }
        for (index, deviation) in yaml.file.deviations.iter().take(MAX_DEVIATIONS).enumerate() {
            let location = list.item(index);
            validate_entry(&location, &ScenarioDeviationSpec::from(deviation), problems);
            validate_scenarios(&location, deviation, &scenarios, problems);
        }
        for (location, defect) in Location::root(&yaml.source).items("defects", &yaml.file.defects)
        {
            validate_reason(&location, &defect.reason, problems);
            validate_date(&location, &defect.expires, problems);
        }
    }
}

/// Each glob has to match a scenario, and the deviation has to be able to occur in one of them.
fn validate_scenarios(
    location: &Location,
    deviation: &DeviationSpec,
    scenarios: &[(String, &Scenario)],
    problems: &mut Vec<Problem>,
) {
    let list = location.key("scenarios");
    let length = deviation.scenarios.len();
    if length == 0 {
        problems.push(list.problem(Rule::NoScenario, "the deviation lists no scenarios"));
    }
    if length > MAX_GLOBS {
        let message = format!("too many patterns: {length} (limit {MAX_GLOBS} per deviation)");
        return problems.push(list.problem(Rule::OutOfBounds, message));
    }
    let ids = || scenarios.iter().map(|(id, _)| id.as_str());
    for (index, pattern) in deviation.scenarios.iter().enumerate() {
        let item = list.item(index);
        match compile_glob(pattern) {
            Err(why) => problems.push(item.problem(Rule::BadGlob, format!("invalid glob: {why}"))),
            // A deviations file that is validated alone has nothing to match.
            Ok(matcher) if !scenarios.is_empty() && !ids().any(|id| matcher.is_match(id)) => {
                let message = format!("no scenario matches `{pattern}`");
                let help = suggest(pattern, ids());
                problems.push(item.problem_with_suggestion(Rule::UnmatchedGlob, message, help));
            }
            Ok(_) => {}
        }
    }
    let globs = deviation.globs();
    let matching = scenarios.iter().filter(|(id, _)| globs.is_match(id));
    let matched: Vec<&Scenario> = matching.map(|(_, scenario)| *scenario).collect();
    if matched.is_empty() {
        return;
    }
    let check = &deviation.check;
    if is_guarantee_check(check) && !matched.iter().any(|scenario| runs_check(scenario, check)) {
        let message = format!("none of the listed scenarios runs the check `{check}`");
        problems.push(location.key("check").problem(Rule::CheckNotRun, message));
    }
    if let Some(server) = deviation.versions_of.server
        && !matched.iter().any(|scenario| uses_server(scenario, server))
    {
        let message = format!("none of the listed scenarios runs on {server}");
        problems.push(location.key("for").key("server").problem(Rule::OtherBroker, message));
    }
}

/// Validates the fields that do not depend on a scenario.
fn validate_entry(location: &Location, known: &ScenarioDeviationSpec, problems: &mut Vec<Problem>) {
    let check = location.key("check");
    if known.check == EVIDENCE_CHECK {
        let message =
            format!("`{EVIDENCE_CHECK}` validates evidence and cannot be a known deviation");
        let help = "remove the deviation: bypassing the proxy always makes a run inconclusive";
        problems.push(check.problem_with_help(Rule::KnownEvidence, message, help));
    } else if !is_guarantee_check(&known.check) {
        let message = format!("unknown check `{}`", known.check);
        let help = suggest(&known.check, check_names().into_iter().chain(script::NAMES));
        problems.push(check.problem_with_suggestion(Rule::UnknownCheck, message, help));
    }
    let affected = &known.versions_of;
    validate_versions(&location.key("for"), affected.subject(), &affected.versions, problems);
    validate_reason(location, &known.reason, problems);
    if !is_url(&known.url) {
        let help = "give the http:// or https:// URL of the upstream bug report";
        problems.push(location.key("url").problem_with_help(Rule::BadUrl, "invalid URL", help));
    }
    if let Some(expires) = &known.expires {
        validate_date(location, expires, problems);
    }
}

fn validate_reason(location: &Location, reason: &str, problems: &mut Vec<Problem>) {
    if reason.trim().is_empty() {
        problems.push(location.key("reason").problem(Rule::EmptyText, "`reason` is empty"));
    }
}

fn validate_date(location: &Location, expires: &str, problems: &mut Vec<Problem>) {
    if parse_date(expires).is_none() {
        let message = format!("invalid date `{expires}`: expected YYYY-MM-DD");
        let help = "set an expiry date such as `2027-06-30`";
        problems.push(location.key("expires").problem_with_help(Rule::BadDate, message, help));
    }
}

/// `location` is the mapping that has the keys `client`, `server` and `versions`.
pub(super) fn validate_versions(
    location: &Location,
    subject: Option<PinSubject>,
    versions: &str,
    problems: &mut Vec<Problem>,
) {
    if subject.is_none() {
        let message = "expected exactly one of `client` and `server`";
        problems.push(location.problem(Rule::NoSubject, message));
    }
    let message = match versions.parse::<VersionRange>() {
        Ok(_) => return,
        Err(ParseRangeError::NoBound(bound)) => format!("invalid version bound `{bound}`"),
        Err(ParseRangeError::Empty) => "the version range is empty".to_owned(),
    };
    problems.push(location.key("versions").problem_with_help(Rule::BadRange, message, RANGE_HELP));
}

/// Returns a problem for each deviation or accepted defect that expires more than two years after
/// `today`, because it would never be reviewed.
pub(crate) fn validate_expiry_dates(loaded: &LoadedFiles, today: Date) -> Vec<Problem> {
    let latest = today.saturating_add(MAX_EXPIRY_YEARS.years());
    let mut problems = Vec::new();
    let mut dates = Vec::new();
    for (location, deviation) in all_deviations(loaded) {
        dates.extend(deviation.expires.map(|expires| (location, expires)));
    }
    for yaml in &loaded.deviations {
        let expiry_dates = yaml.file.defects.iter().map(|defect| defect.expires.clone());
        dates.extend(Location::root(&yaml.source).items("defects", expiry_dates));
    }
    for (location, expires) in dates {
        if parse_date(&expires).is_some_and(|date| date > latest) {
            let message =
                format!("expiry date `{expires}` is more than {MAX_EXPIRY_YEARS} years away");
            problems.push(location.key("expires").problem(Rule::NeverExpires, message));
        }
    }
    problems
}

/// The deviations of all scenarios, and then those of all files.
fn all_deviations(loaded: &LoadedFiles) -> Vec<(Location<'_>, ScenarioDeviationSpec)> {
    let mut deviations = Vec::new();
    for (root, scenario) in Location::scenarios(loaded) {
        deviations.extend(root.items("known", scenario.known.iter().cloned()));
    }
    for yaml in &loaded.deviations {
        let specs = yaml.file.deviations.iter().map(ScenarioDeviationSpec::from);
        deviations.extend(Location::root(&yaml.source).items("deviations", specs));
    }
    deviations
}

/// A range of server versions that matches no pin could never apply.
pub(super) fn validate_ranges_are_pinned(loaded: &LoadedFiles, problems: &mut Vec<Problem>) {
    for (location, affected) in version_ranges(loaded) {
        // The built-in suites also describe server versions that the user does not pin.
        if location.source.is_built_in {
            continue;
        }
        let Some(PinSubject::Server(server)) = affected.subject() else { continue };
        let Ok(range) = affected.versions.parse::<VersionRange>() else { continue };
        // A version that follows a file changes without an edit of the pins.
        let mut followed = loaded.pins.iter().flat_map(|yaml| yaml.file.followed.sets.values());
        if followed.any(|set| set.contains_key(&server)) {
            continue;
        }
        let user_files = loaded.pins.iter().filter(|yaml| !yaml.source.is_built_in);
        let sets = user_files.flat_map(|yaml| yaml.file.sets.values());
        let mut pins: Vec<&str> =
            sets.filter_map(|set| set.get(&server)).map(|pin| pin.value.as_str()).collect();
        let is_outside = |pin: &&str| coverage(&range, server, pin) == RangeCoverage::Nothing;
        if !pins.is_empty() && pins.iter().all(is_outside) {
            pins.sort_unstable();
            pins.dedup();
            let message = format!("no pinned {server} version matches `{range}`");
            let help = format!("remove the entry, or add a pin set (pinned: {})", pins.join(", "));
            let field = location.key("versions");
            problems.push(field.problem_with_help(Rule::RangeNotPinned, message, help));
        }
    }
}

/// The version ranges of all deviations and `expect_for` entries, with their client or server.
pub(super) fn version_ranges(loaded: &LoadedFiles) -> Vec<(Location<'_>, AffectedVersions)> {
    let mut ranges = Vec::new();
    for (location, deviation) in all_deviations(loaded) {
        ranges.push((location.key("for"), deviation.versions_of));
    }
    for (root, scenario) in Location::scenarios(loaded) {
        for (location, entry) in root.items("expect_for", &scenario.expect_for) {
            let VersionSpecificChecks { client, server, versions, .. } = entry.clone();
            ranges.push((location, AffectedVersions { client, server, versions }));
        }
    }
    ranges
}

/// Reports deviations that apply to the same scenario, check and versions.
pub(super) fn validate_no_duplicates(loaded: &LoadedFiles, problems: &mut Vec<Problem>) {
    let mut file_deviations = Vec::new();
    for yaml in &loaded.deviations {
        let list = Location::root(&yaml.source).key("deviations");
        for (index, deviation) in yaml.file.deviations.iter().take(MAX_DEVIATIONS).enumerate() {
            // Too many globs are reported separately, and would be expensive to match.
            if deviation.scenarios.len() <= MAX_GLOBS {
                file_deviations.push((deviation.globs(), list.item(index), deviation));
            }
        }
    }
    for (suite, scenario_index, scenario) in loaded.scenarios() {
        let id = scenario_id(&suite.file, scenario);
        let root = Location::root(&suite.source).key("scenarios").item(scenario_index);
        let mut entries = root.items("known", scenario.known.iter().take(MAX_KNOWN).cloned());
        for (globs, location, deviation) in &file_deviations {
            if globs.is_match(&id) {
                entries.push((location.clone(), ScenarioDeviationSpec::from(*deviation)));
            }
        }
        for (index, (location, known)) in entries.iter().enumerate() {
            let original = entries[..index].iter().find(|(_, entry)| is_duplicate(entry, known));
            let Some((first, _)) = original else { continue };
            let message = format!("duplicate known deviation of `{}` for `{id}`", known.check);
            let help = format!("first defined at {}; remove one of them", first.file_and_line());
            let field = location.key("check");
            problems.push(field.problem_with_help(Rule::DuplicateItem, message, help));
        }
    }
}

/// An entry that accepts a failure may overlap with one that only explains it.
fn is_duplicate(a: &ScenarioDeviationSpec, b: &ScenarioDeviationSpec) -> bool {
    let Ok(a_range) = a.versions_of.versions.parse::<VersionRange>() else { return false };
    let Ok(b_range) = b.versions_of.versions.parse::<VersionRange>() else { return false };
    let subject = a.versions_of.subject();
    let has_same_subject = subject.is_some() && subject == b.versions_of.subject();
    let has_same_purpose = a.expires.is_some() == b.expires.is_some();
    a.check == b.check && has_same_subject && has_same_purpose && a_range.overlaps(&b_range)
}

/// Accepts only YYYY-MM-DD, although `jiff` also parses other formats.
fn parse_date(text: &str) -> Option<Date> {
    text.parse::<Date>().ok().filter(|date| date.to_string() == text)
}

/// Whether a failure of this check can be a known deviation.
fn is_guarantee_check(name: &str) -> bool {
    script::NAMES.contains(&name) || (name != EVIDENCE_CHECK && check_names().contains(&name))
}

fn runs_check(scenario: &Scenario, name: &str) -> bool {
    let is_promise = script::NAMES.contains(&name);
    if scenario.workload.script.is_some() {
        return is_promise;
    }
    let is_always_on = !is_promise && !CHECKS.contains(&name);
    let version_specific = scenario.expect_for.iter().flat_map(|entry| &entry.checks);
    let checks = scenario.checks.iter().map(|check| &check.value).chain(version_specific);
    is_always_on || checks.map(CheckSpec::name).any(|check_name| check_name == name)
}

/// Every scenario without a script uses PostgreSQL, in addition to the brokers that it lists.
pub(super) fn uses_server(scenario: &Scenario, server: ServerKind) -> bool {
    (server == ServerKind::Postgres && scenario.workload.script.is_none())
        || scenario.brokers.iter().any(|broker| ServerKind::from(*broker) == server)
}
