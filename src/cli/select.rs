//! What a verb works on: suites and manifests are loaded, defaults filled in, the plan is built.
//! Paths and a request as typed come in; a plan with its manifests, or every problem, comes out.
//! It must never start anything: `plan`, `images` and `run` all begin here.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use clap::builder::{PathBufValueParser, TypedValueParser};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::{client_pins, defaults, exit, output, unused_pins};
use crate::checks::counted;
use crate::env::checkout::{self, embedded};
use crate::plan::{self, Plan, Request};
use crate::suite::library::Libraries;
use crate::suite::manifest::{self, Manifest};
use crate::suite::problem::{Words, refuse_errors};
use crate::suite::rule::Rule;
use crate::suite::{self, Loaded, Problem};

/// Folder of the workers, seen from the working directory, unless another one is named.
pub const WORKERS: &str = "fixtures/workers";
/// Names another folder once for all commands.
pub const WORKERS_VARIABLE: &str = "ACKPROOF_WORKERS";
/// Scenarios that run when nobody names any.
const DEFAULT_PROFILE: &str = "quick";

/// Parses a path, the name of a built-in worker, or a built-in path like `fixtures/workers/rust`.
pub fn in_checkout() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new()
        .map(|path: PathBuf| worker_named(&path).unwrap_or_else(|| checkout::find(path)))
}

/// A local directory takes precedence only if it has workers: many projects have a `java/`.
fn worker_named(path: &Path) -> Option<PathBuf> {
    match path.to_str()? {
        _ if !manifest_paths(path).is_empty() => None,
        "all" => Some(usual_workers()),
        name => worker_names().contains(&name).then(|| built_in_worker(name)),
    }
}

/// The `--workers` value for a directory. A built-in name also works on other machines.
pub(super) fn worker_argument(dir: &Path) -> String {
    let mut names = worker_names().into_iter().chain(["all"]);
    let name = names.find(|name| worker_named(Path::new(name)).as_deref() == Some(dir));
    name.map_or_else(|| dir.display().to_string(), str::to_owned)
}

pub(super) fn built_in_worker(name: &str) -> PathBuf {
    checkout::find(Path::new(WORKERS).join(name))
}

/// The names of the built-in workers, sorted.
pub(super) fn worker_names() -> Vec<&'static str> {
    let paths = embedded::FILES.iter().filter_map(|file| file.path.strip_prefix(WORKERS));
    paths.filter_map(|path| path.strip_prefix('/')?.strip_suffix("/worker.yaml")).collect()
}

/// Folder of the workers where nobody names one: here, or else the built-in ones.
pub fn usual_workers() -> PathBuf {
    checkout::find(PathBuf::from(WORKERS))
}

/// A plan and the manifests of its workers.
#[derive(Debug)]
pub struct Selected {
    pub plan: Plan,
    /// Each with the folder that it describes.
    pub manifests: Vec<(Manifest, PathBuf)>,
}

/// Reads suites and looks at the days in them, and at the workers around them: the language itself
/// knows neither a today nor a client library.
pub fn load<P: AsRef<Path>>(paths: &[P], workers: &Path) -> Loaded {
    let (mut loaded, notes) = suite::load_with_notes(paths);
    for note in notes {
        output::message(&note);
    }
    defaults::add_pins(&mut loaded, paths);
    learn(&mut loaded.libraries, paths, workers);
    suite::respell_options(&mut loaded);
    let today = TimeZone::UTC.to_datetime(Timestamp::now()).date();
    loaded.problems.extend(suite::endless(&loaded, today));
    loaded
}

/// Validates generated files, given as name and text, without writing them.
pub(super) fn validate_texts(files: &[(&str, &str)], workers: &Path) -> Result<(), Vec<Problem>> {
    let mut loaded = suite::load_texts(files);
    learn(&mut loaded.libraries, &[workers], workers);
    suite::respell_options(&mut loaded);
    warn(&refuse_errors(suite::validate(&loaded))?);
    Ok(())
}

/// Client libraries of the workers at hand, and of all in the checkout that holds them or the
/// suites: whoever runs one worker may still read what a suite tells the others.
fn learn<P: AsRef<Path>>(libraries: &mut Libraries, paths: &[P], workers: &Path) {
    let places = paths.iter().map(AsRef::as_ref).chain([workers]);
    let places: Vec<PathBuf> = places.filter_map(|path| path.canonicalize().ok()).collect();
    let above = places.iter().flat_map(|path| path.ancestors().map(|folder| folder.join(WORKERS)));
    let folders: BTreeSet<PathBuf> = above.chain(workers.canonicalize().ok()).collect();
    let paths: BTreeSet<PathBuf> = folders.iter().flat_map(|f| manifest_paths(f)).collect();
    let selected = workers.canonicalize().map(|folder| manifest_paths(&folder)).unwrap_or_default();
    for path in &paths {
        // What is wrong with a manifest is told where it is used.
        let Ok(manifest) = manifest::load(path) else { continue };
        libraries.learn(&manifest);
        if selected.contains(path) {
            libraries.select(&manifest);
        }
    }
    // Exported suites name the libraries of every built-in worker.
    let parsed: Vec<Vec<u8>> = paths.iter().filter_map(|path| std::fs::read(path).ok()).collect();
    for path in built_in_manifests() {
        if std::fs::read(&path).is_ok_and(|bytes| !parsed.contains(&bytes))
            && let Ok(manifest) = manifest::load(&path)
        {
            libraries.learn_fallback(manifest);
        }
    }
}

