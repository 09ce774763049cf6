//! The ways in which an applied schema can differ from its folder, or from its tool's result.

use super::{MAX_LISTED_SKIPS, Problem};

pub(super) const MIGRATE_ADVICE: &str =
    "create the tables with `--migrate COMMAND` (`migrate` in a suite)";

#[derive(Debug, thiserror::Error)]
pub(super) enum Warning {
    /// The tool's result cannot be reproduced with certainty.
    #[error("{problem}; {fallback}. If that is wrong, {}", MIGRATE_ADVICE)]
    Inexact { problem: Problem, fallback: Fallback },
    #[error("applied besides the migrations: {}", format_paths(.paths))]
    Added { paths: Vec<String> },
    #[error("{place} uses the {kind} `{name}`, which no file creates; it is added if possible")]
    Assumed { place: String, kind: &'static str, name: String },
    #[error("left out: {}", format_paths(.paths))]
    LeftOut { paths: Vec<String> },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Fallback {
    #[error("it is left out")]
    LeaveOut,
    #[error("the SQL is applied as written")]
    ApplyAsWritten,
    #[error("the files are applied by number or path")]
    VersionOrder,
}

impl Fallback {
    pub(super) fn because(self, problem: Problem) -> Warning {
        Warning::Inexact { problem, fallback: self }
    }
}

fn format_paths(paths: &[String]) -> String {
    let (listed, omitted) = paths.split_at(paths.len().min(MAX_LISTED_SKIPS));
    match omitted.len() {
        0 => listed.join(", "),
        count => format!("{} and {count} more", listed.join(", ")),
    }
}
