//! What a user wants hidden in everything that is written: the file that a variable names.
//! The variable comes in; its patterns hold for the whole of the program, or a problem comes out.
//! It must never go on without patterns that were asked for.

use std::io::{self, Write};

use crate::drivers::planning::secrets::REDACTION_VARIABLE;
use crate::evidence::secrets;
use crate::names::encoding::decode;

/// Hides what fits the patterns of the user from now on.
///
/// # Errors
/// What is wrong with the variable, its file or the patterns.
pub fn hide_what_is_asked_for() -> Result<(), Vec<String>> {
    let Some(file) = std::env::var_os(REDACTION_VARIABLE).filter(|file| !file.is_empty()) else {
        return Ok(());
    };
    let named = |why: String| format!("{REDACTION_VARIABLE}={}: {why}", file.display());
    let bytes = std::fs::read(&file).map_err(|error| vec![named(error.to_string())])?;
    let text = decode(&bytes).map_err(|why| vec![named(why)])?;
    let patterns = secrets::parse_patterns(&text);
    secrets::set_user_patterns(
        patterns.map_err(|whys| whys.into_iter().map(named).collect::<Vec<_>>())?,
    );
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
pub(super) struct RedactedStderr;

impl Write for RedactedStderr {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        io::stderr().write_all(secrets::redact(&String::from_utf8_lossy(bytes)).as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        io::stderr().flush()
    }
}

#[cfg(not(test))]
pub use crate::compat::cli::hidden::*;
