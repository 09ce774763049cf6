//! Validates `expect_for`, which replaces a scenario's checks for some client or server versions.

use super::{checks, contradictions, deviations};
use crate::checks::CheckSpec;
use crate::suite::definition::deviations::VersionSpecificChecks;
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::definition::version_range::VersionRange;
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

pub(super) fn validate(validator: &mut Validator) {
    for (index, entry) in validator.scenario.expect_for.iter().enumerate() {
        let route = validator.route_to("expect_for").item(index);
        let location = validator.location(&route);
        let problems = &mut validator.problems;
        deviations::validate_versions(&location, entry.subject(), &entry.versions, problems);
        if let Some(server) = entry.server
            && !deviations::uses_server(validator.scenario, server)
        {
            let message = format!("the scenario does not run on {server}");
            validator.report(Rule::OtherBroker, &route.key("server"), message);
        }
        let checks_route = route.key("checks");
        for (check_index, check) in entry.checks.iter().enumerate() {
            let route = checks_route.item(check_index).key(check.name());
            checks::validate_check(validator, &route, check);
            if checks::expects_loss(check) {
                checks::require_hazard(validator, &route);
            }
        }
        let new_checks: Vec<&CheckSpec> = entry.checks.iter().collect();
        contradictions::validate(validator, &checks_route, &new_checks);
        validate_has_effect(validator, &checks_route, entry);
        validate_no_overlap(validator, index, entry);
    }
}

/// The entry has to change the scenario, and each negative control still has to change the result.
fn validate_has_effect(validator: &mut Validator, route: &YamlPath, entry: &VersionSpecificChecks) {
    if entry.checks.is_empty() {
        return validator.report(Rule::ChangesNothing, route, "`checks` is empty");
    }
    let original = EffectiveScenario::from_scenario(validator.scenario);
    let replaced = original.clone().with_checks(&entry.checks);
    if have_same_checks(&original, &replaced) {
        let message = "these checks already apply to all versions";
        return validator.report(Rule::ChangesNothing, route, message);
    }
    for control in validator.scenario.controls.iter().map(|control| &control.value) {
        let faulty = replaced.clone().with_overrides(&control.change);
        let changes_nothing = have_same_checks(&replaced, &faulty)
            && faulty.workers == replaced.workers
            && faulty.faults == replaced.faults
            && faulty.topology == replaced.topology;
        if changes_nothing {
            let message =
                format!("negative control `{}` changes nothing for these versions", control.id);
            let help = "change its expectation to one that is also incorrect for these versions";
            validator.report_with_help(Rule::ControlChangesNothing, route, message, help);
        }
    }
}

/// Ignores the order of the checks.
fn have_same_checks(a: &EffectiveScenario, b: &EffectiveScenario) -> bool {
    a.checks.len() == b.checks.len() && a.checks.iter().all(|check| b.checks.contains(check))
}

/// If two entries set the same check for one version, their order would decide which one applies.
fn validate_no_overlap(validator: &mut Validator, index: usize, entry: &VersionSpecificChecks) {
    let list_route = validator.route_to("expect_for");
    let Ok(range) = entry.versions.parse::<VersionRange>() else { return };
    for (earlier_index, earlier) in validator.scenario.expect_for[..index].iter().enumerate() {
        let Ok(earlier_range) = earlier.versions.parse::<VersionRange>() else { continue };
        let has_same_subject = entry.subject().is_some() && earlier.subject() == entry.subject();
        if !has_same_subject || !earlier_range.overlaps(&range) {
            continue;
        }
        let earlier_location = validator.location(&list_route.item(earlier_index).key("versions"));
        for (check_index, name) in entry.checks.iter().map(CheckSpec::name).enumerate() {
            if earlier.checks.iter().any(|check| check.name() == name) {
                let route = list_route.item(index).key("checks").item(check_index).key(name);
                let message = format!("`{name}` is set for overlapping version ranges");
                let position = earlier_location.file_and_line();
                let help = format!("the other range is at {position}; remove the overlap");
                validator.report_with_help(Rule::DuplicateItem, &route, message, help);
            }
        }
    }
}
