//! Prints notes and warnings to standard error. Only `cli` prints results to standard output.

use std::collections::BTreeSet;
use std::io::{self, Write};

use crate::env::round::PerRound;
use crate::evidence::secrets::redact;
use crate::suite::Problem;

/// Prints a message, with secrets redacted.
pub fn message(text: &str) {
    let _ = writeln!(io::stderr().lock(), "{}", redact(text.trim_end_matches('\n')));
}

/// For input that is checked again for each stage or round of a command.
pub(crate) fn warn_once(text: &str) {
    static PRINTED: PerRound<BTreeSet<String>> = PerRound::new(BTreeSet::new());
    let mut printed = PRINTED.lock();
    if printed.insert(text.to_owned()) {
        message(&format!("warning: {text}"));
    }
}

pub(super) fn problems(problems: &[Problem]) {
    for problem in problems {
        message(&problem.rendered);
    }
}
