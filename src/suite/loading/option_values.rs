//! Rewrites option values in a spelling that a client accepts, such as `true` for `True`. Their
//! types come from worker manifests instead of the suite schema.

use std::collections::BTreeMap;

use super::notation;
use crate::checks::spec::script::Script;
use crate::names::{BrokerKind, Role};
use crate::suite::LoadedFiles;
use crate::suite::definition::client_libraries::ClientLibraries;
use crate::suite::definition::options;
use crate::suite::definition::options::ClientOptions;

/// Replaces each value that no known client accepts with an equivalent that one does. Also
/// converts the booleans and durations in the settings of topologies and negative controls.
pub(crate) fn respell_options(loaded: &mut LoadedFiles) {
    let libraries = &loaded.libraries;
    for scenario in loaded.suites.iter_mut().flat_map(|suite| &mut suite.file.scenarios) {
        let scenario = &mut scenario.value;
        for (name, worker) in &mut scenario.workers {
            let worker = &mut worker.value;
            let role = worker.role;
            respell_worker(libraries, role, &mut worker.options, &mut worker.client_options);
            for control in &mut scenario.controls {
                let Some(change) = control.value.change.workers.get_mut(name) else { continue };
                respell_worker(libraries, role, &mut change.options, &mut change.client_options);
            }
        }
        if let Some(script) = &mut scenario.workload.script
            && let Some(&broker) = scenario.brokers.first()
        {
            respell_script(libraries, broker, script);
        }
        let topology = &mut scenario.topology;
        let controls = scenario.controls.iter_mut();
        let changes = controls.map(|control| &mut control.value.change.settings);
        let settings = changes.chain([&mut topology.server, &mut topology.settings]);
        let groups = topology.destinations.values_mut().map(|destination| &mut destination.group);
        for (name, value) in settings.flat_map(BTreeMap::values_mut).chain(groups).flatten() {
            respell_setting(name, value);
        }
    }
}

fn respell_setting(name: &str, value: &mut String) {
    // For another setting, `on` or `no` can be a keyword.
    let is_boolean =
        notation::is_switch(name) || value.to_ascii_lowercase().parse::<bool>().is_ok();
    let canonical = if is_boolean {
        notation::boolean(value)
    } else {
        notation::duration(value, notation::unit_ms(name))
    };
    if let Some(canonical) = canonical {
        *value = canonical;
    }
}

fn respell_worker(
    libraries: &ClientLibraries,
    role: Role,
    options_by_broker: &mut BTreeMap<BrokerKind, BTreeMap<String, String>>,
    options_by_library: &mut BTreeMap<String, BTreeMap<String, Option<String>>>,
) {
    for (broker, values) in options_by_broker {
        let clients = libraries.options(*broker).unwrap_or_default();
        for (name, value) in values {
            respell_value(&clients, *broker, role, name, value);
        }
    }
    for (library, values) in options_by_library {
        let Some(library) = libraries.get(library) else { continue };
        let clients = library.declared_options().unwrap_or_default();
        for (name, value) in values {
            let Some(value) = value else { continue };
            respell_value(&clients, library.broker, role, name, value);
        }
    }
}

fn respell_script(libraries: &ClientLibraries, broker: BrokerKind, script: &mut Script) {
    let clients = libraries.options(broker).unwrap_or_default();
    for (role, values) in script.options_by_role_mut() {
        for (name, value) in values {
            respell_value(&clients, broker, role, name, value);
        }
    }
}

fn respell_value(
    clients: &[&ClientOptions],
    broker: BrokerKind,
    role: Role,
    name: &str,
    value: &mut String,
) {
    let worker_values = options::find_worker_option(name).map(|(values, _)| values);
    let is_accepted = |text: &str| {
        let client_values =
            clients.iter().filter_map(|client| client.allowed_values(broker, role, name));
        client_values.chain(worker_values.as_ref()).any(|values| values.allows(text))
    };
    let spellings = [
        Some(value.clone()),
        Some(value.to_ascii_lowercase()),
        notation::boolean(value),
        notation::duration(value, notation::unit_ms(name)),
    ];
    if let Some(accepted) = spellings.into_iter().flatten().find(|text| is_accepted(text)) {
        *value = accepted;
    }
}
