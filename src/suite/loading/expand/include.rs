//! Resolves the `include` list of a suite. It reads each fragments file once, checks anchors across
//! the files, and writes the files into the expanded text.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use granit_parser::StructureStyle;
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::outline::{Content, Node};
use super::source_map::{MappedText, Origin};
use super::{RawDocument, Reporter, unexpanded, variables};
use crate::suite::loading::discover::canonical_path;
use crate::suite::loading::documents;
use crate::suite::loading::load::read_text;
use crate::suite::loading::problem::{Problem, suggest};
use crate::suite::loading::source::SourceFile;
use crate::suite::reference::schema::AnyFragment;
use crate::suite::validation::rule::Rule;

const MAX_INCLUDE_DEPTH: usize = 8;

/// A file of reusable YAML fragments that suites include.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[expect(dead_code, reason = "it only checks the form of a file, whose text is then included")]
pub(crate) struct FragmentsFile {
    /// Identifies a fragments file.
    pub kind: FragmentsKind,
    /// Other fragments files to include, relative to this file.
    #[serde(default)]
    #[schemars(with = "Vec<String>")]
    pub(crate) include: Vec<IgnoredAny>,
    /// Fragments by name. Each needs a YAML anchor with the same name.
    #[schemars(with = "BTreeMap<String, AnyFragment>")]
    pub fragments: BTreeMap<String, IgnoredAny>,
}

/// Marker: `kind: fragments`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FragmentsKind {
    /// Reusable YAML fragments that suites include.
    Fragments,
}

#[derive(Debug, Clone)]
pub(in crate::suite) struct FileLocation {
    pub(in crate::suite) path: PathBuf,
    /// The file's name in the suite hash.
    pub(in crate::suite) relative: String,
    /// The canonical path of the directory that the file's includes may not leave.
    pub(in crate::suite) root: PathBuf,
}

/// The fragments files that have been read, by canonical path.
#[derive(Debug, Default)]
pub(in crate::suite) struct IncludeCache {
    /// `None` for a file that was rejected.
    files: BTreeMap<PathBuf, Option<Arc<IncludedFile>>>,
    requested: BTreeSet<PathBuf>,
    /// The path and display name of each file that is being read, to detect cycles.
    stack: Vec<(PathBuf, String)>,
}

#[derive(Debug)]
pub(super) struct IncludedFile {
    document: RawDocument,
    location: FileLocation,
    /// The files that it includes, directly or indirectly.
    dependencies: Vec<Arc<IncludedFile>>,
}

impl IncludeCache {
    /// Each file's name in the suite hash, and its text.
    pub(in crate::suite) fn texts(&self) -> impl Iterator<Item = (&str, &str)> {
        let files = self.files.values().flatten();
        files.map(|file| (file.location.relative.as_str(), file.document.file.text.as_str()))
    }

    /// Returns a problem if no suite includes this fragments file.
    pub(in crate::suite) fn check_used(
        &self,
        document: &RawDocument,
        path: &Path,
    ) -> Option<Problem> {
        if self.requested.contains(&canonical_path(path)) {
            return None;
        }
        let kind = document.outline.root.get("kind")?;
        let message = "no suite includes these fragments";
        let help = "include the file in a suite that uses it, or delete it";
        Some(document.file.problem(Rule::UnusedInclude, &kind.range, message, Some(help)))
    }

    /// `item` is the range of the path in the including file.
    fn get_or_read(
        &mut self,
        location: FileLocation,
        display: String,
        item: &Range<usize>,
        reporter: &mut Reporter<'_>,
    ) -> Option<Arc<IncludedFile>> {
        let path = canonical_path(&location.path);
        self.requested.insert(path.clone());
        if let Some(first) = self.stack.iter().position(|(open_path, _)| *open_path == path) {
            let cycle: Vec<_> = self.stack[first..].iter().map(|(_, name)| name.as_str()).collect();
            let message = format!("include cycle: {} -> {display}", cycle.join(" -> "));
            reporter.reject(Rule::IncludeCircle, item, &message, None);
            return None;
        }
        if let Some(cached) = self.files.get(&path) {
            if cached.is_none() {
                reporter.rejections += 1;
            }
            return cached.clone();
        }
        if self.stack.len() >= MAX_INCLUDE_DEPTH {
            let message = "includes are nested too deeply";
            let help = format!("nest at most {MAX_INCLUDE_DEPTH} files");
            reporter.reject(Rule::IncludeDepth, item, message, Some(&help));
            return None;
        }
        self.stack.push((path.clone(), display.clone()));
        let file = self.read(location, &display, item, reporter).map(Arc::new);
        self.stack.pop();
        if file.is_none() {
            reporter.rejections += 1;
        }
        self.files.insert(path, file.clone());
        file
    }

