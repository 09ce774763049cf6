//! Chooses the built-in suites, pins and workers when the user provides none.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::{RunnablePlan, pin, worker_dirs};
use crate::checks::spec::FaultSpec;
use crate::commands::runner::pins_lock;
use crate::commands::{planning, stderr};
use crate::host::env::checkout;
use crate::names::{BrokerKind, ServerKind};
use crate::plan::conformance::ConformanceProfile;
use crate::plan::{Plan, Request};
use crate::suite::loading::problem::{ProblemDetails, fail_on_errors};
use crate::suite::validation::rule::Rule;
use crate::suite::{self, LoadedFiles, Problem};

pub(crate) const SUITES: &str = "suites";
const PINS: &str = "pins.yaml";
const DEVIATIONS: &str = "deviations.yaml";
pub(crate) const DEFAULT_SET: &str = "current";

/// The suites that a command works on.
pub(crate) struct Suites {
    pub(crate) loaded: LoadedFiles,
    /// The user's files and directories. Empty if they have neither suites nor pins.
    paths: Vec<PathBuf>,
    /// The directory of the built-in suites, if they are in use.
    built_in: Option<PathBuf>,
}

impl Suites {
    /// Loads the paths, or else the [`local_paths`]. Uses the built-in suites if there are none, or
    /// if the user's files have pins or deviations but no suite.
    pub(crate) fn load(paths: &[PathBuf], workers: Option<&Path>) -> Self {
        Self::load_for(None, paths, workers)
    }

    /// With a request, the result may lack the built-in suites that it does not need.
    pub(super) fn load_for(
        request: Option<&Request>,
        paths: &[PathBuf],
        workers: Option<&Path>,
    ) -> Self {
        let workers = workers.map_or_else(worker_dirs::all, Path::to_path_buf);
        let mut paths = paths.to_vec();
        if paths.is_empty() {
            paths = local_paths();
        }
        let user = if paths.is_empty() {
            LoadedFiles::default()
        } else {
            planning::load_for(request, &paths, &workers)
        };
        let has_pins = !user.pins.is_empty();
        let is_overlay = user.suites.is_empty()
            && user.problems.is_empty()
            && (has_pins || !user.deviations.is_empty());
        if !paths.is_empty() && !is_overlay {
            return Self { loaded: user, paths, built_in: None };
        }
        let Some(dir) = checkout::root().map(|root| root.join(SUITES)) else {
            let message = "no suites found, and the built-in suites are unavailable";
            let help = "pass a suite directory, or check ACKPROOF_ROOT and ACKPROOF_CACHE";
            let words = ProblemDetails::new(message).help(help.to_owned());
            let problems = vec![Problem::in_request(Rule::NoSuiteFile, words)];
            return Self { loaded: LoadedFiles { problems, ..user }, paths, built_in: None };
        };
        if has_pins {
            let files: Vec<_> = user.pins.iter().map(|read| read.source.display.as_str()).collect();
            let files = files.join(", ");
            stderr::message(&format!("using the built-in suites with the pins in {files}"));
        } else if is_overlay {
            stderr::message("using the built-in suites with your deviations");
            paths.clear();
        } else {
            stderr::message("using the built-in suites: ./suites does not exist");
        }
        // The user's profiles and deviations can refer to any built-in scenario.
        let request = request.filter(|_| user.profiles.is_empty() && user.deviations.is_empty());
        let built_in = planning::load_for(request, std::slice::from_ref(&dir), &workers);
        let loaded = overlay(built_in, user);
        Self { loaded, paths, built_in: Some(dir) }
    }

    /// Returns the warnings, or the problems if there is an error.
    pub(crate) fn validate(&self) -> Result<Vec<Problem>, Vec<Problem>> {
        fail_on_errors(suite::validate(&self.loaded))
    }

