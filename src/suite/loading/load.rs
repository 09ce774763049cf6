//! Reads the YAML files under the given paths, and parses each document according to its `kind`.
//! A problem in one file does not stop the others from being read.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use rayon::prelude::*;
use serde::de::DeserializeOwned;

use super::discover::{self, FoundPath, Search, canonical_path, nearest_pins};
use super::documents::{self, MAX_PADDING};
use super::option_values::respell_options;
use super::service_file;
use crate::names::user_file::{self, FileKind, ReadProblem};
use crate::suite::definition::followed_pins;
use crate::suite::definition::model::SuiteFile;
use crate::suite::definition::pins::PinsFile;
use crate::suite::loading::expand::{
    self, ExpandedSuite, FileLocation, IncludeCache, MappedText, RawDocument,
};
use crate::suite::loading::parse;
use crate::suite::loading::problem::{Problem, ProblemDetails, suggest};
use crate::suite::loading::source::{SourceFile, YamlPath};
use crate::suite::validation::rule::Rule;
use crate::suite::{FragmentsText, LoadedFiles, ParsedFile};

pub(super) const KINDS: &[&str] =
    &["suite", "fragments", "pins", "profile", "deviations", "worker"];

/// One YAML document of a file.
struct Document {
    display: String,
    text: String,
    /// The text that the suite hash covers: the whole file, unless it has several documents.
    hashed_text: String,
    /// `None` if the text is invalid or too large.
    raw: Option<RawDocument>,
}

/// A suite that is expanded but not yet deserialised.
struct PendingSuite {
    expanded: ExpandedSuite,
    display: String,
    relative: String,
    hashed_text: String,
}

#[derive(Default)]
struct Loader {
    loaded: LoadedFiles,
    includes: IncludeCache,
    pending_suites: Vec<PendingSuite>,
    /// The fragments files that were found in a directory. A suite should include each of them.
    fragments_files: Vec<(RawDocument, PathBuf)>,
}

/// Reads the given files, and every `*.yaml` and `*.yml` file under the given directories.
pub(crate) fn load<P: AsRef<Path>>(paths: &[P]) -> LoadedFiles {
    load_with_notes(paths).0
}

/// Loads suites, and returns a note for each path that was skipped.
pub(crate) fn load_with_notes<P: AsRef<Path>>(paths: &[P]) -> (LoadedFiles, Vec<String>) {
    let (mut loaded, notes) = load_found(discover::search(paths));
    if let Some(path) = paths.first().filter(|_| loaded.files == 0 && loaded.problems.is_empty()) {
        let details =
            ProblemDetails::new("none of the YAML files in this directory is an ackproof file");
        let name = display_path(path.as_ref());
        loaded.problems.push(Problem::in_file(Rule::NoSuiteFile, &name, details));
    }
    (loaded, notes)
}

pub(super) fn load_found(search: Search) -> (LoadedFiles, Vec<String>) {
    let Search { files, problems, mut notes, .. } = search;
    let loaded = LoadedFiles { problems, files: files.len(), ..LoadedFiles::default() };
    let mut loader = Loader { loaded, ..Loader::default() };
    // A suite is parsed three times. Only its expansion shares state, so the rest runs in parallel.
    let contents: Vec<_> = files.par_iter().map(read_documents).collect();
    for (file, content) in files.iter().zip(contents) {
        let documents = match content {
            Ok(documents) => documents,
            Err(problem) => {
                loader.loaded.problems.push(problem);
                continue;
            }
        };
        let is_service = |document: &Document| service_file::is_service(&document.text);
        if file.folder.is_some() && documents.iter().all(is_service) {
            // It is for `try` and `chaos`, and may lie beside suites.
            loader.loaded.files -= 1;
        } else if let Some(reason) = reason_to_skip(file, &documents) {
            notes.push(format!("skipped {}: {reason}", display_path(&file.path).escape_debug()));
            loader.loaded.files -= 1;
        } else {
            documents.into_iter().for_each(|document| loader.add(file, document));
        }
    }

    let Loader { mut loaded, includes, pending_suites, fragments_files } = loader;
    add_suites(pending_suites.into_par_iter().map(deserialize_suite).collect(), &mut loaded);
    for (document, path) in &fragments_files {
        loaded.problems.extend(includes.check_used(document, path));
    }
    for (relative, text) in includes.texts() {
        loaded
            .fragments
            .push(FragmentsText { relative: relative.to_owned(), text: text.to_owned() });
    }
    loaded.manifests.iter().for_each(|manifest| loaded.libraries.add_manifest(&manifest.file));
    respell_options(&mut loaded);
    (loaded, notes)
}

