//! Lists the releases that a repository pins, for commands that plan nothing.

use std::path::{Path, PathBuf};

use super::{Resolver, Wanted, product_of};
use crate::commands::planning::defaults::{DEFAULT_SET, sets_or_default};
use crate::names::release::Release;
use crate::suite::definition::server_pin;
use crate::suite::loading::problem::{ProblemDetails, fail_on_errors, suggest};
use crate::suite::validation::rule::Rule;
use crate::suite::{self, Problem};

/// The pins files of a directory that `run` or `try` use when they start there.
const FILES: [&str; 4] = ["pins.yaml", "pins.yml", "suites/pins.yaml", "suites/pins.yml"];

/// A version of a server or client, and the file that decides it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PinnedRelease {
    /// A server's version can be a release line, such as `3.9`, or have a label.
    pub(crate) release: Release,
    /// The pins file, or the file that the pin follows.
    pub(crate) file: PathBuf,
    /// The native library that a followed client ships, if known.
    pub(crate) bundled: Option<Release>,
}

#[derive(Debug)]
pub(crate) struct PinnedReleases {
    pub(crate) releases: Vec<PinnedRelease>,
    /// One for each pin whose file gives no version. It does not hide the other pins.
    pub(crate) unresolved: Vec<Problem>,
}

/// The servers and clients that a pins file names, or the pins files of a directory. Without names
/// of sets or client sets, the defaults of `run` apply. Empty for a directory without pins.
/// The pin of a `replaced` product does not follow its file.
pub(crate) fn pinned_releases(
    path: &Path,
    sets: &[String],
    client_sets: &[String],
    replaced: &[Release],
) -> Result<PinnedReleases, Vec<Problem>> {
    let files = if path.is_dir() {
        FILES.iter().map(|name| path.join(name)).filter(|file| file.is_file()).collect()
    } else {
        vec![path.to_owned()]
    };
    let mut releases = Vec::new();
    let mut unresolved = Vec::new();
    let (mut known_sets, mut known_client_sets) = (Vec::new(), Vec::new());
    for file in files {
        let mut loaded = suite::load(&[&file]);
        fail_on_errors(suite::validate(&loaded))?;
        let mut wanted = Wanted { sets: sets_or_default(&loaded, sets), ..Wanted::default() };
        wanted.client_sets = client_sets.to_vec();
        wanted.replaced = replaced.iter().map(|release| release.product.clone()).collect();
        if client_sets.is_empty() {
            wanted.client_sets.push(DEFAULT_SET.to_owned());
        }
        let mut resolver = Resolver::new(&wanted, None);
        for pins in &mut loaded.pins {
            known_sets.extend(pins.file.sets.keys().cloned());
            known_client_sets.extend(pins.file.clients.keys().cloned());
            let file = PathBuf::from(&pins.source.display);
            let mut add = |product: &str, version: &str| {
                let release = Release::new(product, version);
                releases.push(PinnedRelease { release, file: file.clone(), bundled: None });
            };
            for (server, pin) in
                wanted.sets.iter().filter_map(|set| pins.file.sets.get(set)).flatten()
            {
                add(&server.to_string(), server_pin::version(&pin.value));
            }
            let clients = wanted.client_sets.iter().filter_map(|set| pins.file.clients.get(set));
            for (library, pin) in clients.flatten() {
                add(product_of(library), &pin.value);
            }
            resolver.resolve(pins);
        }
        unresolved.extend(resolver.problems);
        releases.extend(resolver.resolved);
    }
    require_known("pin set", sets, &known_sets)?;
    require_known("client set", client_sets, &known_client_sets)?;
    releases.sort();
    releases.dedup();
    Ok(PinnedReleases { releases, unresolved })
}

fn require_known(kind: &str, names: &[String], known: &[String]) -> Result<(), Vec<Problem>> {
    let Some(name) = names.iter().find(|name| !known.contains(name)) else { return Ok(()) };
    let help = suggest(name, known.iter().map(String::as_str));
    let details = ProblemDetails::new(format!("unknown {kind} `{name}`")).help(help);
    Err(vec![Problem::in_request(Rule::UnknownSet, details)])
}
