//! Chooses the built-in suites, pins and workers when the user provides none.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::select::{self, Selected, WORKERS};
use super::{lock, output};
use crate::env::{checkout, settings};
use crate::names::{BrokerKind, ServerKind};
use crate::plan::Request;
use crate::spec::FaultSpec;
use crate::suite::problem::{Words, refuse_errors};
use crate::suite::rule::Rule;
use crate::suite::{self, Loaded, Problem};

pub(super) const SUITES: &str = "suites";
const PINS: &str = "pins.yaml";
const DEFAULT_SET: &str = "current";

/// The suites that a command works on.
pub(super) struct Suites {
    pub(super) loaded: Loaded,
    /// The user's own files and directories.
    paths: Vec<PathBuf>,
    /// The directory of the built-in suites, if they are in use.
    built_in: Option<PathBuf>,
}

impl Suites {
    /// Loads the paths, or else `suites` or `pins.yaml` in the working directory. Uses the built-in
    /// suites if neither exists, or if the user's files have pins but no suite.
    pub(super) fn load(paths: &[PathBuf], workers: Option<&Path>) -> Self {
        let workers = workers.map_or_else(select::usual_workers, Path::to_path_buf);
        let mut paths = paths.to_vec();
        if paths.is_empty() {
            paths.extend(local_path());
        }
        let own = if paths.is_empty() { Loaded::default() } else { select::load(&paths, &workers) };
        let only_pins = own.suites.is_empty() && own.problems.is_empty() && !own.pins.is_empty();
        if !paths.is_empty() && !only_pins {
            return Self { loaded: own, paths, built_in: None };
        }
        let Some(folder) = checkout::root().map(|root| root.join(SUITES)) else {
            let words = Words::new("no suites found, and the built-in suites are unavailable")
                .help(
                    "pass a suite directory, or check ACKPROOF_ROOT and ACKPROOF_CACHE".to_owned(),
                );
            let problems = vec![Problem::of_request(Rule::NoSuiteFile, words)];
            return Self { loaded: Loaded { problems, ..own }, paths, built_in: None };
        };
        let names: Vec<&str> = own.pins.iter().map(|read| read.source.display.as_str()).collect();
        output::message(&match only_pins {
            true => format!("using the built-in suites with the pins in {}", names.join(", ")),
            false => String::from("using the built-in suites: ./suites does not exist"),
        });
        let loaded = overlay(select::load(&[&folder], &workers), own);
        Self { loaded, paths, built_in: Some(folder) }
    }

    /// Returns the warnings, or the problems if there is an error.
    pub(super) fn validate(&self) -> Result<Vec<Problem>, Vec<Problem>> {
        refuse_errors(suite::validate(&self.loaded))
    }

    /// Builds the plan. The default is the Rust worker and the workers of pinned libraries, or all
    /// built-in workers if the request needs more, as with `--filter 'client(kafkajs)'`.
    pub(super) fn select(
        &self,
        workers: Option<&Path>,
        request: &Request,
    ) -> Result<Selected, Vec<Problem>> {
        select::warn(&self.validate()?);
        let plan = |workers: &Path| select::plan_valid(&self.loaded, workers, request.clone());
        if let Some(workers) = workers.map(Path::to_path_buf).or_else(checkout_workers) {
            return plan(&workers);
        }
        let pinned = self.pinned_libraries(request);
        let rust = default_workers();
        let folder = if pinned.is_empty() { rust.clone() } else { select::usual_workers() };
        let mut manifests = select::manifests(&folder, "--workers")?;
        manifests.retain(|(manifest, dir)| {
            *dir == rust || manifest.libraries().any(|library| pinned.contains(&library))
        });
        let usual = manifests.iter().filter(|(manifest, _)| manifest.is_usual);
        let names: Vec<&str> = usual.map(|(manifest, _)| manifest.name.as_str()).collect();
        let used = match names.len() {
            1 => String::from("the built-in Rust worker"),
            _ => format!("the built-in workers {}", names.join(", ")),
        };
        let (selected, used) = match select::plan_with(&self.loaded, manifests, request.clone()) {
            Ok(selected) => (selected, used.as_str()),
            Err(_) => (plan(&select::usual_workers())?, "all built-in workers"),
        };
        let profile = &selected.plan.profile;
        output::message(&format!("using {used} (profile {profile}); select others with --workers"));
        Ok(selected)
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
            Some(folder) if self.paths.is_empty() => folder.join(lock::NAME),
            _ => lock::place(&self.paths),
        }
    }
}

/// `suites` or else `pins.yaml`, if the working directory has one.
pub(super) fn local_path() -> Option<PathBuf> {
    // A dangling symlink is an error to report, not a reason to run other suites.
    [SUITES, PINS, "pins.yml"]
        .into_iter()
        .map(PathBuf::from)
        .find(|path| path.symlink_metadata().is_ok())
}

fn has_sets(loaded: &Loaded) -> bool {
    loaded.pins.iter().any(|read| !read.file.sets.is_empty())
}

/// Adds the pin sets and upgrade paths that the given files need but do not define.
pub(super) fn add_pins<P: AsRef<Path>>(loaded: &mut Loaded, paths: &[P]) {
    add_sets(loaded, paths);
    add_upgrade_paths(loaded);
}