/// Reads generated files, given as name and text. They have no includes.
pub(crate) fn load_texts(files: &[(&str, &str)]) -> LoadedFiles {
    let loaded = LoadedFiles { files: files.len(), ..LoadedFiles::default() };
    let mut loader = Loader { loaded, ..Loader::default() };
    for &(name, text) in files {
        let file = FoundPath { path: name.into(), relative: name.into(), folder: None };
        match split_documents(name, text) {
            Ok(documents) => documents.into_iter().for_each(|one| loader.add(&file, one)),
            Err(problem) => loader.loaded.problems.push(problem),
        }
    }
    let Loader { mut loaded, pending_suites, .. } = loader;
    add_suites(pending_suites.into_iter().map(deserialize_suite).collect(), &mut loaded);
    loaded
}

impl Document {
    fn new(display: &str, text: &str, hashed_text: &str) -> Self {
        let raw = RawDocument::parse(display, text);
        Self { display: display.into(), text: text.into(), hashed_text: hashed_text.into(), raw }
    }
}

fn read_documents(file: &FoundPath) -> Result<Vec<Document>, Problem> {
    let name = display_path(&file.path);
    split_documents(&name, &read_text(&file.path, &name)?)
}

fn split_documents(name: &str, file_text: &str) -> Result<Vec<Document>, Problem> {
    let Some(texts) = documents::split(file_text) else {
        let help = format!("split the file: their first line numbers may add up to {MAX_PADDING}");
        let details = ProblemDetails::new("too many YAML documents").help(help);
        return Err(Problem::in_file(Rule::TooLarge, name, details));
    };
    Ok(match texts.as_slice() {
        [text] => vec![Document::new(name, text, file_text)],
        _ => texts.iter().map(|text| Document::new(name, text, text)).collect(),
    })
}

/// Skips an empty file and a file of another tool. A stray `---` must not hide a part of a suite,
/// so a file is skipped as a whole or not at all, and never if it was passed by name.
fn reason_to_skip(file: &FoundPath, file_documents: &[Document]) -> Option<&'static str> {
    file.folder.as_ref()?;
    if file_documents.iter().all(|document| documents::is_empty(&document.text)) {
        return Some("it is empty or has only comments");
    }
    let has_known_kind = |raw: &RawDocument| KINDS.iter().any(|kind| raw.is_kind(kind));
    let is_foreign_document = |document: &Document| {
        !document.raw.as_ref().is_some_and(has_known_kind) && documents::is_foreign(&document.text)
    };
    file_documents.iter().all(is_foreign_document).then_some("not an ackproof file")
}

impl Loader {
    fn add(&mut self, file: &FoundPath, document: Document) {
        if let Err(problems) = self.try_add(file, document) {
            add_problems(problems, &mut self.loaded);
        }
    }

    fn try_add(&mut self, file: &FoundPath, document: Document) -> Result<(), Vec<Problem>> {
        let Document { display, text, hashed_text, raw } = document;
        let relative = file.relative.clone();
        let mapped = match raw {
            // Fragments are checked when a suite includes them.
            Some(raw) if raw.is_kind("fragments") => {
                if file.folder.is_some() {
                    self.fragments_files.push((raw, file.path.clone()));
                }
                return Ok(());
            }
            Some(raw) => {
                self.loaded.problems.extend(raw.ambiguity_problems());
                if raw.is_kind("suite") {
                    if let Some(expanded) = self.expand(file, &raw) {
                        let suite = PendingSuite { expanded, display, relative, hashed_text };
                        self.pending_suites.push(suite);
                    }
                    return Ok(());
                }
                MappedText::unchanged(&display, &text)
            }
            None => expand::unexpanded(&display, &text),
        };
        let source = SourceFile::from_mapped(mapped, display, relative, hashed_text);
        add_by_kind(source.map_err(|problem| vec![problem])?.normalized(), &mut self.loaded)
    }

    fn expand(&mut self, file: &FoundPath, raw: &RawDocument) -> Option<ExpandedSuite> {
        let root = include_root(file);
        let location =
            FileLocation { path: file.path.clone(), relative: file.relative.clone(), root };
        expand::expand_suite(raw, &location, &mut self.includes, &mut self.loaded.problems)
    }
}

fn add_by_kind(source: SourceFile, loaded: &mut LoadedFiles) -> Result<(), Vec<Problem>> {
    let path = YamlPath::default().key("kind");
    let kinds = [KINDS, &[service_file::KIND]].concat();
    match source.scalar(&path) {
        Some("suite") => loaded.suites.push(deserialize(source)?),
        Some("pins") => loaded.pins.push(deserialize_pins(source)?),
        Some("profile") => loaded.profiles.push(deserialize(source)?),
        Some("deviations") => loaded.deviations.push(deserialize(source)?),
        Some("worker") => loaded.manifests.push(deserialize(source)?),
        Some(service_file::KIND) => {
            let message = "expected a suite, found a service file";
            let help = Some(format!("run it with `ackproof try --file {}`", source.display));
            return Err(vec![source.problem_with_help(Rule::UnknownKind, &path, message, help)]);
        }
        Some(kind) => {
            let message = format!("unknown kind `{kind}`");
            let help = suggest(kind, kinds);
            return Err(vec![source.problem_with_help(Rule::UnknownKind, &path, message, help)]);
        }
        None => {
            let message = "missing top-level key `kind`";
            let help = Some(format!("add `kind:` with one of: {}", kinds.join(", ")));
            return Err(vec![source.problem_with_help(Rule::MissingKind, &path, message, help)]);
        }
    }
    Ok(())
}

