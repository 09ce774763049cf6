//! The rules themselves, one function each.
//! A source file comes in; sentences that say what is wrong, where, and what to do come out.
//! A rule must never look at more than the one file that it is given.

use super::source::Source;
use super::table;

/// What a rule says about one file.
pub type Complaints = Vec<String>;

/// Whether `path` is `prefix` or an item below it.
fn covers(prefix: &str, path: &str) -> bool {
    path.strip_prefix(prefix).is_some_and(|rest| rest.is_empty() || rest.starts_with("::"))
}

/// Pure modules name no network, no process, no clock and no async runtime.
pub fn purity(source: &Source) -> Complaints {
    let pure = source.module().is_some_and(|module| table::PURE.contains(&module));
    if !pure || source.path == table::RECORDER {
        return Vec::new();
    }
    let mut wrong = Vec::new();
    for library in table::IMPURE {
        for line in source.mentions(library) {
            let line = source.at(line);
            wrong.push(format!("{line}: a pure module must not name `{library}`"));
        }
    }
    for (line, path) in &source.syntax.paths {
        if table::IMPURE_PATHS.iter().any(|prefix| covers(prefix, path)) {
            wrong.push(format!("{}: a pure module must not name `{path}`", source.at(*line)));
        }
    }
    wrong
}

/// A library is used in one module only, so that it can be exchanged there.
pub fn one_library_one_module(source: &Source) -> Complaints {
    if source.module().is_none() {
        return Vec::new();
    }
    let mut wrong = Vec::new();
    for (library, homes) in table::HOMES {
        if homes.iter().any(|home| source.path.starts_with(home)) {
            continue;
        }
        for line in source.mentions(library) {
            let line = source.at(line);
            wrong.push(format!("{line}: `{library}` belongs into {} only", homes.join(" and ")));
        }
    }
    wrong
}

/// Every source file begins with a module comment.
pub fn head(source: &Source) -> Complaints {
    let headless = source.is_rust() && !source.text.starts_with("//! ");
    let complaint = || format!("{}: does not begin with a `//!` head", source.path);
    headless.then(complaint).into_iter().collect()
}

/// Files, columns and functions stay readable.
pub fn limits(source: &Source) -> Complaints {
    if !source.is_rust() {
        return Vec::new();
    }
    let mut wrong = Vec::new();
    let lines = source.text.lines().count();
    if lines > table::FILE_LINES {
        let most = table::FILE_LINES;
        wrong.push(format!("{}: {lines} lines, at most {most}: split it", source.path));
    }
    for (index, line) in source.text.lines().enumerate() {
        let columns = line.chars().count();
        if columns > table::COLUMNS {
            wrong.push(format!("{}: {columns} columns", source.at(index + 1)));
        }
    }
    for function in &source.syntax.functions {
        if function.lines > table::FUNCTION_LINES {
            let place = source.at(function.line);
            let (name, lines) = (&function.name, function.lines);
            wrong.push(format!("{place}: {lines} lines in one function: {name}"));
        }
    }
    wrong
}

/// `flatten` and `untagged` buffer their input, so errors lose their location.
pub fn serde_options(source: &Source) -> Complaints {
    if !source.is_rust() || !source.path.starts_with("src/") {
        return Vec::new();
    }
    let mut wrong = Vec::new();
    for (line, option) in &source.syntax.serde_options {
        if matches!(option.as_str(), "flatten" | "untagged") {
            wrong.push(format!("{}: serde `{option}` loses error locations", source.at(*line)));
        }
    }
    wrong
}

/// A file is named for what it holds.
pub fn file_names(source: &Source) -> Complaints {
    let parts = source.path.split('/').map(|part| part.split('.').next().unwrap_or(part));
    let vague = parts.filter(|part| table::VAGUE.contains(part));
    vague
        .map(|part| format!("{}: `{part}` says nothing; name what it holds", source.path))
        .collect()
}

/// Nothing depends on a registry's address or on the machine that it was written on.
pub fn no_foreign_places(source: &Source) -> Complaints {
    let name = source.path.rsplit('/').next().unwrap_or("");
    if table::LOCK_FILES.contains(&name) {
        return Vec::new();
    }
    let mut wrong = Vec::new();
    for (index, line) in source.text.lines().enumerate() {
        for host in table::REGISTRY_HOSTS.iter().filter(|host| line.contains(**host)) {
            wrong.push(format!("{}: names the registry {host}", source.at(index + 1)));
        }
        for place in table::PLACES.iter().filter(|place| starts_a_path(line, place)) {
            wrong.push(format!("{}: names a path of one machine, {place}", source.at(index + 1)));
        }
    }
    wrong
}

/// `/x/` at the beginning of an absolute path, not inside a longer one.
fn starts_a_path(line: &str, place: &str) -> bool {
    let inside = |c: char| c.is_alphanumeric() || "._-/}$".contains(c);
    line.match_indices(place).any(|(at, _)| !line[..at].chars().next_back().is_some_and(inside))
}