    /// Builds the plan. The default is the Rust worker and the workers of pinned libraries, or all
    /// built-in workers if the request needs more, as with `--filter 'client(kafkajs)'` or a
    /// broker's conformance profile.
    pub(super) fn plan(
        &self,
        workers: Option<&Path>,
        request: &Request,
    ) -> Result<RunnablePlan, Vec<Problem>> {
        planning::validate(&self.loaded)?;
        let plan_with = |dir: &Path| planning::plan_validated(&self.loaded, dir, request.clone());
        if let Some(dir) = workers.map(Path::to_path_buf).or_else(worker_dirs::in_checkout) {
            return plan_with(&dir);
        }
        let conformance = request.profile.as_deref().and_then(ConformanceProfile::named);
        if conformance.is_some_and(ConformanceProfile::tests_broker) {
            return plan_with(&worker_dirs::all());
        }
        let pinned = self.pinned_libraries(request);
        let rust_dir = worker_dirs::default_dir();
        let searched = if pinned.is_empty() { rust_dir.clone() } else { worker_dirs::all() };
        let mut manifests = worker_dirs::manifests(&searched, "--workers")?;
        manifests.retain(|(manifest, dir)| {
            *dir == rust_dir || manifest.libraries().any(|library| pinned.contains(&library))
        });
        let defaults = manifests.iter().filter(|(manifest, _)| manifest.is_usual);
        let names: Vec<&str> = defaults.map(|(manifest, _)| manifest.name.as_str()).collect();
        let used = match names.len() {
            1 => String::from("the built-in Rust worker"),
            _ => format!("the built-in workers {}", names.join(", ")),
        };
        let planned = planning::plan_with_manifests(&self.loaded, manifests, request.clone());
        let (runnable, used) = match planned {
            Ok(runnable) => (runnable, used.as_str()),
            Err(_) => (plan_with(&worker_dirs::all())?, "all built-in workers"),
        };
        let profile = &runnable.plan.profile;
        stderr::message(&format!("using {used} (profile {profile}); select others with --workers"));
        Ok(runnable)
    }

    /// The libraries of the selected client sets, and of client upgrade paths that replace the
    /// built-in ones.
    fn pinned_libraries(&self, request: &Request) -> Vec<&str> {
        let is_overlay = self.built_in.is_some() && !self.paths.is_empty();
        let mut libraries = Vec::new();
        for read in &self.loaded.pins {
            for set in request.clients.iter().filter_map(|name| read.file.clients.get(name)) {
                libraries.extend(set.keys().map(String::as_str));
            }
            // `--pin` may have replaced the version of a pin that follows a file.
            for name in &request.clients {
                libraries.extend(read.file.followed.libraries_of(name).map(String::as_str));
            }
            if is_overlay && !read.source.is_built_in {
                let paths = read.file.client_paths.iter();
                libraries.extend(paths.map(|path| path.value.library.as_str()));
            }
        }
        libraries
    }

    /// The `pins.lock` that belongs to the pins in use.
    pub(super) fn lock_file(&self) -> PathBuf {
        match &self.built_in {
            Some(dir) if self.paths.is_empty() => dir.join(pins_lock::FILE_NAME),
            _ => pins_lock::path_for(&self.paths),
        }
    }
}

/// Lists `suites` or else `pins.yaml`, and `deviations.yaml`, if the working directory has them.
pub(crate) fn local_paths() -> Vec<PathBuf> {
    let first_existing = |names: &[&str]| {
        // A dangling symlink is an error to report, not a reason to run other suites.
        names.iter().map(PathBuf::from).find(|path| path.symlink_metadata().is_ok())
    };
    let suites = first_existing(&[SUITES, PINS, "pins.yml"]);
    suites.into_iter().chain(first_existing(&[DEVIATIONS, "deviations.yml"])).collect()
}

fn add_pins_file(loaded: &mut LoadedFiles, path: &Path) {
    let added = suite::load(&[path]);
    loaded.pins.extend(added.pins);
    loaded.problems.extend(added.problems);
}

