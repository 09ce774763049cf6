//! Finds the TODO comments that remain in a service file, such as those of a draft.

use std::path::Path;

use super::load;
use crate::suite::Problem;
use crate::suite::loading::problem::ProblemDetails;
use crate::suite::validation::rule::Rule;

/// Rendering a problem reads the whole text, so this bounds the time for a generated file.
const MAX_TODOS: usize = 100;

/// A warning for each line that starts with `# TODO`. A comment after a value is not reported,
/// because its line may have a secret.
pub(crate) fn open_todos(path: &Path) -> Vec<Problem> {
    let Ok(source) = load(path) else { return Vec::new() };
    let mut problems = Vec::new();
    let mut line_start = 0;
    for line in source.text.split_inclusive('\n') {
        let comment = line.trim_start().strip_prefix('#').unwrap_or_default().trim();
        if comment.starts_with("TODO") && problems.len() < MAX_TODOS {
            let end = line_start + line.trim_end().len();
            let range = end - comment.len()..end;
            let help = String::from("complete it, and then delete the comment");
            let details = ProblemDetails::new(format!("open {comment}")).help(help).warning();
            // A TODO stands for a value that is missing.
            let rule = Rule::MissingKey;
            problems.push(Problem::at(rule, &source.display, &source.text, range, details));
        }
        line_start += line.len();
    }
    problems
}
