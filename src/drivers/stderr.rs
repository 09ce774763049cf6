//! Prints notes and warnings to standard error. Only `cli` prints results to standard output.

use std::io::{self, Write};

use crate::evidence::secrets::redact;
use crate::suite::Problem;

/// Prints a message, with secrets redacted.
pub fn message(text: &str) {
    let _ = writeln!(io::stderr().lock(), "{}", redact(text.trim_end_matches('\n')));
}

pub(super) fn problems(problems: &[Problem]) {
    for problem in problems {
        message(&problem.rendered);
    }
}
