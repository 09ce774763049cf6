//! Reads schema files, and describes them for a registry.

use std::fs;
use std::path::Path;

use super::error::LoadError;
use crate::names::encoding::decode;

pub(super) const MAX_FILE_BYTES: u64 = 16 << 20;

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
    let metadata = fs::metadata(file)?;
    if !metadata.is_file() {
        return Err(LoadError::NotRegular);
    }
    if metadata.len() > MAX_FILE_BYTES {
        return Err(LoadError::TooLarge);
    }
    Ok(fs::read(file)?)
}

pub(super) fn read_text(file: &Path) -> Result<String, LoadError> {
    let text = decode(&read_bytes(file)?).map_err(LoadError::Syntax)?;
    // Only LF ends a comment in a `.proto` file.
    Ok(if text.contains('\n') { text } else { text.replace('\r', "\n") })
}

pub(super) fn extension_of(file: &Path) -> String {
    file.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase()
}