fn built_in_manifests() -> Vec<PathBuf> {
    checkout::root().map(|root| manifest_paths(&root.join(WORKERS))).unwrap_or_default()
}

/// The command as it was typed, for reports: a path can have more bytes than text has letters for.
pub fn typed() -> Vec<String> {
    std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect()
}

/// Builds the plan of a request; what it leaves open gets the documented default.
///
/// # Errors
/// Every problem of every file, or else of the request.
pub fn select(
    paths: &[PathBuf],
    workers: &Path,
    request: Request,
) -> Result<Selected, Vec<Problem>> {
    select_from(&load(paths, workers), workers, request)
}

/// The same with files that are read already.
///
/// # Errors
/// Every problem of every file, or else of the request.
pub fn select_from(
    loaded: &Loaded,
    workers: &Path,
    request: Request,
) -> Result<Selected, Vec<Problem>> {
    warn(&refuse_errors(suite::validate(loaded))?);
    let selected = plan_valid(loaded, workers, request.clone())?;
    unused_pins::check(loaded, &request, &selected)?;
    Ok(selected)
}

pub(super) fn warn(warnings: &[Problem]) {
    for warning in warnings {
        output::message(&format!("{}\n", warning.rendered));
    }
}

/// Plans files that have passed validation.
pub(super) fn plan_valid(
    loaded: &Loaded,
    workers: &Path,
    request: Request,
) -> Result<Selected, Vec<Problem>> {
    plan_with(loaded, manifests(workers, "--workers")?, request)
}

pub(super) fn plan_with(
    loaded: &Loaded,
    mut manifests: Vec<(Manifest, PathBuf)>,
    mut request: Request,
) -> Result<Selected, Vec<Problem>> {
    defaults::complete_versions(loaded, &mut request);
    let has_default = loaded.profiles.iter().any(|read| read.file.name.value == DEFAULT_PROFILE);
    if request.profile.is_none() && request.filters.is_empty() && has_default {
        request.profile = Some(DEFAULT_PROFILE.to_owned());
    }
    client_pins::for_request(loaded, &mut request, &mut manifests)?;
    let publishes =
        |one: &Manifest| one.libraries().any(|own| Some(own) == request.producer.as_deref());
    if request.producer.is_some()
        && !request.manifests.iter().any(publishes)
        && let Some(found) = of_this_project(publishes)
    {
        request.publisher = Some(found.0.clone());
        manifests.push(found);
    }
    let (plan, warnings) = plan::build_with_warnings(loaded, &request)?;
    for warning in warnings {
        output::message(&warning);
    }
    let plan = super::plan_secrets::externalized(plan);
    Ok(Selected { plan, manifests })
}

/// The first worker of this project that is wanted: whoever brings one may need another beside it.
pub fn of_this_project(is_wanted: impl Fn(&Manifest) -> bool) -> Option<(Manifest, PathBuf)> {
    let all = manifests(&usual_workers(), "--workers").unwrap_or_default();
    all.into_iter().find(|(manifest, _)| manifest.is_usual && is_wanted(manifest))
}

/// Says every problem and gives the exit code for them.
pub fn report(problems: &[Problem]) -> u8 {
    for problem in problems {
        output::message(&format!("{}\n", problem.rendered));
    }
    output::message(&format!("{}; nothing was run", counted(problems.len() as u64, "problem")));
    exit::USAGE
}

/// Says everything that is wrong with the environment's variables and gives the exit code for it.
pub fn refuse(problems: &[String]) -> u8 {
    for problem in problems {
        output::message(problem);
    }
    output::message("nothing was run; see docs/cli.md for the environment variables");
    exit::USAGE
}

/// The `worker.yaml` of the folder itself, or of every folder below, in the order of their names.
pub fn manifest_paths(folder: &Path) -> Vec<PathBuf> {
    let own = folder.join("worker.yaml");
    if own.is_file() {
        return vec![own];
    }
    let mut paths: Vec<_> = std::fs::read_dir(folder)
        .into_iter()
        .flatten()
        .filter_map(|entry| Some(entry.ok()?.path().join("worker.yaml")))
        .filter(|path| path.is_file())
        .collect();
    paths.sort();
    paths
}

/// The manifests of a folder, one for each version of its clients, with the folder of each; the
/// option that named the folder is for whoever has to name another.
///
/// # Errors
/// Every problem of every manifest, or that there is none.
pub fn manifests(folder: &Path, option: &str) -> Result<Vec<(Manifest, PathBuf)>, Vec<Problem>> {
    let mut manifests = Vec::new();
    let mut problems = Vec::new();
    for path in manifest_paths(folder) {
        let own = path.parent().unwrap_or(folder).to_owned();
        match manifest::load(&path) {
            Ok(manifest) => {
                let variants = manifest.variants().into_iter();
                manifests.extend(variants.map(|manifest| (manifest, own.clone())));
            }
            Err(more) => problems.extend(more),
        }
    }
    if manifests.is_empty() && problems.is_empty() {
        let message = format!("no worker.yaml in {} or its subdirectories", folder.display());
        let names = worker_names().join(", ");
        let help = format!("set {option} to a worker directory or a built-in worker: {names}");
        problems.push(Problem::of_request(Rule::NoWorker, Words::new(message).help(help)));
    }
    if problems.is_empty() { Ok(manifests) } else { Err(problems) }
}
