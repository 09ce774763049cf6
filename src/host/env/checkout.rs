//! Locates the files that ship with ackproof: suites, workers, schemas and image recipes.

pub(crate) mod embedded;
mod listing;

use std::path::PathBuf;

use super::settings::{self, RECIPES};

/// The checkout that `ACKPROOF_ROOT` names, or else the embedded files, unpacked into the cache.
pub(crate) fn root() -> Option<PathBuf> {
    match settings::folder_from_variable(settings::ROOT) {
        Some(root) => root.join(RECIPES).is_dir().then_some(root),
        None => embedded::unpacked(),
    }
}

/// `$ACKPROOF_CACHE`, or else `ackproof` in the user's cache directory.
pub fn cache_folder() -> PathBuf {
    let in_temp = || std::env::temp_dir().join(format!("ackproof-cache-{}", nix::unistd::getuid()));
    settings::folder_from_variable("ACKPROOF_CACHE")
        .or_else(|| settings::xdg_folder("XDG_CACHE_HOME", ".cache"))
        .unwrap_or_else(in_temp)
}

/// The path itself, unless there is nothing and the checkout has something of that name.
pub(crate) fn find(path: PathBuf) -> PathBuf {
    match path.exists() {
        true => path,
        false => root().map(|root| root.join(&path)).filter(|found| found.exists()).unwrap_or(path),
    }
}