/// Gives upgrade scenarios without any path the `paths.yaml` beside their file.
fn add_upgrade_paths(loaded: &mut Loaded) {
    let mut pins = loaded.pins.iter().map(|read| &read.file);
    if !loaded.problems.is_empty()
        || pins.any(|file| !file.paths.is_empty() || !file.client_paths.is_empty())
    {
        return;
    }
    let upgrades = loaded.scenarios().filter(|(.., scenario)| {
        scenario.faults.iter().any(|fault| matches!(fault.value, FaultSpec::Swap(_)))
            || scenario.workers.values().any(|worker| !worker.value.client.is_new())
    });
    let beside = upgrades.flat_map(|(read, ..)| {
        ["paths.yaml", "paths.yml"].map(|name| Path::new(&read.source.display).with_file_name(name))
    });
    let is_loaded = |path: &Path| loaded.sources().any(|own| Path::new(&own.display) == path);
    let files: BTreeSet<_> = beside.filter(|path| path.is_file() && !is_loaded(path)).collect();
    for path in files {
        output::message(&format!("using the upgrade paths in {}", path.display()));
        let found = suite::load(&[path]);
        loaded.pins.extend(found.pins);
        loaded.problems.extend(found.problems);
    }
}

/// Gives suites without a pin set the nearest pins file, or else the built-in pins.
fn add_sets<P: AsRef<Path>>(loaded: &mut Loaded, paths: &[P]) {
    // A file that could not be read may be the pins file.
    if loaded.suites.is_empty() || has_sets(loaded) || !loaded.problems.is_empty() {
        return;
    }
    let nearest = paths.iter().find_map(|path| suite::nearest_pins(path.as_ref()));
    let real = |path: &Path| path.canonicalize().ok();
    if let Some(path) = nearest
        && !loaded.pins.iter().any(|read| real(Path::new(&read.source.display)) == real(&path))
    {
        let here = std::env::current_dir().unwrap_or_default();
        let path = path.strip_prefix(here).unwrap_or(&path);
        output::message(&format!("using the pins in {}", path.display()));
        let found = suite::load(&[path]);
        loaded.pins.extend(found.pins);
        loaded.problems.extend(found.problems);
    }
    if has_sets(loaded) || !loaded.problems.is_empty() {
        return;
    }
    let Some(root) = checkout::root() else { return };
    output::message("using the built-in pins; run `ackproof export pins` to choose versions");
    for mut read in suite::load(&[root.join(SUITES).join(PINS)]).pins {
        read.source.is_built_in = true;
        if loaded.pins.iter().any(|own| !own.file.clients.is_empty()) {
            read.file.clients.clear();
        }
        loaded.pins.push(read);
    }
}

/// Selects the set `current`, or else every set, and leaves out the brokers that have no version.
pub(super) fn complete_versions(loaded: &Loaded, request: &mut Request) {
    let sets = || loaded.pins.iter().flat_map(|read| &read.file.sets);
    if request.sets.is_empty() {
        request.sets = match sets().any(|(name, _)| name == DEFAULT_SET) {
            true => vec![DEFAULT_SET.to_owned()],
            false => sets().map(|(name, _)| name.clone()).collect(),
        };
    }
    for pin in &mut request.overrides {
        let Some((name, version)) = pin.split_once('=') else { continue };
        *pin = format!("{name}={}", suite::notation::version(version).unwrap_or(version));
    }
    // Only the built-in suites pass validation with a broker that is not pinned.
    for broker in BrokerKind::ALL {
        let (server, word) = (ServerKind::from(broker), broker.to_string());
        let selected: Vec<_> = sets().filter(|(name, _)| request.sets.contains(name)).collect();
        if !selected.is_empty()
            && !selected.iter().any(|(_, pins)| pins.contains_key(&server))
            && !request.overrides.iter().any(|pin| pin.starts_with(&format!("{word}=")))
            && !request.without.contains(&word)
            && loaded.scenarios().any(|(.., scenario)| scenario.brokers.contains(&broker))
        {
            output::message(&format!("leaving out {word}: the pins have no version for it"));
            request.without.push(word);
        }
    }
}

/// Every worker of a checkout, or else the Rust worker, which needs no toolchain.
pub(super) fn default_workers() -> PathBuf {
    checkout_workers().unwrap_or_else(|| select::built_in_worker("rust"))
}

fn checkout_workers() -> Option<PathBuf> {
    let is_local = !select::manifest_paths(Path::new(WORKERS)).is_empty();
    (is_local || settings::folder(settings::ROOT).is_some()).then(select::usual_workers)
}

/// Adds the user's files. Each section of their pins replaces the whole built-in section, so that a
/// run cannot fall back to a set of versions that the user did not list.
fn overlay(mut built_in: Loaded, own: Loaded) -> Loaded {
    for pins in built_in.pins.iter_mut().map(|read| &mut read.file) {
        for replacement in own.pins.iter().map(|read| &read.file) {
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
    let suites = suites.chain(built_in.pins.iter_mut().map(|read| &mut read.source));
    for source in suites.chain(built_in.deviations.iter_mut().map(|read| &mut read.source)) {
        source.is_built_in = !own.pins.is_empty();
    }
    for profile in &own.profiles {
        built_in.profiles.retain(|read| read.file.name.value != profile.file.name.value);
    }
    for manifest in &own.manifests {
        built_in.libraries.learn(&manifest.file);
    }
    built_in.pins.extend(own.pins);
    built_in.profiles.extend(own.profiles);
    built_in.deviations.extend(own.deviations);
    built_in.manifests.extend(own.manifests);
    built_in.files += own.files;
    built_in
}
