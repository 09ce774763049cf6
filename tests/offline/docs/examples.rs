//! Validates every YAML example. `docs/contributing.md` describes the tags on code fences.

use std::error::Error;
use std::path::Path;
use std::process::Command;
use std::{fs, io};

use ackproof::internals::Implementation;
use ackproof::load;
use tempfile::TempDir;

use super::markdown::{Block, Page};
use super::{CommandFailed, check_pages, page, run_ackproof};

const SCENARIO: &str = include_str!("scenario.yaml");

#[derive(Debug, thiserror::Error)]
enum ExampleError {
    #[error("{path}: {error}")]
    Unreadable { path: String, error: io::Error },
    #[error("these lines are not in {path}")]
    Misquoted { path: String },
    #[error(transparent)]
    Unwritable(#[from] io::Error),
    #[error("{problem_json}")]
    ServiceFile { problem_json: String },
    #[error(transparent)]
    Implementation(#[from] Box<dyn Error>),
    #[error("unknown tag `{0}`: see docs/contributing.md")]
    UnknownTag(String),
    #[error("line {0}: {1}")]
    InBlock(usize, Box<ExampleError>),
    #[error(transparent)]
    Command(#[from] CommandFailed),
}

fn is_yaml(block: &Block) -> bool {
    matches!(block.language.as_str(), "yaml" | "yml")
}

fn top_level_key(line: &str) -> Option<&str> {
    let (key, _) = line.split_once(':')?;
    key.starts_with(char::is_alphabetic).then_some(key)
}

/// Completes an excerpt as text, so that the loader sees exactly what a reader would copy.
fn complete_scenario(excerpt: &Block) -> String {
    let given_keys: Vec<&str> = excerpt.text.lines().filter_map(top_level_key).collect();
    let mut lines: Vec<&str> = excerpt.text.lines().collect();
    let mut key = "";
    for line in SCENARIO.lines() {
        key = top_level_key(line).unwrap_or(key);
        if !given_keys.contains(&key) {
            lines.push(line);
        }
    }
    let id = excerpt.line;
    let keys = lines.join("\n    ");
    format!("kind: suite\nproperty: example\nscenarios:\n  - id: line-{id}\n    {keys}\n")
}

/// Checks that the file contains the excerpt, at any indentation.
fn check_quotation(excerpt: &str, path: &str) -> Result<(), ExampleError> {
    let source = fs::read_to_string(path)
        .map_err(|error| ExampleError::Unreadable { path: path.to_owned(), error })?;
    let source: Vec<&str> = source.lines().collect();
    let is_quoted = source.windows(excerpt.lines().count()).any(|window| {
        let indent = &window[0][..window[0].len() - window[0].trim_start().len()];
        let dedented = window.iter().copied().map(|line| line.strip_prefix(indent).unwrap_or(line));
        dedented.eq(excerpt.lines())
    });
    if is_quoted { Ok(()) } else { Err(ExampleError::Misquoted { path: path.to_owned() }) }
}

fn write(path: &Path, text: &str) -> Result<(), ExampleError> {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    Ok(fs::write(path, text)?)
}

/// The example has no project around it, so `validate` may miss its files and programs.
fn check_service_file(text: &str) -> Result<(), ExampleError> {
    let directory = tempfile::tempdir().unwrap();
    write(&directory.path().join("ackproof.yaml"), text)?;
    let mut command = Command::new(env!("CARGO_BIN_EXE_ackproof"));
    command.args(["validate", "--message-format=json"]).current_dir(directory.path());
    let problems = String::from_utf8(command.output().unwrap().stdout).unwrap();
    let mistake = problems.lines().find(|line| !line.contains(r#""rule":"out-of-bounds""#));
    mistake.map_or(Ok(()), |line| Err(ExampleError::ServiceFile { problem_json: line.to_owned() }))
}

fn check_implementation(text: &str) -> Result<(), Box<dyn Error>> {
    Ok(serde_saphyr::from_str::<Implementation>(text)?.validate()?)
}

/// Adds a suite example to the directory, or checks any other example directly.
fn add_example(directory: &Path, block: &Block) -> Result<(), ExampleError> {
    let unnamed = directory.join(format!("line-{}.yaml", block.line));
    let tag = block.tag.as_str();
    match tag.split_once('=').unwrap_or((tag, "")) {
        ("" | "file", _) if block.text.contains("kind: service") => check_service_file(&block.text),
        ("", "") => write(&unnamed, &block.text),
        ("scenario", "") => write(&unnamed, &complete_scenario(block)),
        ("file", path) => write(&directory.join(path), &block.text),
        ("from", path) => check_quotation(&block.text, path),
        ("implementation", "") => Ok(check_implementation(&block.text)?),
        _ => Err(ExampleError::UnknownTag(tag.to_owned())),
    }
}

/// Returns the directory with the page's examples if all of them are valid.
fn validate(page: &Page) -> Result<TempDir, ExampleError> {
    let directory = tempfile::tempdir().unwrap();
    run_ackproof(directory.path(), &["init", "."])?;
    fs::copy("suites/upgrade/paths.yaml", directory.path().join("paths.yaml")).unwrap();
    for block in page.blocks.iter().filter(|block| is_yaml(block)) {
        add_example(directory.path(), block)
            .map_err(|error| ExampleError::InBlock(block.line, Box::new(error)))?;
    }
    run_ackproof(directory.path(), &["validate", "--deny-warnings", "."])?;
    Ok(directory)
}

fn invalid_examples(page: &Page) -> Vec<String> {
    if !page.blocks.iter().any(is_yaml) {
        return Vec::new();
    }
    validate(page).err().iter().map(ToString::to_string).collect()
}

#[test]
fn yaml_examples_are_valid() {
    check_pages(invalid_examples);
}

#[test]
fn a_mistake_in_each_kind_of_example_is_reported() {
    for (path, right, wrong, expected) in [
        ("docs/upgrades/selecting.md", "levels:", "tiers:", "tiers"),
        ("docs/suites/writing-suites.md", "before_ack", "before_lunch", "before_lunch"),
        ("docs/suites/faults.md", "worker: consumer", "worker: stranger", "stranger"),
        ("docs/conformance/publishing-conformance.md", "contact:", "phone:", "phone"),
        ("docs/running/ci.md", "\n  with:", "\nwith:", "these lines are not in"),
        ("docs/suites/checks.md", "yaml scenario", "yaml skip", "unknown tag `skip`"),
    ] {
        let changed = Page::parse(path, &page(path).text.replace(right, wrong));
        let problems = invalid_examples(&changed).join("\n");
        assert!(problems.contains(expected), "{path}: {problems}");
    }
}

#[test]
fn the_matrix_example_expands_as_described() {
    let directory = validate(page("docs/suites/reusing-scenarios.md")).unwrap();
    let ids: Vec<String> = load(&[directory.path()])
        .scenarios()
        .map(|(_, _, scenario)| scenario.id.value.clone())
        .filter(|id| id.starts_with("kill-before-ack-"))
        .collect();
    assert_eq!((ids.len(), ids[0].as_str()), (4, "kill-before-ack-partitions-1-type-shared"));
}