/// Gives upgrade scenarios without any path the `paths.yaml` beside their file.
pub(super) fn add_upgrade_paths(loaded: &mut LoadedFiles) {
    let mut pins = loaded.pins.iter().map(|read| &read.file);
    let has_paths = pins.any(|file| !file.paths.is_empty() || !file.client_paths.is_empty());
    if has_paths || !loaded.problems.is_empty() {
        return;
    }
    let upgrades = loaded.scenarios().filter(|(.., scenario)| {
        scenario.faults.iter().any(|fault| matches!(fault.value, FaultSpec::Swap(_)))
            || scenario.workers.values().any(|worker| !worker.value.client.is_new())
    });
    let candidates = upgrades.flat_map(|(read, ..)| {
        ["paths.yaml", "paths.yml"].map(|name| read.source.path_beside(name))
    });
    let is_loaded = |path: &Path| loaded.sources().any(|source| Path::new(&source.display) == path);
    let files: BTreeSet<_> = candidates.filter(|path| path.is_file() && !is_loaded(path)).collect();
    for path in files {
        stderr::message(&format!("using the upgrade paths in {}", path.display()));
        add_pins_file(loaded, &path);
    }
}

/// False if a file could not be read, because that may be the pins file.
fn lacks_pin_sets(loaded: &LoadedFiles) -> bool {
    loaded.problems.is_empty() && loaded.pins.iter().all(|read| read.file.sets.is_empty())
}

/// Gives suites without a pin set the nearest pins file, or else the built-in pins.
pub(super) fn add_pin_sets<P: AsRef<Path>>(loaded: &mut LoadedFiles, paths: &[P]) {
    if loaded.suites.is_empty() || !lacks_pin_sets(loaded) {
        return;
    }
    let nearest = paths.iter().find_map(|path| suite::nearest_pins(path.as_ref()));
    let real = |path: &Path| path.canonicalize().ok();
    if let Some(path) = nearest
        && !loaded.pins.iter().any(|read| real(Path::new(&read.source.display)) == real(&path))
    {
        let working_dir = std::env::current_dir().unwrap_or_default();
        let path = path.strip_prefix(working_dir).unwrap_or(&path);
        stderr::message(&format!("using the pins in {}", path.display()));
        add_pins_file(loaded, path);
    }
    if !lacks_pin_sets(loaded) {
        return;
    }
    let Some(root) = checkout::root() else { return };
    stderr::message("using the built-in pins; run `ackproof export pins` to choose versions");
    for mut built_in in suite::load(&[root.join(SUITES).join(PINS)]).pins {
        built_in.source.is_built_in = true;
        if loaded.pins.iter().any(|read| !read.file.clients.is_empty()) {
            built_in.file.clients.clear();
        }
        loaded.pins.push(built_in);
    }
}

/// Whether the user chose a version of PostgreSQL, which then replaces a Compose project's image.
pub(super) fn pins_postgres(request: &Request) -> bool {
    request.sets != [DEFAULT_SET]
        || request.overrides.iter().any(|pin| pin.starts_with("postgres="))
}

/// The named pin sets. Without names, the set `current`, or else every set.
pub(super) fn sets_or_default(loaded: &LoadedFiles, names: &[String]) -> Vec<String> {
    let known = || loaded.pins.iter().flat_map(|read| read.file.sets.keys());
    if !names.is_empty() {
        names.to_vec()
    } else if known().any(|name| name == DEFAULT_SET) {
        vec![DEFAULT_SET.to_owned()]
    } else {
        known().cloned().collect()
    }
}

