//! Validates the client library names in suites, deviations and pins against the worker manifests.
//! Settings under a misspelt name would otherwise be ignored silently.

use std::collections::BTreeSet;

use super::deviations::version_ranges;
use crate::suite::LoadedFiles;
use crate::suite::definition::pins::ClientUpgradePath;
use crate::suite::loading::problem::{Problem, is_typo, suggest};
use crate::suite::validation::location::Location;
use crate::suite::validation::rule::Rule;

pub(super) fn validate(loaded: &LoadedFiles, problems: &mut Vec<Problem>) {
    let libraries = &loaded.libraries;
    // A suite can be validated on a machine that has no workers.
    if libraries.names().next().is_none() {
        return;
    }
    for (location, path) in client_paths(loaded) {
        let Some(library) = libraries.get(&path.library) else { continue };
        for (key, version) in [("from", &path.from), ("to", &path.to)] {
            if !library.supports_version(version) {
                let message = format!("no worker can be built with {} {version}", path.library);
                let help = suggest(version, library.versions());
                let field = location.key(key);
                problems.push(field.problem_with_suggestion(Rule::UnknownLibrary, message, help));
            }
        }
    }
    let ranges = version_ranges(loaded);
    // A pins file can also cover workers that are not installed, so only likely typos count there.
    let mut references = references_in_pins(loaded);
    references.retain(|(_, name)| is_typo(name, libraries.names()));
    references.extend(references_in_options(loaded));
    for (location, affected) in &ranges {
        references.extend(affected.client.as_deref().map(|name| (location.key("client"), name)));
    }
    for (location, name) in references {
        if libraries.get(name).is_none() {
            let message = format!("no worker provides the client library `{name}`");
            let help = suggest(name, libraries.names());
            problems.push(location.problem_with_suggestion(Rule::UnknownLibrary, message, help));
        }
    }
}

/// The client upgrade paths of all pins files.
fn client_paths(loaded: &LoadedFiles) -> Vec<(Location<'_>, &ClientUpgradePath)> {
    let mut paths = Vec::new();
    for pins in &loaded.pins {
        let listed = pins.file.client_paths.iter().map(|path| &path.value);
        paths.extend(Location::root(&pins.source).items("client_paths", listed));
    }
    paths
}

/// The library names in client version sets and upgrade paths.
fn references_in_pins(loaded: &LoadedFiles) -> Vec<(Location<'_>, &str)> {
    let mut references = Vec::new();
    for pins in &loaded.pins {
        for (set_name, versions) in &pins.file.clients {
            let set = Location::root(&pins.source).key("clients").key(set_name);
            let followed = pins.file.followed.libraries_of(set_name);
            let names: BTreeSet<&String> = versions.keys().chain(followed).collect();
            references.extend(names.into_iter().map(|name| (set.name(name), name.as_str())));
        }
    }
    for (location, path) in client_paths(loaded) {
        references.push((location.key("library"), path.library.as_str()));
    }
    references
}

/// The library names under `client_options`.
fn references_in_options(loaded: &LoadedFiles) -> Vec<(Location<'_>, &str)> {
    let mut references = Vec::new();
    for (root, scenario) in Location::scenarios(loaded) {
        for (worker, spec) in &scenario.workers {
            let options = root.key("workers").key(worker).key("client_options");
            let names = spec.value.client_options.keys();
            references.extend(names.map(|name| (options.name(name), name.as_str())));
        }
        for (index, control) in scenario.controls.iter().enumerate() {
            let workers = root.key("controls").item(index).key("change").key("workers");
            for (worker, change) in &control.value.change.workers {
                let options = workers.key(worker).key("client_options");
                let names = change.client_options.keys();
                references.extend(names.map(|name| (options.name(name), name.as_str())));
            }
        }
    }
    references
}
