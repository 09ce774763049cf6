//! Tests of reading dependency files, each on a repository in a temporary directory.

mod checkout;
mod formats;
mod maven;
mod samples;

use std::fs;

use tempfile::TempDir;

use super::Clients;

fn repository(files: &[(&str, &str)]) -> TempDir {
    let root = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = root.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    root
}

/// `PRODUCT VERSION (BUNDLED)` for each locked client, and then `PRODUCT?` for each unlocked one.
fn describe(clients: &Clients) -> String {
    let locked = clients.locked.iter().map(|client| match &client.bundled {
        Some(bundled) => format!("{} ({bundled})", client.release),
        None => client.release.to_string(),
    });
    let unlocked = clients.unlocked.iter().map(|client| format!("{}?", client.product));
    locked.chain(unlocked).collect::<Vec<_>>().join(", ")
}
