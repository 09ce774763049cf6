//! Names of client libraries in suites, and in sets of clients.
//! Loaded files come in; a problem for each library that no worker has comes out.
//! It must never speak where no worker is known: a suite can be read far from any of them.

use super::deviations::Spot;
use crate::suite::Loaded;
use crate::suite::pins::ClientPath;
use crate::suite::problem::{Problem, is_slip, suggest};
use crate::suite::rule::Rule;
use crate::suite::source::Route;

/// What stands under the name of a library that there is not would be ignored in silence.
pub(super) fn validate(loaded: &Loaded, problems: &mut Vec<Problem>) {
    let known = &loaded.libraries;
    if known.names().next().is_none() {
        return;
    }
    // A set is for all workers that there are, and not all of them may be here.
    let misspelt = in_sets(loaded).into_iter().filter(|(_, own)| is_slip(own, known.names()));
    for (spot, path) in client_paths(loaded) {
        let Some(library) = known.get(&path.library) else { continue };
        for (key, version) in [("from", &path.from), ("to", &path.to)] {
            if !library.supports(version) {
                let message = format!("no worker can be built with {} {version}", path.library);
                let help = suggest(version, library.versions.iter().map(String::as_str));
                let spot = Spot { source: spot.source, route: spot.route.key(key) };
                problems.push(spot.with_help(Rule::UnknownLibrary, message, help));
            }
        }
    }
    for (spot, library) in named(loaded).into_iter().chain(misspelt) {
        if known.get(library).is_none() {
            let message = format!("no worker provides the client library `{library}`");
            let help = suggest(library, known.names());
            problems.push(spot.with_help(Rule::UnknownLibrary, message, help));
        }
    }
}

/// Those that a set of clients has, or a way between two versions.
fn in_sets(loaded: &Loaded) -> Vec<(Spot<'_>, &str)> {
    let sets = loaded.pins.iter().flat_map(|read| read.file.clients.iter().map(move |s| (read, s)));
    let libraries = sets.flat_map(|(read, (set, versions))| {
        versions.keys().map(move |library| {
            let route = Route::default().key("clients").key(set).name(library);
            (Spot { source: &read.source, route }, library.as_str())
        })
    });
    let paths = client_paths(loaded);
    let paths = paths.map(|(Spot { source, route }, path)| {
        (Spot { source, route: route.key("library") }, path.library.as_str())
    });
    libraries.chain(paths).collect()
}

/// The ways on which clients are exchanged.
fn client_paths(loaded: &Loaded) -> impl Iterator<Item = (Spot<'_>, &ClientPath)> {
    loaded.pins.iter().flat_map(|read| {
        let paths = read.file.client_paths.iter().enumerate();
        paths.map(|(index, path)| {
            let route = Route::default().key("client_paths").item(index);
            (Spot { source: &read.source, route }, &path.value)
        })
    })
}

/// Every place that names a library.
fn named(loaded: &Loaded) -> Vec<(Spot<'_>, &str)> {
    let mut all = Vec::new();
    for (read, index, scenario) in loaded.scenarios() {
        let own = Route::default().key("scenarios").item(index);
        let spot = |route: Route| Spot { source: &read.source, route };
        let options_at = |route: &Route| route.key("client_options");
        for (worker, spec) in &scenario.workers {
            let at = options_at(&own.key("workers").key(worker));
            let libraries = spec.value.client_options.keys();
            all.extend(libraries.map(|library| (spot(at.name(library)), library.as_str())));
        }
        for (n, control) in scenario.controls.iter().enumerate() {
            let workers = own.key("controls").item(n).key("change").key("workers");
            for (worker, change) in &control.value.change.workers {
                let at = options_at(&workers.key(worker));
                let libraries = change.client_options.keys();
                all.extend(libraries.map(|library| (spot(at.name(library)), library.as_str())));
            }
        }
        for (n, known) in scenario.known.iter().enumerate() {
            let at = own.key("known").item(n).key("for").key("client");
            all.extend(known.versions_of.client.as_deref().map(|library| (spot(at), library)));
        }
        for (n, expect) in scenario.expect_for.iter().enumerate() {
            let at = own.key("expect_for").item(n).key("client");
            all.extend(expect.client.as_deref().map(|library| (spot(at), library)));
        }
    }
    for read in &loaded.deviations {
        for (n, deviation) in read.file.deviations.iter().enumerate() {
            let route = Route::default().key("deviations").item(n).key("for").key("client");
            let spot = Spot { source: &read.source, route };
            let library = deviation.versions_of.client.as_deref();
            all.extend(library.map(|library| (spot, library)));
        }
    }
    all
}
