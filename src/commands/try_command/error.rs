//! The reasons why the scenarios of a service cannot be planned.

use std::{fmt, io};

use crate::suite::Problem;

#[derive(Debug, thiserror::Error)]
pub(crate) enum PlanError {
    /// An error in the suite, or in a file that planning reads.
    #[error("{0}")]
    Invalid(Box<Problem>),
    /// A problem with the cluster or a program, as the module that found it words it.
    #[error("{0}")]
    Setup(String),
    #[error("the old version: {0}")]
    OldVersion(Box<PlanError>),
    #[error("cannot write {file}: {error}")]
    SamplesNotSaved { file: String, error: io::Error },
    #[error("the generated suite has no cell")]
    NoCell,
    #[error("--skip leaves out every scenario that --only selects")]
    SelectionSkipped,
    #[error("--skip leaves no scenario of this service")]
    AllSkipped,
    #[error("{option} matches no scenario of this service")]
    NoMatch { option: &'static str },
    #[error("unknown scenario `{selector}`: add `{option}`")]
    ScenarioNeedsOption { selector: String, option: &'static str },
    #[error(
        "unknown scenario `{selector}`: the nearest are {}; `--list` shows the scenarios",
        .nearest.join(", ")
    )]
    UnknownScenario { selector: String, nearest: Vec<String> },
    #[error("a later service of the pipeline is a Kafka share consumer: test that one alone")]
    ShareConsumer,
    #[error("the service uses other topics in each run ({settings}): give them fixed names")]
    ChangingTopics { settings: String },
}

impl PlanError {
    /// Keeps only the first error, because a generated suite repeats it in each scenario.
    pub(super) fn first_of(problems: Vec<Problem>) -> Self {
        let error = problems.into_iter().find(Problem::is_error);
        error.map_or(Self::NoCell, |problem| Self::Invalid(Box::new(problem)))
    }

    pub(super) fn setup(problem: impl fmt::Display) -> Self {
        Self::Setup(problem.to_string())
    }
}

impl From<PlanError> for crate::commands::error::Error {
    fn from(error: PlanError) -> Self {
        Self::Usage(error.to_string())
    }
}
