//! Reads schema files, and describes them for a registry.

use std::path::Path;

use super::error::LoadError;
use crate::names::user_file::{self, FileKind};

#[derive(Debug)]
pub(crate) struct SchemaFile {
    /// The name by which other files import it.
    pub name: String,
    /// The registry's `schemaType`.
    pub kind: &'static str,
    pub text: String,
    pub imports: Vec<String>,
}

pub(super) fn read_bytes(file: &Path) -> Result<Vec<u8>, LoadError> {
    user_file::read_bytes(file, FileKind::MESSAGE_SCHEMA).map_err(|error| error.problem.into())
}

pub(super) fn read_text(file: &Path) -> Result<String, LoadError> {
    let text =
        user_file::read_text(file, FileKind::MESSAGE_SCHEMA).map_err(|error| error.problem)?;
    // Only LF ends a comment in a `.proto` file.
    Ok(if text.contains('\n') { text } else { text.replace('\r', "\n") })
}

pub(super) fn extension_of(file: &Path) -> String {
    file.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase()
}
