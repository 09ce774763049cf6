//! Respells option values, whose types come from worker manifests instead of the suite schema.

use std::collections::BTreeMap;

use super::notation;
use crate::names::{BrokerKind, Role};
use crate::suite::library::Libraries;
use crate::suite::options::ClientOptions;
use crate::suite::{Loaded, options};

type ByBroker = BTreeMap<BrokerKind, BTreeMap<String, String>>;
type ByLibrary = BTreeMap<String, BTreeMap<String, Option<String>>>;

/// Replaces each value that no known client accepts with an equivalent that one does.
pub(crate) fn respell_options(loaded: &mut Loaded) {
    let libraries = &loaded.libraries;
    for scenario in loaded.suites.iter_mut().flat_map(|read| &mut read.file.scenarios) {
        let scenario = &mut scenario.value;
        for (name, spec) in &mut scenario.workers {
            let spec = &mut spec.value;
            worker(libraries, spec.role, &mut spec.options, &mut spec.client_options);
            for control in &mut scenario.controls {
                if let Some(change) = control.value.change.workers.get_mut(name) {
                    worker(libraries, spec.role, &mut change.options, &mut change.client_options);
                }
            }
        }
        let topology = &mut scenario.topology;
        let changes = scenario.controls.iter_mut().map(|own| &mut own.value.change.settings);
        let settings = changes.chain([&mut topology.server, &mut topology.settings]);
        for value in settings.flat_map(BTreeMap::values_mut).flat_map(BTreeMap::values_mut) {
            if value.eq_ignore_ascii_case("true") || value.eq_ignore_ascii_case("false") {
                value.make_ascii_lowercase();
            }
        }
    }
}

fn worker(libraries: &Libraries, role: Role, by_broker: &mut ByBroker, by_library: &mut ByLibrary) {
    for (broker, given) in by_broker {
        let clients = libraries.options(*broker).unwrap_or_default();
        for (name, value) in given {
            respell(&clients, *broker, role, name, value);
        }
    }
    for (library, given) in by_library {
        let Some(library) = libraries.get(library) else { continue };
        let clients = library.told().unwrap_or_default();
        for (name, value) in given {
            let Some(value) = value else { continue };
            respell(&clients, library.broker, role, name, value);
        }
    }
}

fn respell(
    clients: &[&ClientOptions],
    broker: BrokerKind,
    role: Role,
    name: &str,
    value: &mut String,
) {
    let own = options::own(name).map(|(values, _)| values);
    let is_accepted = |text: &str| {
        let known = clients.iter().filter_map(|client| client.of(broker, role, name));
        known.chain(own.as_ref()).any(|values| values.admit(text))
    };
    let spellings = [
        Some(value.clone()),
        Some(value.to_ascii_lowercase()),
        notation::boolean(value),
        notation::duration(value, notation::unit_of(name)),
    ];
    if let Some(accepted) = spellings.into_iter().flatten().find(|text| is_accepted(text)) {
        *value = accepted;
    }
}
