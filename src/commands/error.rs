//! Why a command has no result.

use crate::checks::format_count;
use crate::suite::loading::problem::{Problem, ProblemDetails};

/// Why a command has no result. `output` chooses the exit code.
#[derive(Debug)]
pub(crate) enum Error {
    /// Problems in the suites, the worker manifests or the selection.
    Problems(Vec<Problem>),
    /// Invalid environment variables.
    Environment(Vec<String>),
    /// Any other mistake that the user must correct before a run.
    Usage(String),
    /// The run could not start or finish, or its results decide nothing.
    Inconclusive(String),
    Interrupted,
}

impl From<Vec<Problem>> for Error {
    fn from(problems: Vec<Problem>) -> Self {
        Self::Problems(problems)
    }
}

impl Error {
    pub(crate) fn usage(reason: impl ToString) -> Self {
        Self::Usage(reason.to_string())
    }

    pub(crate) fn inconclusive(reason: impl ToString) -> Self {
        Self::Inconclusive(reason.to_string())
    }

    /// Explains the error on standard error.
    pub(crate) fn print(&self) {
        match self {
            Self::Problems(problems) => {
                super::stderr::problems(problems);
                let count = format_count(problems.len() as u64, "problem");
                super::stderr::message(&format!("{count}; nothing was run"));
            }
            Self::Environment(problems) => {
                for problem in problems {
                    super::stderr::message(problem);
                }
                super::stderr::message(
                    "nothing was run; see docs/reference/cli.md for the environment variables",
                );
            }
            Self::Usage(message) | Self::Inconclusive(message) => super::stderr::message(message),
            // The signal handler has printed a message.
            Self::Interrupted => {}
        }
    }
}

/// The problems as one message.
pub(super) fn render_problems(problems: &[Problem]) -> String {
    let messages: Vec<&str> = problems.iter().map(|problem| &*problem.rendered).collect();
    messages.join("\n")
}

/// The same problem, shown at the value of the option that the user typed.
pub(super) fn problem_in_option(problem: &Problem, option: &str, value: &str) -> Problem {
    let details = ProblemDetails::new(problem.message.clone()).help(problem.help.to_string());
    Problem::at(problem.rule, option, value, 0..value.len(), details)
}