    fn read(
        &mut self,
        location: FileLocation,
        display: &str,
        item: &Range<usize>,
        reporter: &mut Reporter<'_>,
    ) -> Option<IncludedFile> {
        let text = read_text(&location.path, display);
        let text = text.map_err(|problem| reporter.problems.push(problem)).ok()?;
        let text = documents::only_document(text);
        let Some(document) = RawDocument::parse(display, &text) else {
            let mapped = unexpanded(display, &text);
            let source =
                SourceFile::from_mapped(mapped, display.to_owned(), location.relative, text);
            reporter.problems.extend(source.err());
            return None;
        };
        if !document.is_kind("fragments") {
            let message = format!("{display} is not a fragments file");
            let help = "include only files with `kind: fragments`";
            reporter.reject(Rule::NoFragments, item, &message, Some(help));
            return None;
        }
        reporter.problems.extend(document.ambiguity_problems());
        let is_valid = check_fragments(&document, reporter.problems);
        let dependencies = load_includes(&document, &location, self, reporter.problems)?;
        is_valid.then_some(IncludedFile { document, location, dependencies })
    }
}

impl IncludedFile {
    /// The anchors of this file and of its dependencies.
    fn anchor_names(&self) -> impl Iterator<Item = &str> {
        let documents = self.dependencies.iter().map(|file| &file.document).chain([&self.document]);
        let anchors = documents.flat_map(|document| &document.outline.anchors);
        anchors.map(|anchor| anchor.text.as_str())
    }
}

/// Whether a fragments file obeys the rules that the strict parser does not check.
fn check_fragments(document: &RawDocument, problems: &mut Vec<Problem>) -> bool {
    let mut reporter = Reporter::new(&document.file, problems);
    let root = &document.outline.root;
    variables::reject_placeholders(root, &mut reporter);
    let fragments = root.get("fragments").map(Node::entries).unwrap_or_default();
    if fragments.is_empty() {
        let range = root.entry("fragments").map_or(0..0, |(key, _)| key.range.clone());
        let help = "add a fragment: `fragments: {name: &name …}`";
        reporter.reject(Rule::BadFragments, &range, "the file defines no fragments", Some(help));
    }
    for (key, value) in fragments {
        let name = key.scalar().unwrap_or_default();
        if value.anchor.as_deref() != Some(name) {
            let message = format!("fragment `{name}` needs an anchor with the same name");
            let help = format!("write `{name}: &{name}`");
            reporter.reject(Rule::BadFragments, &key.range, &message, Some(&help));
        }
    }
    reporter.rejections == 0
}

/// The files that a document needs, each once and after its dependencies. Returns `None` if a
/// problem prevents the expansion.
pub(super) fn load_includes(
    document: &RawDocument,
    location: &FileLocation,
    cache: &mut IncludeCache,
    problems: &mut Vec<Problem>,
) -> Option<Vec<Arc<IncludedFile>>> {
    let mut reporter = Reporter::new(&document.file, problems);
    let mut included: Vec<Arc<IncludedFile>> = Vec::new();
    let mut direct = Vec::new();
    for (item, path) in listed_paths(document, &mut reporter) {
        let Some((target, display)) = resolve(location, path, item, &mut reporter) else {
            continue;
        };
        let Some(file) = cache.get_or_read(target, display, item, &mut reporter) else { continue };
        for needed in file.dependencies.iter().chain([&file]) {
            if !included.iter().any(|earlier| Arc::ptr_eq(earlier, needed)) {
                included.push(Arc::clone(needed));
            }
        }
        direct.push((item, file));
    }
    // If a file is missing, every alias into it would be one more problem.
    if reporter.rejections == 0 {
        check_anchors(document, &included, &mut reporter);
    }
    // A rejected alias may be a misspelt use of a file that looks unused.
    if reporter.rejections == 0 {
        for (item, file) in direct {
            if !uses_anchor_of(document, &file) {
                let help = "use one of its fragments as `*name`, or remove the include";
                reporter.report(Rule::UnusedInclude, item, "unused include", Some(help));
            }
        }
    }
    (reporter.rejections == 0).then_some(included)
}

