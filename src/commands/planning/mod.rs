//! Loads suites and worker manifests from disk, fills in the defaults and builds the plan.
//! Nothing here starts a server or a worker.

mod built_in;
pub(crate) mod client_pins;
pub(crate) mod cluster;
pub(crate) mod defaults;
pub(crate) mod followed_pins;
pub(super) mod generated;
pub(crate) mod pin;
mod private_data;
pub(crate) mod secrets;
pub(crate) mod selection;
pub(crate) mod server_config;
mod unused_pins;
pub(crate) mod worker_dirs;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use jiff::tz::TimeZone;
use rayon::prelude::*;

use self::worker_dirs::{WORKERS_DIR, WorkerManifests, load_manifest, manifest_paths};
use super::stderr;
use crate::defects;
use crate::host::env::checkout;
use crate::plan::{self, Plan, Request, Unit};
use crate::suite::definition::client_libraries::ClientLibraries;
use crate::suite::definition::manifest::WorkerManifest;
use crate::suite::loading::problem::fail_on_errors;
use crate::suite::{self, LoadedFiles, Problem, read_text};

/// Applies if the request has neither a profile nor a filter.
const DEFAULT_PROFILE: &str = "quick";

/// A plan and the manifests of its workers.
#[derive(Debug, Clone)]
pub(crate) struct RunnablePlan {
    pub plan: Plan,
    /// Each manifest with its worker's directory.
    pub manifests: Vec<(WorkerManifest, PathBuf)>,
}

impl RunnablePlan {
    /// The manifests of the workers that some unit starts.
    pub(crate) fn needed_manifests(&self) -> Vec<&(WorkerManifest, PathBuf)> {
        let needed: BTreeSet<&String> =
            self.plan.units.iter().flat_map(Unit::manifest_names).collect();
        self.manifests.iter().filter(|(manifest, _)| needed.contains(&manifest.name)).collect()
    }
}

/// Loads suites, and supplies what the pure loader cannot know: the default pins, the workers'
/// client libraries, and today's date for expiry dates.
pub(crate) fn load<P: AsRef<Path>>(paths: &[P], workers: &Path) -> LoadedFiles {
    let (loaded, notes) = suite::load_with_notes(paths);
    for note in notes {
        stderr::message(&note);
    }
    complete(loaded, paths, workers)
}

/// Like [`load`], but may leave out suites that the request does not need.
fn load_for(request: Option<&Request>, paths: &[PathBuf], workers: &Path) -> LoadedFiles {
    if let (Some(request), [folder]) = (request, paths)
        && let Some(needed) = built_in::load_needed(folder, request)
    {
        return complete(needed, paths, workers);
    }
    load(paths, workers)
}

fn complete<P: AsRef<Path>>(mut loaded: LoadedFiles, paths: &[P], workers: &Path) -> LoadedFiles {
    defaults::add_pin_sets(&mut loaded, paths);
    defaults::add_upgrade_paths(&mut loaded);
    add_libraries(&mut loaded.libraries, paths, workers);
    suite::respell_options(&mut loaded);
    let today = TimeZone::UTC.to_datetime(Timestamp::now()).date();
    loaded.problems.extend(suite::validate_expiry_dates(&loaded, today));
    loaded.problems.extend(defects::acceptance::unknown_ids(&loaded));
    loaded
}

/// Prints the warnings, or returns the problems if there is an error.
fn validate(loaded: &LoadedFiles) -> Result<(), Vec<Problem>> {
    stderr::problems(&fail_on_errors(suite::validate(loaded))?);
    Ok(())
}

/// Validates generated files, given as name and text, without writing them.
pub(crate) fn validate_texts(files: &[(&str, &str)], workers: &Path) -> Result<(), Vec<Problem>> {
    let mut loaded = suite::load_texts(files);
    add_libraries(&mut loaded.libraries, &[workers], workers);
    suite::respell_options(&mut loaded);
    validate(&loaded)
}

