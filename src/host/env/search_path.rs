//! Tells whether a command's program exists, before anything depends on it.

use std::path::Path;

/// Searches as a shell does.
pub(crate) fn can_be_found(directory: &Path, program: &str) -> bool {
    if program.contains('/') {
        return directory.join(program).is_file();
    }
    let search_path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&search_path).any(|dir| dir.join(program).is_file())
}
