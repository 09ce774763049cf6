//! The conventions that can be checked on a single file, one function each. `layers.rs` checks
//! imports across files.

use super::config;
use super::layers::{layer_of, rank};
use super::source::SourceFile;

/// One message for each violation, with its location.
pub type Violations = Vec<String>;

/// Whether `path` is `prefix` or an item below it.
pub fn is_within(path: &str, prefix: &str) -> bool {
    path.strip_prefix(prefix).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
}

/// Pure modules use no network, process, clock or async runtime.
pub fn purity(source: &SourceFile) -> Violations {
    let layer = source.module().and_then(|module| layer_of(&module));
    let is_pure = layer.is_some_and(|layer| {
        rank(layer) <= rank(config::LAST_PURE_LAYER) && !config::FILE_READERS.contains(&layer)
    });
    if !is_pure || source.path == config::RECORDER {
        return Vec::new();
    }
    let mut violations = Vec::new();
    for name in config::IMPURE_NAMES {
        for line in source.lines_mentioning(name) {
            let location = source.location(line);
            violations.push(format!("{location}: a pure module must not name `{name}`"));
        }
    }
    for (line, path) in &source.syntax.paths {
        if config::IMPURE_PATHS.iter().any(|prefix| is_within(path, prefix)) {
            let location = source.location(*line);
            violations.push(format!("{location}: a pure module must not name `{path}`"));
        }
    }
    violations
}

/// Each listed library is confined to its modules, so that it can be replaced.
pub fn confined_libraries(source: &SourceFile) -> Violations {
    if source.module().is_none() {
        return Vec::new();
    }
    let mut violations = Vec::new();
    for (library, allowed_paths) in config::CONFINED_LIBRARIES {
        if allowed_paths.iter().any(|prefix| source.path.starts_with(prefix)) {
            continue;
        }
        for line in source.lines_mentioning(library) {
            let location = source.location(line);
            let allowed = allowed_paths.join(" and ");
            violations.push(format!("{location}: `{library}` belongs into {allowed} only"));
        }
    }
    violations
}

/// Only `names::identity` takes the id of a scenario, cell or unit apart. This goes by the usual
/// names of such values, and ignores tests.
pub fn opaque_ids(source: &SourceFile) -> Violations {
    const IDS: [&str; 7] =
        ["unit.id", "cell.id", "unit_id", "cell_id", ".scenario", ".baseline", "cell.subject"];
    const METHODS: [&str; 7] =
        ["starts_with", "ends_with", "strip_", "split", "rsplit", "trim_", "contains('"];
    if source.module().is_none() || source.path.contains("tests") {
        return Vec::new();
    }
    let mut violations = Vec::new();
    let lines = source.text.lines().take_while(|line| *line != "mod tests {");
    for (index, line) in lines.enumerate() {
        let after_ids = IDS.iter().flat_map(|id| line.split(*id).skip(1));
        let mut calls = after_ids.filter_map(|rest| rest.strip_prefix('.'));
        if calls.any(|call| METHODS.iter().any(|method| call.starts_with(*method))) {
            let location = source.location(index + 1);
            violations.push(format!("{location}: parse the id with `names::identity`"));
        }
    }
    violations
}

/// Every Rust file starts with a module comment.
pub fn module_comment(source: &SourceFile) -> Violations {
    if !source.is_rust() || source.text.starts_with("//! ") {
        return Vec::new();
    }
    vec![format!("{}: does not begin with a `//!` head", source.path)]
}

/// Limits the length of Rust files, lines and functions.
pub fn size_limits(source: &SourceFile) -> Violations {
    if !source.is_rust() {
        return Vec::new();
    }
    let mut violations = Vec::new();
    let lines = source.text.lines().count();
    if lines > config::MAX_FILE_LINES {
        let limit = config::MAX_FILE_LINES;
        violations.push(format!("{}: {lines} lines, at most {limit}: split it", source.path));
    }
    for (index, line) in source.text.lines().enumerate() {
        let columns = line.chars().count();
        if columns > config::MAX_COLUMNS {
            violations.push(format!("{}: {columns} columns", source.location(index + 1)));
        }
    }
    for function in &source.syntax.functions {
        let lines = function.line_count;
        if lines > config::MAX_FUNCTION_LINES {
            let location = source.location(function.first_line);
            let name = &function.name;
            violations.push(format!("{location}: {lines} lines in one function: {name}"));
        }
    }
    violations
}

/// `flatten` and `untagged` buffer their input, so errors lose their location.
pub fn serde_options(source: &SourceFile) -> Violations {
    if !source.is_rust() || !source.path.starts_with("src/") {
        return Vec::new();
    }
    let mut violations = Vec::new();
    for (line, option) in &source.syntax.serde_options {
        if matches!(option.as_str(), "flatten" | "untagged") {
            let location = source.location(*line);
            violations.push(format!("{location}: serde `{option}` loses error locations"));
        }
    }
    violations
}

/// No file or directory has a name such as `utils`.
pub fn file_names(source: &SourceFile) -> Violations {
    let stems = source.path.split('/').map(|name| name.split('.').next().unwrap_or(name));
    stems
        .filter(|stem| config::VAGUE_NAMES.contains(stem))
        .map(|stem| format!("{}: `{stem}` says nothing; name what it holds", source.path))
        .collect()
}

/// No file depends on a registry's address, or on the machine where it was written.
pub fn portability(source: &SourceFile) -> Violations {
    let file_name = source.path.rsplit('/').next().unwrap_or("");
    if config::LOCK_FILES.contains(&file_name) {
        return Vec::new();
    }
    let mut violations = Vec::new();
    for (index, line) in source.text.lines().enumerate() {
        for host in config::REGISTRY_HOSTS.iter().filter(|host| line.contains(**host)) {
            violations.push(format!("{}: names the registry {host}", source.location(index + 1)));
        }
        for prefix in config::MACHINE_PATHS.iter().filter(|prefix| has_absolute_path(line, prefix))
        {
            let location = source.location(index + 1);
            violations.push(format!("{location}: names a path of one machine, {prefix}"));
        }
    }
    violations
}

/// Whether `prefix` occurs in the line as the start of a path, and not inside a longer one.
fn has_absolute_path(line: &str, prefix: &str) -> bool {
    let is_path_char = |c: char| c.is_alphanumeric() || "._-/}$".contains(c);
    line.match_indices(prefix).any(|(start, _)| !line[..start].ends_with(is_path_char))
}