/// Adds the client libraries of the selected workers, and of all workers in a checkout that
/// contains them or the suites. A suite can have options for workers that are not selected.
fn add_libraries<P: AsRef<Path>>(libraries: &mut ClientLibraries, paths: &[P], workers: &Path) {
    let mut dirs = BTreeSet::from_iter(workers.canonicalize().ok());
    for path in paths.iter().map(AsRef::as_ref).chain([workers]) {
        let Ok(path) = path.canonicalize() else { continue };
        dirs.extend(path.ancestors().map(|dir| dir.join(WORKERS_DIR)));
    }
    let nearby: BTreeSet<PathBuf> = dirs.iter().flat_map(|dir| manifest_paths(dir)).collect();
    let selected = workers.canonicalize().map(|dir| manifest_paths(&dir)).unwrap_or_default();
    let nearby = Vec::from_iter(nearby);
    let manifests: Vec<_> = nearby.par_iter().map(|path| load_manifest(path)).collect();
    for (path, manifest) in nearby.iter().zip(manifests) {
        // An invalid manifest is reported when its worker is used.
        let Ok(manifest) = manifest else { continue };
        libraries.add_manifest(&manifest);
        if selected.contains(path) {
            libraries.mark_selected(&manifest);
        }
    }
    // Exported suites name the libraries of every built-in worker.
    let parsed: Vec<String> = nearby.iter().filter_map(|path| read_text(path, "").ok()).collect();
    let built_in = checkout::root().map(|root| manifest_paths(&root.join(WORKERS_DIR)));
    for path in built_in.unwrap_or_default() {
        if read_text(&path, "").is_ok_and(|text| !parsed.contains(&text))
            && let Ok(manifest) = load_manifest(&path)
        {
            libraries.add_fallback_manifest(manifest);
        }
    }
}

/// The client libraries of the default workers.
pub(crate) fn default_libraries() -> ClientLibraries {
    let mut libraries = ClientLibraries::default();
    let workers = worker_dirs::all();
    add_libraries(&mut libraries, &[&workers], &workers);
    libraries
}

/// Loads the files, then does the same as [`plan_loaded`].
pub(crate) fn plan_files(
    paths: &[PathBuf],
    workers: &Path,
    request: Request,
) -> Result<RunnablePlan, Vec<Problem>> {
    plan_loaded(&load(paths, workers), workers, request)
}

/// Plans generated files, given as name and text, without writing them.
pub(crate) fn plan_texts(
    files: &[(&str, &str)],
    workers: &Path,
    request: Request,
) -> Result<RunnablePlan, Vec<Problem>> {
    plan_loaded(&complete(suite::load_texts(files), &[workers], workers), workers, request)
}

/// Validates and plans the files. Fails with all their problems, or else with the request's.
pub(crate) fn plan_loaded(
    loaded: &LoadedFiles,
    workers: &Path,
    request: Request,
) -> Result<RunnablePlan, Vec<Problem>> {
    validate(loaded)?;
    let runnable = plan_validated(loaded, workers, request.clone())?;
    unused_pins::check(loaded, &request, &runnable, unused_pins::SetOrigin::User)?;
    Ok(runnable)
}

/// Plans files that are known to be valid.
pub(crate) fn plan_validated(
    loaded: &LoadedFiles,
    workers: &Path,
    request: Request,
) -> Result<RunnablePlan, Vec<Problem>> {
    plan_with_manifests(loaded, worker_dirs::manifests(workers, "--workers")?, request)
}

fn plan_with_manifests(
    loaded: &LoadedFiles,
    mut manifests: WorkerManifests,
    mut request: Request,
) -> Result<RunnablePlan, Vec<Problem>> {
    let config_files = server_config::read(loaded, &request.server_configs)?;
    defaults::complete_versions(loaded, &mut request);
    let has_default = loaded.profiles.iter().any(|read| read.file.name.value == DEFAULT_PROFILE);
    if request.profile.is_none() && request.filters.is_empty() && has_default {
        request.profile = Some(DEFAULT_PROFILE.to_owned());
    }
    client_pins::add_for_request(loaded, &mut request, &mut manifests)?;
    let has_producer_library = |manifest: &WorkerManifest| {
        manifest.libraries().any(|library| Some(library) == request.producer.as_deref())
    };
    if request.producer.is_some()
        && !request.manifests.iter().any(has_producer_library)
        && let Some((manifest, dir)) = worker_dirs::find_built_in(has_producer_library)
    {
        request.publisher = Some(manifest.clone());
        manifests.push((manifest, dir));
    }
    let (plan, warnings) = plan::build_with_warnings(loaded, &request)?;
    let mut plan = server_config::apply(plan, &config_files, loaded)?;
    for compose in secrets::services(&mut plan).filter_map(|program| program.compose.as_mut()) {
        compose.pinned_postgres = defaults::pins_postgres(&request);
    }
    defaults::report_brokers_without_client(loaded, &request);
    defaults::warn_of_partial_result(&plan);
    for warning in warnings {
        stderr::message(&warning);
    }
    Ok(RunnablePlan { plan: secrets::externalize(plan), manifests })
}