/// The range and the text of each path under `include`.
fn listed_paths<'d>(
    document: &'d RawDocument,
    reporter: &mut Reporter<'_>,
) -> Vec<(&'d Range<usize>, &'d str)> {
    let root = &document.outline.root;
    let Some((key, list)) = root.entry("include") else { return Vec::new() };
    let is_block = matches!(root.content, Content::Map(StructureStyle::Block, _));
    let body_index = root.entry_index("scenarios").or(root.entry_index("fragments"));
    let precedes_body = body_index > root.entry_index("include");
    if !is_block || !precedes_body {
        let message = "`include` must be at the top of the file";
        let help = "put it on its own line, before `scenarios` or `fragments`";
        reporter.reject(Rule::BadInclude, &key.range, message, Some(help));
    }
    let items = list.items().unwrap_or_default();
    if items.is_empty() {
        let help = "use a list, such as `include: [../fragments/workers.yaml]`";
        reporter.reject(Rule::BadInclude, &key.range, "expected a list of files", Some(help));
    }
    let mut paths = Vec::new();
    for item in items {
        match item.scalar() {
            Some(path) => paths.push((&item.range, path)),
            None => reporter.reject(Rule::BadInclude, &item.range, "expected a file path", None),
        }
    }
    paths
}

/// The location and display name of an included file, which must be inside the suite directory.
fn resolve(
    includer: &FileLocation,
    path: &str,
    item: &Range<usize>,
    reporter: &mut Reporter<'_>,
) -> Option<(FileLocation, String)> {
    let path_help = "use a path relative to the including file";
    if path.is_empty() || Path::new(path).is_absolute() {
        reporter.reject(Rule::BadInclude, item, "expected a relative path", Some(path_help));
        return None;
    }
    let target = includer.path.parent().unwrap_or(Path::new("")).join(path);
    let display = join_to_parent(&reporter.file.display, path);
    let Ok(canonical) = std::fs::canonicalize(&target) else {
        let message = format!("included file not found: {display}");
        reporter.reject(Rule::MissingInclude, item, &message, Some(path_help));
        return None;
    };
    if !canonical.is_file() {
        let message = format!("{display} is not a file");
        let help = "list each file in the directory separately";
        reporter.reject(Rule::MissingInclude, item, &message, Some(help));
        return None;
    }
    if !canonical.starts_with(&includer.root) {
        let message = "the included file is outside the suite directory";
        let help = "keep includes under the directory that has `pins.yaml`, or the one you passed";
        reporter.reject(Rule::IncludeOutside, item, message, Some(help));
        return None;
    }
    let relative = join_to_parent(&includer.relative, path);
    Some((FileLocation { path: target, relative, root: includer.root.clone() }, display))
}

/// Joins `path` to the directory of `file`, and removes `.` and `..` where possible.
fn join_to_parent(file: &str, path: &str) -> String {
    let mut joined = PathBuf::new();
    let folder = Path::new(file).parent().unwrap_or(Path::new(""));
    for component in folder.join(path).components() {
        let ends_in_name = matches!(joined.components().next_back(), Some(Component::Normal(_)));
        match component {
            Component::CurDir => {}
            Component::ParentDir if ends_in_name => {
                joined.pop();
            }
            _ => joined.push(component),
        }
    }
    joined.display().to_string()
}

