//! Finding suite files and reading each as what its `kind:` says.
//! Paths of files and folders come in; typed files and every problem met on the way come out.
//! It must never let one bad file hide another: all of them are tried.

use std::io::{ErrorKind, Read as _};
use std::path::{Path, PathBuf};

use rayon::prelude::*;
use serde::de::DeserializeOwned;

use crate::suite::compose::{self, Draft, Library, Place};
use crate::suite::model::SuiteFile;
use crate::suite::parse;
use crate::suite::problem::{Problem, Words, suggest};
use crate::suite::rule::Rule;
use crate::suite::source::{Route, Source};
use crate::suite::{Fragments, Loaded, Read};

/// A suite is written by people; what is larger was given by mistake.
const MAX_BYTES: u64 = 1024 * 1024;
/// Folders below a folder that was given; deeper ones are not suites.
const MAX_DEPTH: usize = 16;

const KINDS: &[&str] = &["suite", "fragments", "pins", "profile", "deviations", "worker"];

/// The file by which a folder of suites is known from inside.
const PINS: &str = "pins.yaml";

/// A file to read.
struct Found {
    path: PathBuf,
    relative: String,
    /// The folder that was given, if it was found in one.
    folder: Option<PathBuf>,
}

/// A file that was read, and what it is at first sight.
struct Opened {
    name: String,
    text: String,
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
    let mut loaded = Loaded::default();
    let mut found = Vec::new();
    for path in paths {
        let path = path.as_ref();
        let before = (found.len(), loaded.problems.len());
        find(path, String::new(), 0, &mut found, &mut loaded.problems);
        let is_folder = path.is_dir();
        for file in found.iter_mut().skip(before.0) {
            file.folder = is_folder.then(|| path.to_owned());
        }
        if (found.len(), loaded.problems.len()) == before {
            let words = Words::new("no YAML files found in this directory");
            let problem = Problem::of_file(Rule::NoSuiteFile, &display(path), words);
            loaded.problems.push(problem);
        }
    }
    // The same file may be reached twice: by name and through its folder.
    found.sort_by(|a, b| a.path.cmp(&b.path));
    found.dedup_by(|a, b| a.path == b.path);
    loaded.files = found.len();
    let mut reading = Reading::default();
    // To read a suite is to parse it three times, and only what it includes is shared.
    let drafts: Vec<_> = found.par_iter().map(opened).collect();
    for (file, opened) in found.iter().zip(drafts) {
        let read = opened.and_then(|opened| read(file, opened, &mut reading, &mut loaded));
        if let Err(problems) = read {
            tell(problems, &mut loaded);
        }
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

fn find(
    path: &Path,
    relative: String,
    depth: usize,
    found: &mut Vec<Found>,
    problems: &mut Vec<Problem>,
) {
    let is_folder = std::fs::metadata(path).is_ok_and(|metadata| metadata.is_dir());
    if !is_folder {
        let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
        let relative = if depth == 0 { name.unwrap_or_default() } else { relative };
        found.push(Found { path: path.to_owned(), relative, folder: None });
        return;
    }
    let entries = match std::fs::read_dir(path).and_then(Iterator::collect::<Result<Vec<_>, _>>) {
        Ok(entries) => entries,
        Err(error) => return problems.push(unreadable(path, &error)),
    };
    for entry in entries {
        let name = entry.file_name().to_string_lossy().into_owned();
        let below = entry.path();
        let is_folder = entry.file_type().is_ok_and(|kind| kind.is_dir());
        let is_yaml = below.extension().is_some_and(|e| e == "yaml" || e == "yml");
        // Links to folders are not followed: they may lead in a circle.
        if name.starts_with('.') || !(is_folder && depth < MAX_DEPTH || is_yaml && !below.is_dir())
        {
            continue;
        }
        let relative = if relative.is_empty() { name } else { format!("{relative}/{name}") };
        find(&below, relative, depth + 1, found, problems);
    }
}

fn opened(found: &Found) -> Result<Opened, Vec<Problem>> {
    let name = display(&found.path);
    let text = read_text(&found.path, &name).map_err(|problem| vec![problem])?;
    let draft = Draft::new(&name, &text);
    Ok(Opened { name, text, draft })
}

fn read(
    found: &Found,
    opened: Opened,
    reading: &mut Reading,
    loaded: &mut Loaded,
) -> Result<(), Vec<Problem>> {
    let one = |problem| vec![problem];
    let Opened { name, text, draft } = opened;
    let source = match draft {
        // They are looked at where they are included.
        Some(draft) if draft.kind() == Some("fragments") => {
            if found.folder.is_some() {
                reading.fragments.push((draft, found.path.clone()));
            }
            return Ok(());
        }
        Some(draft) => {
            loaded.problems.extend(draft.misread());
            if draft.kind() == Some("suite") {
                composed(&draft, found, text, reading, loaded);
                return Ok(());
            }
            Source::new(name, found.relative.clone(), text).map_err(one)?
        }
        None => {
            let composed = compose::unfilled(&name, &text);
            Source::of(composed, name, found.relative.clone(), text).map_err(one)?
        }
    };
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
    let mut read: Read<SuiteFile> = typed(source)?;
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
    let real = |path: &Path| std::fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let above = real(own);
    let pinned = above.ancestors().find(|folder| folder.join(PINS).is_file());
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
/// When it cannot be read, is too large, no UTF-8, no YAML, or read otherwise by people.
pub(crate) fn open(path: &Path, relative: &str) -> Result<Source, Vec<Problem>> {
    let name = display(path);
    let text = read_text(path, &name).map_err(|problem| vec![problem])?;
    let misread = Draft::new(&name, &text).map(|draft| draft.misread()).unwrap_or_default();
    if !misread.is_empty() {
        return Err(misread);
    }
    Source::new(name, relative.to_owned(), text).map_err(|problem| vec![problem])
}

/// The text of a file that problems call `name`.
///
/// # Errors
/// When it cannot be read, is too large, or no UTF-8.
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
    let text = String::from_utf8(bytes).map_err(|error| {
        let at = error.utf8_error().valid_up_to();
        Problem::of_file(Rule::NotUtf8, name, Words::new(format!("invalid UTF-8 at byte {at}")))
    })?;
    Ok(text.strip_prefix('\u{FEFF}').map_or(text.clone(), str::to_owned))
}

fn unreadable(path: &Path, error: &std::io::Error) -> Problem {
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

fn display(path: &Path) -> String {
    path.strip_prefix("./").unwrap_or(path).display().to_string()
}
