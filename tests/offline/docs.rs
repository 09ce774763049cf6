//! Checks the README and the manual against the program. Needs no server.
//! `UPDATE_GOLDEN=1 cargo test --test offline docs::` rewrites the generated sections.

mod commands;
mod examples;
mod generated;
mod links;
mod markdown;
mod reference;
mod wording;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use markdown::Page;

/// The README, the changelog and every page of the manual.
static PAGES: LazyLock<Vec<Page>> = LazyLock::new(|| {
    let mut paths = vec![PathBuf::from("README.md"), PathBuf::from("CHANGELOG.md")];
    paths.extend(find_files(Path::new("docs"), "md"));
    paths.sort();
    paths.iter().map(|path| Page::read(path)).collect()
});

/// All files with this extension below `directory`.
fn find_files(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(find_files(&path, extension));
        } else if path.extension().is_some_and(|actual| actual == extension) {
            files.push(path);
        }
    }
    files
}

fn page(path: &str) -> &'static Page {
    PAGES.iter().find(|page| page.path == path).unwrap()
}

#[derive(Debug, thiserror::Error)]
#[error("{stdout}{stderr}")]
struct CommandFailed {
    stdout: String,
    stderr: String,
}

/// Returns the binary's standard output.
fn run_ackproof(directory: &Path, arguments: &[&str]) -> Result<String, CommandFailed> {
    let output = Command::new(env!("CARGO_BIN_EXE_ackproof"))
        .current_dir(directory)
        .args(arguments)
        // `--help` prints the current values of environment variables.
        .env_clear()
        .envs([("COLUMNS", "100"), ("ACKPROOF_ROOT", env!("CARGO_MANIFEST_DIR"))])
        .output()
        .unwrap();
    let stdout = String::from_utf8(output.stdout).unwrap();
    if output.status.success() {
        Ok(stdout)
    } else {
        Err(CommandFailed { stdout, stderr: String::from_utf8_lossy(&output.stderr).into_owned() })
    }
}

/// Fails if `check` returns a problem for any page.
fn check_pages(check: fn(&Page) -> Vec<String>) {
    let mut problems = Vec::new();
    for page in PAGES.iter() {
        problems.extend(check(page).iter().map(|problem| format!("{}: {problem}", page.path)));
    }
    assert!(problems.is_empty(), "\n{}", problems.join("\n"));
}

#[test]
fn the_readme_has_fewer_than_1100_words() {
    let words = page("README.md").text.split_whitespace().count();
    assert!(words < 1100, "README.md has {words} words: move details to docs/");
}
