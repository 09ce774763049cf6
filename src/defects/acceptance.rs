//! Checks the ids of the defects that deviations files accept. `suite` checks their other keys.

use crate::suite::loading::problem::closest_match;
use crate::suite::validation::location::Location;
use crate::suite::validation::rule::Rule;
use crate::suite::{LoadedFiles, Problem};

/// A problem for each accepted defect that has no record.
pub(crate) fn unknown_ids(loaded: &LoadedFiles) -> Vec<Problem> {
    let known_ids = || super::all().iter().map(|defect| defect.id.as_str());
    let mut problems = Vec::new();
    for yaml in &loaded.deviations {
        for (location, entry) in Location::root(&yaml.source).items("defects", &yaml.file.defects) {
            if known_ids().any(|id| id == entry.id) {
                continue;
            }
            let help = match closest_match(&entry.id, known_ids()) {
                Some(id) => format!("did you mean `{id}`?"),
                None => String::from("use an id that `ackproof audit` prints"),
            };
            let message = format!("unknown defect `{}`", entry.id);
            problems.push(location.key("id").problem_with_help(Rule::UnknownWord, message, help));
        }
    }
    problems
}
