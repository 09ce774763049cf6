//! Validates the client library names in suites, deviations and pins against the worker manifests.
//! Settings under a misspelt name would otherwise be ignored silently.

use crate::suite::LoadedFiles;
use crate::suite::pins::ClientUpgradePath;
use crate::suite::problem::{Problem, is_typo, suggest};
use crate::suite::rule::Rule;
use crate::suite::validation::location::Location;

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
                let help = suggest(version, library.versions.iter().map(String::as_str));
                let field = location.key(key);
                problems.push(field.problem_with_suggestion(Rule::UnknownLibrary, message, help));
            }
        }
    }
    // A pins file can also cover workers that are not installed, so only likely typos count there.
    let mut likely_typos = references_in_pins(loaded);
    likely_typos.retain(|(_, name)| is_typo(name, libraries.names()));
    for (location, name) in references_in_suites(loaded).into_iter().chain(likely_typos) {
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
        let list = Location::root(&pins.source).key("client_paths");
        for (index, path) in pins.file.client_paths.iter().enumerate() {
            paths.push((list.item(index), &path.value));
        }
    }
    paths
}

/// The library names in client version sets and upgrade paths.
fn references_in_pins(loaded: &LoadedFiles) -> Vec<(Location<'_>, &str)> {
    let mut references = Vec::new();
    for pins in &loaded.pins {
        for (set_name, versions) in &pins.file.clients {
            let set = Location::root(&pins.source).key("clients").key(set_name);
            references.extend(versions.keys().map(|name| (set.name(name), name.as_str())));
        }
    }
    for (location, path) in client_paths(loaded) {
        references.push((location.key("library"), path.library.as_str()));
    }
    references
}

/// The library names in scenarios and in deviations files.
fn references_in_suites(loaded: &LoadedFiles) -> Vec<(Location<'_>, &str)> {
    let mut references = Vec::new();
    for (suite, scenario_index, scenario) in loaded.scenarios() {
        let root = Location::root(&suite.source).key("scenarios").item(scenario_index);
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
        for (index, known) in scenario.known.iter().enumerate() {
            let location = root.key("known").item(index).key("for").key("client");
            references.extend(known.versions_of.client.as_deref().map(|name| (location, name)));
        }
        for (index, entry) in scenario.expect_for.iter().enumerate() {
            let location = root.key("expect_for").item(index).key("client");
            references.extend(entry.client.as_deref().map(|name| (location, name)));
        }
    }
    for deviations in &loaded.deviations {
        let list = Location::root(&deviations.source).key("deviations");
        for (index, deviation) in deviations.file.deviations.iter().enumerate() {
            let location = list.item(index).key("for").key("client");
            references.extend(deviation.versions_of.client.as_deref().map(|name| (location, name)));
        }
    }
    references
}