/// Selects the default sets, and leaves out the brokers that have no version.
pub(super) fn complete_versions(loaded: &LoadedFiles, request: &mut Request) {
    let sets = || loaded.pins.iter().flat_map(|read| &read.file.sets);
    request.sets = sets_or_default(loaded, &request.sets);
    for pin in &mut request.overrides {
        let Some((name, version)) = pin.split_once('=') else { continue };
        *pin = format!(
            "{name}={}",
            suite::loading::notation::strip_version_prefix(version).unwrap_or(version)
        );
    }
    // Only the built-in suites pass validation with a broker that is not pinned.
    let selected: Vec<_> = sets().filter(|(name, _)| request.sets.contains(name)).collect();
    for broker in BrokerKind::ALL {
        let name = broker.to_string();
        let is_pinned = selected.iter().any(|(_, set)| set.contains_key(&ServerKind::from(broker)))
            || request.overrides.iter().any(|pin| pin::is_of_broker(pin, broker));
        if !selected.is_empty() && needs_broker(loaded, request, broker) && !is_pinned {
            stderr::message(&format!("leaving out {name}: the pins have no version for it"));
            request.without.push(name);
        }
    }
}

fn needs_broker(loaded: &LoadedFiles, request: &Request, broker: BrokerKind) -> bool {
    !request.excludes(broker)
        && loaded.scenarios().any(|(.., scenario)| scenario.brokers.contains(&broker))
}

/// Names each broker whose scenarios are not planned because no worker has a client for it.
pub(super) fn report_brokers_without_client(loaded: &LoadedFiles, request: &Request) {
    // These selections may never have included the broker.
    let conformance = request.profile.as_deref().and_then(ConformanceProfile::named);
    if conformance.is_some() || !request.filters.is_empty() {
        return;
    }
    for broker in BrokerKind::ALL {
        if needs_broker(loaded, request, broker) && !request.has_client_for(broker) {
            stderr::message(&format!(
                "leaving out {broker}: no selected worker has a client for it"
            ));
        }
    }
}

/// A broker is `partial` if the selected workers cannot run a scenario, however healthy it is.
pub(super) fn warn_of_partial_result(plan: &Plan) {
    let profile = ConformanceProfile::named(&plan.profile);
    if profile.is_some_and(ConformanceProfile::tests_broker) && !plan.left_out.is_empty() {
        let missing = Vec::from_iter(plan.left_out.iter().map(|cells| cells.word.as_str()));
        stderr::warn_once(&format!(
            "without {}, the result of {} is `partial` at best; use `--workers all` and no \
             --without",
            missing.join(" and "),
            plan.profile
        ));
    }
}

/// Adds the user's files. Each section of their pins replaces the whole built-in section, so that a
/// run cannot fall back to a set of versions that the user did not list.
fn overlay(mut built_in: LoadedFiles, user: LoadedFiles) -> LoadedFiles {
    for pins in built_in.pins.iter_mut().map(|read| &mut read.file) {
        for replacement in user.pins.iter().map(|read| &read.file) {
            if !replacement.sets.is_empty() {
                pins.sets.clear();
            }
            if !replacement.clients.is_empty() {
                pins.clients.clear();
            }
            if !replacement.paths.is_empty() {
                pins.paths.clear();
            }
            if !replacement.client_paths.is_empty() {
                pins.client_paths.clear();
            }
        }
    }
    let suites = built_in.suites.iter_mut().map(|read| &mut read.source);
    let pins = built_in.pins.iter_mut().map(|read| &mut read.source);
    let deviations = built_in.deviations.iter_mut().map(|read| &mut read.source);
    for source in suites.chain(pins).chain(deviations) {
        source.is_built_in = !user.pins.is_empty();
    }
    for profile in &user.profiles {
        built_in.profiles.retain(|read| read.file.name.value != profile.file.name.value);
    }
    for manifest in &user.manifests {
        built_in.libraries.add_manifest(&manifest.file);
    }
    built_in.pins.extend(user.pins);
    built_in.profiles.extend(user.profiles);
    built_in.deviations.extend(user.deviations);
    built_in.manifests.extend(user.manifests);
    built_in.files += user.files;
    built_in
}
