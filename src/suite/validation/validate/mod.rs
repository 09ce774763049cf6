//! Validates loaded files before anything is planned: names, references, ranges and combinations of
//! settings. Each part of a scenario has its own submodule, and the contract lint runs last.

mod attributes;
mod bounds;
mod chaos;
mod checks;
mod contradictions;
mod controls;
mod deviations;
mod events;
mod exercised;
mod expectations;
mod faults;
mod follow_on_errors;
mod frames;
mod handler;
mod http;
mod interaction;
mod libraries;
mod matrix;
mod options;
mod outbox;
mod phases;
mod program;
mod requests;
mod schedule;
mod script;
mod settings;
mod stalls;
mod workers;

use std::collections::{BTreeMap, BTreeSet};

pub(crate) use deviations::validate_expiry_dates;
use rayon::prelude::*;

use super::location::Location;
use crate::names::ServerKind;
use crate::suite::definition::client_libraries::ClientLibraries;
use crate::suite::definition::model::SuiteFile;
use crate::suite::definition::vocabulary::{
    CAPABILITIES, CLAUSES, SCENARIO_ID_HELP, is_scenario_id,
};
use crate::suite::definition::{manifest, pins};
use crate::suite::loading::problem::Problem;
use crate::suite::validation::lint;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;
use crate::suite::{LoadedFiles, ParsedFile, scenario_id};

/// Returns the problems of all files, including those found while loading, sorted by position.
pub fn validate(loaded: &LoadedFiles) -> Vec<Problem> {
    let mut problems = loaded.problems.clone();
    let problems_by_suite: Vec<Vec<Problem>> =
        loaded.suites.par_iter().map(|suite| validate_suite(suite, &loaded.libraries)).collect();
    problems.extend(problems_by_suite.into_iter().flatten());
    let user_scenarios = loaded.scenarios().filter(|(suite, ..)| !suite.source.is_built_in);
    let brokers = user_scenarios.flat_map(|(.., scenario)| scenario.brokers.iter().copied());
    let brokers: BTreeSet<ServerKind> = brokers.map(ServerKind::from).collect();
    for pins_file in &loaded.pins {
        pins::validate_pins(&pins_file.source, &pins_file.file, &brokers, &mut problems);
    }
    for profile in &loaded.profiles {
        pins::validate_profile(&profile.source, &profile.file, &mut problems);
    }
    for worker in &loaded.manifests {
        manifest::validate(worker, &mut problems);
    }
    deviations::validate_files(loaded, &mut problems);
    deviations::validate_ranges_are_pinned(loaded, &mut problems);
    libraries::validate(loaded, &mut problems);
    for source in loaded.sources() {
        problems.extend(source.unprintable_problems());
    }
    validate_global_names(loaded, &mut problems);
    deviations::validate_no_duplicates(loaded, &mut problems);
    problems.sort();
    problems.dedup();
    problems
}

fn validate_suite(suite: &ParsedFile<SuiteFile>, libraries: &ClientLibraries) -> Vec<Problem> {
    let mut problems = Vec::new();
    let root = Location::root(&suite.source);
    root.key("property").validate_name(&suite.file.property.value, &mut problems);
    let scenarios = root.key("scenarios");
    if suite.file.scenarios.is_empty() {
        problems.push(scenarios.problem(Rule::NoScenario, "the suite has no scenarios"));
    }
    let mut problems_by_scenario = Vec::new();
    for (index, scenario) in suite.file.scenarios.iter().enumerate() {
        let mut validator = Validator {
            source: &suite.source,
            scenario: &scenario.value,
            libraries,
            route: scenarios.route.item(index),
            problems: Vec::new(),
        };
        validate_scenario(&mut validator);
        problems_by_scenario.push((scenario.value.combination.as_ref(), validator.problems));
    }
    problems.extend(matrix::merge_problems(problems_by_scenario));
    problems
}

fn validate_scenario(validator: &mut Validator) {
    bounds::validate_list_lengths(validator);
    // The remaining rules compare list items pairwise, which is too slow for very long lists.
    if !validator.problems.is_empty() {
        return;
    }
    validate_metadata(validator);
    bounds::validate(validator);
    let scenario = validator.scenario;
    if let Some(calls) = &scenario.workload.script {
        script::validate(validator, calls);
    } else {
        attributes::validate(validator);
        workers::validate(validator);
        phases::validate(validator);
        faults::validate(validator);
        checks::validate(validator);
        controls::validate(validator);
        expectations::validate(validator);
    }
    deviations::validate_known(validator);
    matrix::validate_variables(validator);
    let follow_on_rules = follow_on_errors::follow_on_rules(scenario);
    validator.problems.retain(|problem| !follow_on_rules.contains(&problem.rule));
    // After an empty section or a misspelt name, the lint would report problems that do not exist.
    let has_unknown_name =
        validator.problems.iter().any(|problem| problem.rule.is_unknown_reference());
    if follow_on_rules.is_empty() && !has_unknown_name && scenario.workload.script.is_none() {
        lint::lint(validator);
    }
}

