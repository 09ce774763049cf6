//! Reads the text files of the project, without build output.

use std::fs;
use std::path::{Path, PathBuf};

use super::syntax::Syntax;

const GENERATED_DIRS: [&str; 9] = [
    "target",
    ".git",
    "node_modules",
    "ackproof-out",
    ".venv",
    "__pycache__",
    "build",
    "dist",
    ".gradle",
];

/// One text file of the project.
pub struct SourceFile {
    /// Relative to the project root.
    pub path: String,
    pub text: String,
    /// Empty unless `is_rust`.
    pub syntax: Syntax,
}

impl SourceFile {
    pub fn new(path: &str, text: &str) -> Self {
        let mut source =
            Self { path: path.to_owned(), text: text.to_owned(), syntax: Syntax::default() };
        if source.is_rust() {
            source.syntax = Syntax::parse(path, text);
        }
        source
    }

    /// Whether this is Rust code of the runner or its tests.
    pub fn is_rust(&self) -> bool {
        let is_in_package = self.path.starts_with("src/") || self.path.starts_with("tests/");
        is_in_package && self.path.ends_with(".rs")
    }

    /// The module of a Rust file below `src`: `checks::bound` for `src/checks/bound.rs`.
    pub fn module(&self) -> Option<String> {
        let file = self.path.strip_prefix("src/")?.strip_suffix(".rs")?;
        Some(file.trim_end_matches("/mod").replace('/', "::"))
    }

    /// `path:line`, for messages. Lines count from 1.
    pub fn location(&self, line: usize) -> String {
        format!("{}:{line}", self.path)
    }

    /// The line of each non-test path that has `name` as a segment.
    pub fn lines_mentioning(&self, name: &str) -> Vec<usize> {
        let paths = self.syntax.paths.iter();
        let matching = paths.filter(|(_, path)| path.split("::").any(|segment| segment == name));
        matching.map(|(line, _)| *line).collect()
    }
}

/// Every text file of the project, in the order of their paths.
pub fn project_files() -> Vec<SourceFile> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut paths = Vec::new();
    collect_files(root, &mut paths);
    paths.sort();
    let read = |path: PathBuf| {
        let relative = path.strip_prefix(root).ok()?.to_str()?.to_owned();
        Some(SourceFile::new(&relative, &fs::read_to_string(&path).ok()?))
    };
    paths.into_iter().filter_map(read).collect()
}

fn collect_files(dir: &Path, paths: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(dir).unwrap().map(Result::unwrap) {
        let name = entry.file_name().to_string_lossy().into_owned();
        let kind = entry.file_type().unwrap();
        if kind.is_dir() && !GENERATED_DIRS.contains(&name.as_str()) {
            collect_files(&entry.path(), paths);
        } else if kind.is_file() && name != ".git" {
            paths.push(entry.path());
        }
    }
}
