//! Finding suite files and reading each as what its `kind:` says.
//! Paths of files and folders come in; typed files and every problem met on the way come out.
//! It must never let one bad file hide another: all of them are tried.

use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};

use rayon::prelude::*;
use serde::de::DeserializeOwned;

use super::discover::{self, Found, Search, nearest_pins, real};
use super::documents::{self, MAX_PADDING};
use super::option_values::respell_options;
use crate::names::encoding::decode;
use crate::suite::compose::{self, Draft, Library, Place};
use crate::suite::model::SuiteFile;
use crate::suite::parse;
use crate::suite::problem::{Problem, Words, suggest};
use crate::suite::rule::Rule;
use crate::suite::source::{Route, Source};
use crate::suite::{Fragments, Loaded, Read};

/// A suite is written by people; what is larger was given by mistake.
const MAX_BYTES: u64 = 1024 * 1024;

pub(super) const KINDS: &[&str] =
    &["suite", "fragments", "pins", "profile", "deviations", "worker"];

/// A YAML document of a file.
struct Opened {
    name: String,
    /// What the suite hash covers: the whole file, unless it has several documents.
    text: String,
    document: String,
    draft: Option<Draft>,
}

/// A suite that is put together, and still has to be read as one.
struct Composed {
    suite: compose::Suite,
    name: String,
    relative: String,
    text: String,
}

/// What is shared by the files of one reading.
#[derive(Default)]
struct Reading {
    library: Library,
    suites: Vec<Composed>,
    /// Fragments that stand in a folder of suites.
    fragments: Vec<(Draft, PathBuf)>,
}

/// Reads every `*.yaml` and `*.yml` among the paths and in the folders among them.
pub fn load<P: AsRef<Path>>(paths: &[P]) -> Loaded {
    load_with_notes(paths).0
}

/// Also returns a note for each path that was skipped.
pub(crate) fn load_with_notes<P: AsRef<Path>>(paths: &[P]) -> (Loaded, Vec<String>) {
    let Search { files, problems, mut notes, .. } = discover::search(paths);
    let mut loaded = Loaded { problems, files: files.len(), ..Loaded::default() };
    let mut reading = Reading::default();
    // To read a suite is to parse it three times, and only what it includes is shared.
    let drafts: Vec<_> = files.par_iter().map(opened).collect();
    for (file, documents) in files.iter().zip(drafts) {
        let Ok(mut documents) = documents.map_err(|problem| loaded.problems.push(problem)) else {
            continue;
        };
        notes.extend(skip_foreign(file, &mut documents));
        loaded.files -= usize::from(documents.is_empty());
        for document in documents {
            if let Err(problems) = read(file, document, &mut reading, &mut loaded) {
                tell(problems, &mut loaded);
            }
        }
    }
    if let Some(path) = paths.first().filter(|_| loaded.files == 0 && loaded.problems.is_empty()) {
        let words = Words::new("none of the YAML files in this directory is an ackproof file");
        loaded.problems.push(Problem::of_file(Rule::NoSuiteFile, &display(path.as_ref()), words));
    }
    let Reading { library, suites, fragments } = reading;
    for read in suites.into_par_iter().map(suite).collect::<Vec<_>>() {
        match read {
            Ok(suite) => loaded.suites.push(suite),
            Err(problems) => tell(problems, &mut loaded),
        }
    }
    let idle = fragments.iter().filter_map(|(draft, path)| library.idle(draft, path));
    loaded.problems.extend(idle);
    let fragments = library
        .texts()
        .map(|(relative, text)| Fragments { relative: relative.to_owned(), text: text.to_owned() });
    loaded.fragments = fragments.collect();
    loaded.manifests.iter().for_each(|read| loaded.libraries.learn(&read.file));
    respell_options(&mut loaded);
    (loaded, notes)
}

/// Reads generated files, given as name and text. Each is one document without includes.
#[cfg(feature = "servers")]
pub(crate) fn load_texts(files: &[(&str, &str)]) -> Loaded {
    let mut loaded = Loaded { files: files.len(), ..Loaded::default() };
    let mut reading = Reading::default();
    for &(name, text) in files {
        let found = Found { path: name.into(), relative: name.into(), folder: None };
        let draft = Draft::new(name, text);
        let opened = Opened { name: name.into(), text: text.into(), document: text.into(), draft };
        if let Err(problems) = read(&found, opened, &mut reading, &mut loaded) {
            tell(problems, &mut loaded);
        }
    }
    for read in reading.suites.into_iter().map(suite) {
        match read {
            Ok(suite) => loaded.suites.push(suite),
            Err(problems) => tell(problems, &mut loaded),
        }
    }
    loaded
}

