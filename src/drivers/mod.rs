//! The drivers of `try` (in `service`), `chaos`, `chaos --vary`, `sweep` and `bisect`. Each chooses
//! what to run, plans it with `planning` and runs it with `pipeline`, as `ackproof run` does.
//! `draft` writes the service file of `init`, and runs nothing. `messages` reads the samples of
//! `try` and `chaos`.

pub(crate) mod bisect;
pub(crate) mod chaos;
#[cfg(test)]
mod corpus;
pub(crate) mod draft;
pub(crate) mod generated;
pub(crate) mod messages;
mod own_folders;
pub(crate) mod pipeline;
pub(crate) mod planning;
mod run_command;
pub(crate) mod service;
pub(crate) mod stderr;
pub(crate) mod sweep;
pub(crate) mod vary;
pub(crate) mod watch;

use crate::checks::format_count;
use crate::suite::loading::problem::{Problem, ProblemDetails};

/// Why a driver has no result. `cli` chooses the exit code.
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

    /// Explains the error on standard error.
    pub(crate) fn print(&self) {
        match self {
            Self::Problems(problems) => {
                stderr::problems(problems);
                let count = format_count(problems.len() as u64, "problem");
                stderr::message(&format!("{count}; nothing was run"));
            }
            Self::Environment(problems) => {
                for problem in problems {
                    stderr::message(problem);
                }
                stderr::message(
                    "nothing was run; see docs/reference/cli.md for the environment variables",
                );
            }
            Self::Usage(message) | Self::Inconclusive(message) => stderr::message(message),
            // The signal handler has printed a message.
            Self::Interrupted => {}
        }
    }
}

/// The problems as one message.
fn render_problems(problems: &[Problem]) -> String {
    let messages: Vec<&str> = problems.iter().map(|problem| &*problem.rendered).collect();
    messages.join("\n")
}

/// The same problem, shown at the value of the option that the user typed.
fn problem_in_option(problem: &Problem, option: &str, value: &str) -> Problem {
    let details = ProblemDetails::new(problem.message.clone()).help(problem.help.to_string());
    Problem::at(problem.rule, option, value, 0..value.len(), details)
}
