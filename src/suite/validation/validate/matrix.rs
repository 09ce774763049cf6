//! Validates scenarios that use `matrix` or `vars`, and merges the problems of a matrix's
//! combinations so that each is reported once.

use std::collections::BTreeMap;

use crate::suite::loading::expand::Combination;
use crate::suite::loading::problem::Problem;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

/// Merges the problems of one file's scenarios. A problem that occurs in only some combinations of
/// a matrix gets a note with the values of the first one.
pub(super) fn merge_problems(scenarios: Vec<(Option<&Combination>, Vec<Problem>)>) -> Vec<Problem> {
    let mut merged = Vec::new();
    let mut matrices: BTreeMap<usize, Vec<(&Combination, Vec<Problem>)>> = BTreeMap::new();
    for (combination, problems) in scenarios {
        if let Some(combination) = combination {
            matrices.entry(combination.scenario_index).or_default().push((combination, problems));
        } else {
            merged.extend(problems);
        }
    }
    for matrix in matrices.values() {
        let mut combinations_by_problem: BTreeMap<&Problem, Vec<&Combination>> = BTreeMap::new();
        for (combination, problems) in matrix {
            for problem in problems {
                combinations_by_problem.entry(problem).or_default().push(combination);
            }
        }
        for (problem, mut affected) in combinations_by_problem {
            affected.dedup();
            let mut problem = problem.clone();
            if let Some((first, rest)) = affected.split_first()
                && affected.len() < matrix.len()
            {
                let more = match rest.len() {
                    0 => String::new(),
                    count => format!(", and {count} more"),
                };
                problem = problem.with_note(&format!("with {}{more}", first.axes_text()));
            }
            merged.push(problem);
        }
    }
    merged
}

/// Variables are substituted in the text, before YAML aliases and merge keys are resolved. Those
/// that are declared through one therefore have no effect.
pub(super) fn validate_variables(validator: &mut Validator) {
    let scenario = validator.scenario;
    let substituted = scenario.combination.as_ref().map(|combination| &combination.values);
    let is_substituted = |name: &str| substituted.is_some_and(|values| values.contains_key(name));
    let ignored_variable = scenario.vars.keys().find(|name| !is_substituted(name));
    let ignored_axis = scenario.matrix.keys().find(|name| !is_substituted(name));
    for (key, name) in [("vars", ignored_variable), ("matrix", ignored_axis)] {
        let Some(name) = name else { continue };
        let message = format!("`{name}` is not substituted: it comes from an alias or merge key");
        let help = format!("define `{key}` directly in the scenario");
        let route = validator.route_to(key).key_itself(name);
        validator.report_with_help(Rule::MisplacedVariable, &route, message, help);
    }
}
