//! Adds a worker variant for each requested client version that no manifest lists.

use std::path::Path;

use super::pin::broker_named;
use super::worker_dirs::{WorkerManifests, load_manifest};
use crate::commands::stderr;
use crate::plan::{Plan, Request};
use crate::suite::definition::manifest::WorkerManifest;
use crate::suite::definition::pins::is_pin;
use crate::suite::loading::notation;
use crate::suite::loading::problem::ProblemDetails;
use crate::suite::validation::rule::Rule;
use crate::suite::{LoadedFiles, Problem};

/// Adds the variants and sets the request's manifests. Removes `@PATH` from its client pins.
/// The planner reports a published version that no worker supports.
pub(super) fn add_for_request(
    loaded: &LoadedFiles,
    request: &mut Request,
    workers: &mut WorkerManifests,
) -> Result<(), Vec<Problem>> {
    for pin in &mut request.overrides {
        *pin = add_pin(workers, pin)?;
    }
    for pins in loaded.pins.iter().map(|read| &read.file) {
        let sets = request.clients.iter().filter_map(|name| pins.clients.get(name));
        for (library, version) in sets.flatten() {
            add_variant(workers, library, &version.value, None)?;
        }
        for path in pins.client_paths.iter().map(|path| &path.value) {
            add_variant(workers, &path.library, &path.from, None)?;
            add_variant(workers, &path.library, &path.to, None)?;
        }
    }
    mark_followed(loaded, request, workers);
    request.manifests = workers.iter().map(|(manifest, _)| manifest.clone()).collect();
    // A local build replaces the published release with the same version.
    let locals = workers.iter().filter(|(manifest, _)| is_local(manifest));
    for local in locals.flat_map(|(manifest, _)| manifest.clients.values()) {
        for published in request.manifests.iter_mut().filter(|manifest| !is_local(manifest)) {
            published.clients.retain(|_, client| {
                client.library != local.library || client.version != local.version
            });
        }
    }
    Ok(())
}

/// Marks the published versions that the selected sets take from a dependency file.
fn mark_followed(loaded: &LoadedFiles, request: &Request, workers: &mut WorkerManifests) {
    let mut followed = Vec::new();
    for pins in loaded.pins.iter().map(|read| &read.file) {
        for (name, set) in pins.clients.iter().filter(|(name, _)| request.clients.contains(name)) {
            let libraries = pins.followed.libraries_of(name);
            let resolved = libraries.filter_map(|library| set.get_key_value(library));
            followed.extend(resolved.map(|(library, version)| (library, &version.value)));
        }
    }
    for (manifest, _) in workers.iter_mut().filter(|(manifest, _)| !is_local(manifest)) {
        for client in manifest.clients.values_mut() {
            let mut versions = followed.iter().filter(|(library, _)| **library == client.library);
            client.follows_file = versions.any(|(_, version)| **version == client.version);
        }
    }
}

/// Adds the variants of an earlier run. Only its command line has the paths of local builds.
pub(crate) fn add_for_rerun(
    plan: &Plan,
    command: &[String],
    workers: &mut WorkerManifests,
) -> Result<(), Vec<Problem>> {
    let values = command.windows(2).filter_map(|pair| match pair[0].as_str() {
        "--pin" => Some(pair[1].as_str()),
        _ => pair[1].strip_prefix("--pin="),
    });
    for pin in values.flat_map(|value| value.split(',')) {
        add_pin(workers, pin)?;
    }
    for pin in plan.units.iter().flat_map(|unit| &unit.scope.pins) {
        if let Some(library) = pin.subject.library() {
            add_variant(workers, library, &pin.version, None)?;
        }
    }
    Ok(())
}

fn is_local(manifest: &WorkerManifest) -> bool {
    manifest.unresolved_client().is_some_and(|(_, releases)| releases.local.is_some())
}

/// Adds the variant for one `--pin` value, and returns the value for the planner.
fn add_pin(workers: &mut WorkerManifests, pin: &str) -> Result<String, Vec<Problem>> {
    let (name, value) = pin.split_once('=').unwrap_or_default();
    let value = notation::strip_version_prefix(value).unwrap_or(value);
    let Some((_, client)) = workers.iter().find_map(|(worker, _)| worker.client_named(name)) else {
        return Ok(pin.to_owned());
    };
    let releases = client.releases.as_ref();
    if broker_named(name).is_some() {
        if client.can_resolve(value.split('@').next().unwrap_or_default())
            && let Some(alias) = releases.and_then(|releases| releases.alias.as_ref())
        {
            stderr::message(&format!(
                "--pin {pin} selects the broker; for the client library, use --pin {alias}={value}"
            ));
        }
        return Ok(pin.to_owned());
    }
    if !value.contains(['@', '/']) {
        add_variant(workers, name, value, None)?;
        return Ok(pin.to_owned());
    }
    let problem = |message: String, help: String| {
        let words = ProblemDetails::new(message).help(help);
        vec![Problem::at(Rule::BadPin, "--pin", pin, name.len() + 1..pin.len(), words)]
    };
    let usage = format!("use {name}=VERSION@PATH, with the version that the build reports");
    let Some((version, path)) = value.split_once('@').filter(|(version, _)| is_pin(version)) else {
        return Err(problem(format!("the local build `{value}` has no valid version"), usage));
    };
    if !client.can_resolve(version) {
        let help = match releases {
            Some(releases) => format!("use a full version in the range `{}`", releases.versions),
            None => "local builds need `releases` in worker.yaml".to_owned(),
        };
        return Err(problem(format!("no worker can be built with a local {name} {version}"), help));
    }
    let path = std::fs::canonicalize(path).map_err(|error| {
        problem(format!("cannot read the local build `{path}`: {error}"), usage)
    })?;
    add_variant(workers, name, version, Some(&path))?;
    Ok(format!("{name}={version}"))
}

fn add_variant(
    workers: &mut WorkerManifests,
    name: &str,
    version: &str,
    local: Option<&Path>,
) -> Result<(), Vec<Problem>> {
    let mut clients = workers.iter().filter_map(|(manifest, _)| manifest.client_named(name));
    if local.is_none() && clients.any(|(_, client)| client.version == version) {
        return Ok(());
    }
    let mut variants = Vec::new();
    for (worker, dir) in workers.iter() {
        if worker.is_usual && worker.client_named(name).is_some() {
            // Only the file still has the version placeholders.
            let template = load_manifest(&dir.join("worker.yaml"))?;
            if let Some(variant) = template.pinned_variant(name, version, local) {
                variants.push((variant, dir.clone()));
            }
        }
    }
    workers.extend(variants);
    Ok(())
}

#[cfg(test)]
mod tests;