fn add_suites(results: Vec<Result<ParsedFile<SuiteFile>, Vec<Problem>>>, loaded: &mut LoadedFiles) {
    for result in results {
        match result {
            Ok(suite) => loaded.suites.push(suite),
            Err(problems) => add_problems(problems, loaded),
        }
    }
}

/// Omits problems on a line that has a tag or an ambiguous number, which often cause a type error.
fn add_problems(mut problems: Vec<Problem>, loaded: &mut LoadedFiles) {
    let explains = |earlier: &Problem, problem: &Problem| {
        let is_ambiguity = matches!(earlier.rule, Rule::Tag | Rule::OtherNotation);
        is_ambiguity && earlier.file == problem.file && earlier.line == problem.line
    };
    problems.retain(|problem| !loaded.problems.iter().any(|earlier| explains(earlier, problem)));
    loaded.problems.extend(problems);
}

fn deserialize_suite(pending: PendingSuite) -> Result<ParsedFile<SuiteFile>, Vec<Problem>> {
    let PendingSuite { expanded, display, relative, hashed_text } = pending;
    let source = SourceFile::from_mapped(expanded.mapped, display, relative, hashed_text)
        .map_err(|problem| vec![problem])?;
    let mut suite: ParsedFile<SuiteFile> = deserialize(source.normalized())?;
    for (scenario, combination) in suite.file.scenarios.iter_mut().zip(expanded.combinations) {
        let Some(combination) = combination else { continue };
        scenario.value.id.value.push_str(&combination.id_suffix);
        scenario.value.combination = Some(combination);
    }
    Ok(suite)
}

fn deserialize_pins(source: SourceFile) -> Result<ParsedFile<PinsFile>, Vec<Problem>> {
    let Some((versions, references)) = source.split_off_mappings(&followed_pins::SECTIONS) else {
        return deserialize(source);
    };
    let mut file: PinsFile = parse::deserialize_source(&versions)?;
    file.followed = parse::deserialize_source(&references)?;
    Ok(ParsedFile { source, file })
}

fn deserialize<T: DeserializeOwned>(source: SourceFile) -> Result<ParsedFile<T>, Vec<Problem>> {
    let file = parse::deserialize_source(&source)?;
    Ok(ParsedFile { source, file })
}

/// The directory that a file's includes may not leave: the nearest one with a pins file, else the
/// one that was passed, else the file's own.
fn include_root(file: &FoundPath) -> PathBuf {
    let parent = file.path.parent().filter(|parent| !parent.as_os_str().is_empty());
    let parent = parent.unwrap_or(Path::new("."));
    match nearest_pins(parent).as_deref().and_then(Path::parent) {
        Some(pins_folder) => pins_folder.to_owned(),
        None => canonical_path(file.folder.as_deref().unwrap_or(parent)),
    }
}

/// Reads and normalises one file without expanding it. `relative` is its name in the suite hash.
pub(crate) fn load_source(path: &Path, relative: &str) -> Result<SourceFile, Vec<Problem>> {
    let name = display_path(path);
    let text = documents::only_document(read_text(path, &name).map_err(|problem| vec![problem])?);
    let raw = RawDocument::parse(&name, &text);
    let problems = raw.map(|raw| raw.ambiguity_problems()).unwrap_or_default();
    if !problems.is_empty() {
        return Err(problems);
    }
    let source =
        SourceFile::new(name, relative.to_owned(), text).map_err(|problem| vec![problem])?;
    Ok(source.normalized())
}

/// Reads and decodes a file. A problem refers to it as `name`.
pub(crate) fn read_text(path: &Path, name: &str) -> Result<String, Problem> {
    user_file::read_text(path, FileKind::YAML).map_err(|error| {
        let rule = match &error.problem {
            ReadProblem::Io(cause) => return unreadable(path, cause),
            ReadProblem::TooLarge(_) => Rule::TooLarge,
            ReadProblem::Undecodable(_) => Rule::NotUtf8,
            _ => Rule::UnreadableFile,
        };
        Problem::in_file(rule, name, ProblemDetails::new(error.problem.to_string()))
    })
}

pub(super) fn unreadable(path: &Path, error: &std::io::Error) -> Problem {
    let details = match error.kind() {
        ErrorKind::NotFound => {
            let help = "check the path, or create a suite with `ackproof init FOLDER`";
            ProblemDetails::new("no such file or directory").help(help.to_owned())
        }
        ErrorKind::PermissionDenied => ProblemDetails::new("permission denied"),
        _ => ProblemDetails::new(format!("read failed: {error}")),
    };
    Problem::in_file(Rule::UnreadableFile, &display_path(path), details)
}

pub(super) fn display_path(path: &Path) -> String {
    path.strip_prefix("./").unwrap_or(path).display().to_string()
}
