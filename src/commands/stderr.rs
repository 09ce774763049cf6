//! Prints notes and warnings to standard error. Results go to standard output, through `output`.

use std::collections::BTreeSet;
use std::io::{self, Write};

use super::runner::options::{ProgressOutput, RunOptions};
use crate::evidence::secrets::redact;
use crate::host::env::round::PerRound;
use crate::reports::ci_log::{Syntax, escape_commands};
use crate::suite::Problem;

static WARNINGS: PerRound<BTreeSet<String>> = PerRound::new(BTreeSet::new());

/// Prints a message, with secrets redacted and the commands of CI systems escaped.
pub(crate) fn message(text: &str) {
    let text = escape_commands(&redact(text.trim_end_matches('\n')), Syntax::Text);
    let _ = writeln!(io::stderr().lock(), "{text}");
}

/// Prints a message, unless `--quiet` is set.
pub(crate) fn progress(options: &RunOptions, text: &str) {
    if options.progress == ProgressOutput::Everything {
        message(text);
    }
}

/// For input that is checked again for each stage or round of a command.
pub(crate) fn warn_once(text: &str) {
    let mut printed = WARNINGS.lock();
    if printed.insert(text.to_owned()) {
        message(&format!("warning: {text}"));
    }
}

pub(crate) fn problems(problems: &[Problem]) {
    for problem in problems {
        // A generated suite repeats the warning about an option in each of its scenarios.
        if problem.is_error() || !WARNINGS.lock().contains(&problem.message) {
            message(&problem.rendered);
        }
    }
}