fn validate_metadata(validator: &mut Validator) {
    let scenario = validator.scenario;
    if !is_scenario_id(&scenario.id.value) {
        let message = format!("invalid name `{}`", scenario.id.value);
        let route = validator.route_to("id");
        validator.report_with_help(Rule::BadName, &route, message, SCENARIO_ID_HELP);
    }
    for (key, text) in [("title", &scenario.title), ("about", &scenario.about)] {
        let route = validator.route_to(key);
        if text.trim().is_empty() {
            let message = "a scenario's `title` and `about` cannot be empty";
            validator.report(Rule::EmptyText, &route, message);
        }
        if key == "title" && text.contains('\n') {
            validator.report(Rule::TitleLines, &route, "`title` must be a single line");
        }
    }
    let brokers = validator.route_to("brokers");
    if scenario.brokers.is_empty() {
        validator.report(Rule::NoBroker, &brokers, "the scenario has no brokers");
    }
    for (index, broker) in scenario.brokers.iter().enumerate() {
        if scenario.brokers[..index].contains(broker) {
            let message = format!("duplicate broker `{broker}`");
            validator.report(Rule::DuplicateItem, &brokers.item(index), message);
        }
    }
    let clauses = validator.route_to("clauses");
    if scenario.clauses.is_empty() {
        validator.report(Rule::NoClause, &clauses, "`clauses` is empty");
    }
    for (index, clause) in scenario.clauses.iter().enumerate() {
        let route = clauses.item(index);
        let noun = "contract clause";
        validator.require_known(Rule::UnknownClause, &route, noun, &clause.value, CLAUSES);
    }
    let known = Vec::from_iter(CAPABILITIES.iter().map(|(name, _)| *name));
    for (index, need) in scenario.needs.iter().enumerate() {
        let route = validator.route_to("needs").item(index);
        validator.require_known(Rule::UnknownCapability, &route, "capability", &need.value, &known);
    }
}

/// These names are unique across all files. Those of pin sets and profiles become part of ids, so
/// they follow the syntax of ids.
fn validate_global_names(loaded: &LoadedFiles, problems: &mut Vec<Problem>) {
    let mut names = DefinedNames::default();
    for (suite, index, scenario) in loaded.scenarios() {
        let location = Location::root(&suite.source).key("scenarios").item(index).key("id");
        names.define("scenario", &scenario_id(&suite.file, scenario), &location, problems);
    }
    for pins_file in &loaded.pins {
        let root = Location::root(&pins_file.source);
        for name in pins_file.file.sets.keys() {
            let location = root.key("sets").name(name);
            location.validate_name(name, problems);
            names.define("pin set", name, &location, problems);
        }
        for name in pins_file.file.clients.keys() {
            let location = root.key("clients").name(name);
            location.validate_name(name, problems);
            names.define("client version set", name, &location, problems);
        }
    }
    for profile in &loaded.profiles {
        let location = Location::root(&profile.source).key("name");
        location.validate_name(&profile.file.name.value, problems);
        names.define("profile", &profile.file.name.value, &location, problems);
    }
    for worker in &loaded.manifests {
        let location = Location::root(&worker.source).key("name");
        names.define("worker", &worker.file.name, &location, problems);
    }
}

/// The spelling and `file:line` of each name's first definition, by kind and lower-case name. Names
/// become file names, and the file systems of macOS and Windows ignore letter case.
#[derive(Default)]
struct DefinedNames(BTreeMap<(&'static str, String), (String, String)>);

impl DefinedNames {
    fn define(
        &mut self,
        kind: &'static str,
        name: &str,
        location: &Location,
        problems: &mut Vec<Problem>,
    ) {
        let key = (kind, name.to_ascii_lowercase());
        let Some((first_name, first_place)) = self.0.get(&key) else {
            self.0.insert(key, (name.to_owned(), location.file_and_line()));
            return;
        };
        let mut message = format!("duplicate {kind} `{name}`");
        if first_name != name {
            message.push_str(&format!(": it differs from `{first_name}` only in letter case"));
        }
        let help = format!("first defined at {first_place}; rename one of them");
        problems.push(location.problem_with_help(Rule::DuplicateName, message, help));
    }
}
