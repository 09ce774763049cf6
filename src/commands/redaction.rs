//! Sets up the redaction of secrets at startup: the user's patterns, inherited environment
//! variables and the log writer.

use std::io::{self, Write};
use std::path::Path;

use super::stderr;
use crate::commands::planning::secrets::REDACTION_VARIABLE;
use crate::evidence::secrets;
use crate::names::user_file::{self, FileKind};

/// Redacts, from now on, the patterns in the file that `ACKPROOF_HIDE` names. After an error the
/// caller must stop, or it could write the secrets that these patterns cover.
pub(crate) fn load_redaction_patterns() -> Result<(), Vec<String>> {
    let Some(file) = std::env::var_os(REDACTION_VARIABLE).filter(|file| !file.is_empty()) else {
        return Ok(());
    };
    let problem = |reason: String| format!("{REDACTION_VARIABLE}={}: {reason}", file.display());
    let text = user_file::read_text(Path::new(&file), FileKind::PATTERNS)
        .map_err(|error| vec![problem(error.problem.to_string())])?;
    let patterns = secrets::parse_patterns(&text)
        .map_err(|reasons| reasons.into_iter().map(problem).collect::<Vec<_>>())?;
    secrets::set_user_patterns(patterns);
    Ok(())
}

/// Registers the secrets that child processes inherit, and keeps all variables for `{env:NAME}`.
/// The binary calls this before it removes `PGPASSWORD` and the other libpq variables.
pub fn capture_environment() {
    for (name, value) in std::env::vars_os() {
        if let (Ok(name), Ok(value)) = (name.into_string(), value.into_string()) {
            secrets::inherit_variable(name, value);
        }
    }
}

/// Standard error for `tracing`, which writes each event in one call.
pub(crate) struct RedactedStderr;

impl Write for RedactedStderr {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        stderr::message(&String::from_utf8_lossy(bytes));
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}