/// Rejects anchors that two files define, and aliases whose anchor no file defines.
fn check_anchors(
    document: &RawDocument,
    included: &[Arc<IncludedFile>],
    reporter: &mut Reporter<'_>,
) {
    let mut owners: BTreeMap<&str, &RawDocument> = BTreeMap::new();
    for owner in included.iter().map(|file| &file.document) {
        for anchor in &owner.outline.anchors {
            let Some(earlier) = owners.insert(&anchor.text, owner) else { continue };
            if !std::ptr::eq(earlier, owner) {
                let message = format!("anchor `{}` is defined in two included files", anchor.text);
                let help = format!("rename it here or in {}", earlier.file.display);
                let problem =
                    owner.file.problem(Rule::SameAnchor, &anchor.range, &message, Some(&help));
                reporter.problems.push(problem);
                reporter.rejections += 1;
            }
        }
    }
    let outline = &document.outline;
    for anchor in &outline.anchors {
        if let Some(owner) = owners.get(anchor.text.as_str()) {
            let message = format!("anchor `{}` shadows an included anchor", anchor.text);
            let help = format!("rename it here or in {}", owner.file.display);
            reporter.reject(Rule::SameAnchor, &anchor.range, &message, Some(&help));
        }
    }
    for alias in outline.aliases.iter().filter(|alias| alias.anchor.is_none()) {
        let name = alias.name.text.as_str();
        if !owners.contains_key(name) {
            let message = format!("unknown anchor `{name}`");
            let local_anchors = outline.anchors.iter().map(|anchor| anchor.text.as_str());
            let help = suggest(name, owners.keys().copied().chain(local_anchors));
            let help = help.as_deref().unwrap_or("define the anchor `&name` before its aliases");
            reporter.reject(Rule::UnknownAnchor, &alias.name.range, &message, Some(help));
        }
    }
}

fn uses_anchor_of(document: &RawDocument, file: &IncludedFile) -> bool {
    let anchors: BTreeSet<&str> = file.anchor_names().collect();
    let mut external = document.outline.aliases.iter().filter(|alias| alias.anchor.is_none());
    external.any(|alias| anchors.contains(alias.name.text.as_str()))
}

/// The range from after `include:` to the line of the next key, which keeps its indentation.
pub(super) fn path_list_range(document: &RawDocument) -> Option<Range<usize>> {
    let root = &document.outline.root;
    let text = &document.file.text;
    let index = root.entry_index("include")?;
    let (key, list) = root.entries().get(index)?;
    let colon = key.range.end + text.get(key.range.end..list.range.start)?.find(':')?;
    let (next_key, _) = root.entries().get(index + 1)?;
    let next_line = text.get(..next_key.range.start)?.rfind('\n')? + 1;
    Some(colon + 1..next_line)
}

/// Writes the included files as a list under the `include` key of `suite`.
pub(super) fn write_files(
    files: &[Arc<IncludedFile>],
    mapped: &mut MappedText,
    suite: &RawDocument,
) {
    let Some((key, _)) = suite.outline.root.entry("include") else { return };
    let before_key = &suite.file.text[..key.range.start];
    let line_start = before_key.rfind('\n').map_or(0, |newline| newline + 1);
    let indent = " ".repeat(key.range.start - line_start);
    let push_generated = |mapped: &mut MappedText, text: &str| {
        mapped.push(&suite.file, key.range.clone(), text, Origin::Generated);
    };
    push_generated(mapped, "\n");
    for file in files {
        push_generated(mapped, &format!("{indent}-\n"));
        let path_list = path_list_range(&file.document);
        let mut offset = 0;
        for line in file.document.file.text.split_inclusive('\n') {
            if !line.trim().is_empty() {
                push_generated(mapped, &format!("{indent}  "));
            }
            file.write_line(mapped, offset..offset + line.len(), path_list.as_ref());
            if !line.ends_with('\n') {
                push_generated(mapped, "\n");
            }
            offset += line.len();
        }
    }
}

impl IncludedFile {
    /// Copies one line. The file's `include` list becomes `[]`, as those files are already written.
    fn write_line(
        &self,
        mapped: &mut MappedText,
        line: Range<usize>,
        path_list: Option<&Range<usize>>,
    ) {
        let file = &self.document.file;
        let overlapping = path_list.filter(|list| list.start < line.end && list.end > line.start);
        let Some(path_list) = overlapping else {
            mapped.push_verbatim(file, line);
            return;
        };
        if path_list.start > line.start {
            mapped.push_verbatim(file, line.start..path_list.start);
            mapped.push(file, path_list.clone(), " []", Origin::Generated);
        }
        mapped.push(file, path_list.clone(), "\n", Origin::Generated);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joined_paths_are_normalised() {
        for (file, path, expected) in [
            ("suites/a/x.yaml", "../f/w.yaml", "suites/f/w.yaml"),
            ("x.yaml", "./w.yaml", "w.yaml"),
            ("x.yaml", "../f/w.yaml", "../f/w.yaml"),
            ("../a/x.yaml", "../../w.yaml", "../../w.yaml"),
            ("/a/b/x.yaml", "../w.yaml", "/a/w.yaml"),
        ] {
            assert_eq!(join_to_parent(file, path), expected, "{file} {path}");
        }
    }
}
