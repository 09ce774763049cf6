//! Reads schema files, and describes them for a registry.

use std::fs;
use std::path::Path;

use crate::names::encoding::decode;

const MAX_FILE_BYTES: u64 = 16 << 20;
pub(super) const FOLDER_ADVICE: &str = "pass its folder as a further message schema";

#[derive(Debug)]
pub(crate) struct SchemaFile {
    /// The name by which other files import it.
    pub name: String,
    /// The registry's `schemaType`.
    pub kind: &'static str,
    pub text: String,
    pub imports: Vec<String>,
}

pub(super) fn read_bytes(file: &Path) -> Result<Vec<u8>, String> {
    let unreadable = |error: std::io::Error| format!("cannot read it: {error}");
    let metadata = fs::metadata(file).map_err(unreadable)?;
    if !metadata.is_file() {
        return Err(String::from("it is not a regular file"));
    }
    if metadata.len() > MAX_FILE_BYTES {
        return Err(format!("it exceeds {} MiB", MAX_FILE_BYTES >> 20));
    }
    fs::read(file).map_err(unreadable)
}

pub(super) fn read_text(file: &Path) -> Result<String, String> {
    let text = decode(&read_bytes(file)?)?;
    // Only LF ends a comment in a `.proto` file.
    Ok(if text.contains('\n') { text } else { text.replace('\r', "\n") })
}

pub(super) fn extension_of(file: &Path) -> String {
    file.extension().unwrap_or_default().to_string_lossy().to_ascii_lowercase()
}