/// What people read otherwise is often of another type as well.
fn tell(mut problems: Vec<Problem>, loaded: &mut Loaded) {
    problems.retain(|problem| !loaded.problems.iter().any(|told| explains(told, problem)));
    loaded.problems.extend(problems);
}

/// Whether a problem follows from one that is told already.
fn explains(told: &Problem, problem: &Problem) -> bool {
    let is_misread = matches!(told.rule, Rule::Tag | Rule::OtherNotation);
    is_misread && (&told.file, told.line) == (&problem.file, problem.line)
}

fn opened(found: &Found) -> Result<Vec<Opened>, Problem> {
    let name = display(&found.path);
    let whole = read_text(&found.path, &name)?;
    let Some(documents) = documents::split(&whole) else {
        let help = format!("split the file: their first line numbers may add up to {MAX_PADDING}");
        let words = Words::new("too many YAML documents").help(help);
        return Err(Problem::of_file(Rule::TooLarge, &name, words));
    };
    let is_single = documents.len() == 1;
    let open = |document: String| Opened {
        name: name.clone(),
        text: if is_single { whole.clone() } else { document.clone() },
        draft: Draft::new(&name, &document),
        document,
    };
    Ok(documents.into_iter().map(open).collect())
}

/// Removes the documents of other tools and returns a note. A stray `---` must not hide a part of a
/// suite, so a file is skipped as a whole or not at all, and never if it was passed by name.
fn skip_foreign(found: &Found, all: &mut Vec<Opened>) -> Option<String> {
    let is_foreign = |opened: &Opened| {
        let kinds = |draft: &Draft| KINDS.iter().any(|kind| draft.is_kind(kind));
        !opened.draft.as_ref().is_some_and(kinds) && documents::is_foreign(&opened.document)
    };
    if found.folder.is_none() || !all.iter().all(is_foreign) {
        return None;
    }
    all.clear();
    Some(format!("skipped {}: not an ackproof file", display(&found.path).escape_debug()))
}

fn read(
    found: &Found,
    opened: Opened,
    reading: &mut Reading,
    loaded: &mut Loaded,
) -> Result<(), Vec<Problem>> {
    let one = |problem| vec![problem];
    let Opened { name, text, document, draft } = opened;
    let parsed = match draft {
        // They are looked at where they are included.
        Some(draft) if draft.is_kind("fragments") => {
            if found.folder.is_some() {
                reading.fragments.push((draft, found.path.clone()));
            }
            return Ok(());
        }
        Some(draft) => {
            loaded.problems.extend(draft.misread());
            if draft.is_kind("suite") {
                composed(&draft, found, text, reading, loaded);
                return Ok(());
            }
            compose::Composed::plain(&name, &document)
        }
        None => compose::unfilled(&name, &document),
    };
    let source = Source::of(parsed, name, found.relative.clone(), text).map_err(one)?.normalized();
    let kind = Route::default().key("kind");
    match source.scalar(&kind) {
        Some("suite") => loaded.suites.push(typed(source)?),
        Some("pins") => loaded.pins.push(typed(source)?),
        Some("profile") => loaded.profiles.push(typed(source)?),
        Some("deviations") => loaded.deviations.push(typed(source)?),
        Some("worker") => loaded.manifests.push(typed(source)?),
        Some(other) => {
            let help = suggest(other, KINDS.iter().copied());
            let message = format!("unknown kind `{other}`");
            return Err(vec![source.problem_with_help(Rule::UnknownKind, &kind, message, help)]);
        }
        None => {
            let help = Some(format!("add `kind:` with one of: {}", KINDS.join(", ")));
            let message = "missing top-level key `kind`";
            return Err(vec![source.problem_with_help(Rule::MissingKind, &kind, message, help)]);
        }
    }
    Ok(())
}

/// A suite with its matrices, variables and includes; problems of these go to the others.
fn composed(
    draft: &Draft,
    found: &Found,
    text: String,
    reading: &mut Reading,
    loaded: &mut Loaded,
) {
    let (path, relative) = (found.path.clone(), found.relative.clone());
    let place = Place { root: root(found), path, relative: relative.clone() };
    let suite = compose::suite(draft, &place, &mut reading.library, &mut loaded.problems);
    let composed =
        suite.map(|suite| Composed { suite, name: display(&found.path), relative, text });
    reading.suites.extend(composed);
}

fn suite(composed: Composed) -> Result<Read<SuiteFile>, Vec<Problem>> {
    let Composed { suite, name, relative, text } = composed;
    let source =
        Source::of(suite.composed, name, relative, text).map_err(|problem| vec![problem])?;
    let mut read: Read<SuiteFile> = typed(source.normalized())?;
    for (scenario, combination) in read.file.scenarios.iter_mut().zip(suite.combinations) {
        let Some(combination) = combination else { continue };
        scenario.value.id.value.push_str(&combination.suffix);
        scenario.value.combination = Some(combination);
    }
    Ok(read)
}

/// The folder that a file's includes may not leave, however it was given: the nearest one with
/// pins, else the one that was given, else its own.
fn root(found: &Found) -> PathBuf {
    let own = found.path.parent().unwrap_or(Path::new(""));
    let own = if own.as_os_str().is_empty() { Path::new(".") } else { own };
    let pins = nearest_pins(own);
    let pinned = pins.as_deref().and_then(Path::parent);
    let given = found.folder.as_deref().unwrap_or(own);
    pinned.map_or_else(|| real(given), Path::to_owned)
}

fn typed<T: DeserializeOwned>(source: Source) -> Result<Read<T>, Vec<Problem>> {
    let file = parse::typed(&source)?;
    Ok(Read { source, file })
}

/// The text of a file as a source; `relative` is its name in the suite hash.
///
/// # Errors
/// When it cannot be read, is too large, not text, no YAML, or read otherwise by people.
pub(crate) fn open(path: &Path, relative: &str) -> Result<Source, Vec<Problem>> {
    let name = display(path);
    let text = documents::single(read_text(path, &name).map_err(|problem| vec![problem])?);
    let misread = Draft::new(&name, &text).map(|draft| draft.misread()).unwrap_or_default();
    if !misread.is_empty() {
        return Err(misread);
    }
    Source::new(name, relative.to_owned(), text)
        .map(Source::normalized)
        .map_err(|problem| vec![problem])
}

/// The text of a file that problems call `name`.
///
/// # Errors
/// When it cannot be read, is too large, or cannot be decoded.
pub(in crate::suite) fn read_text(path: &Path, name: &str) -> Result<String, Problem> {
    let metadata = std::fs::metadata(path).map_err(|error| unreadable(path, &error))?;
    if metadata.len() > MAX_BYTES {
        let message = format!("file is too large: {} bytes", metadata.len());
        return Err(too_large(name, message));
    }
    if !metadata.is_file() {
        // A pipe waits for a writer, and a device may never end.
        let words = Words::new("not a regular file")
            .help("pass a regular YAML file or a directory".to_owned());
        return Err(Problem::of_file(Rule::UnreadableFile, name, words));
    }
    let mut bytes = Vec::new();
    // Lengths can lie: files of the kernel have none, and others grow while they are read.
    std::fs::File::open(path)
        .and_then(|file| file.take(MAX_BYTES + 1).read_to_end(&mut bytes))
        .map_err(|error| unreadable(path, &error))?;
    if bytes.len() as u64 > MAX_BYTES {
        return Err(too_large(name, "file is too large".to_owned()));
    }
    decode(&bytes).map_err(|why| Problem::of_file(Rule::NotUtf8, name, Words::new(why)))
}

pub(super) fn unreadable(path: &Path, error: &std::io::Error) -> Problem {
    let words = match error.kind() {
        ErrorKind::NotFound => {
            let help = "check the path, or create a suite with `ackproof init FOLDER`";
            Words::new("no such file or directory").help(help.to_owned())
        }
        ErrorKind::PermissionDenied => Words::new("permission denied"),
        _ => Words::new(format!("read failed: {error}")),
    };
    Problem::of_file(Rule::UnreadableFile, &display(path), words)
}

fn too_large(name: &str, message: String) -> Problem {
    let help = format!("split the file: the limit is {MAX_BYTES} bytes");
    Problem::of_file(Rule::TooLarge, name, Words::new(message).help(help))
}

pub(super) fn display(path: &Path) -> String {
    path.strip_prefix("./").unwrap_or(path).display().to_string()
}
