//! Removes the options that have no effect from a plan, because workers refuse to start with them.

use std::collections::{BTreeMap, BTreeSet};

use super::{Plan, Unit};
use crate::names::Role;
use crate::suite::definition::ignored_options::is_ignored;
use crate::suite::definition::manifest::WorkerManifest;

/// Returns a warning for each option and library.
pub(crate) fn remove(plan: &mut Plan, manifests: &[&WorkerManifest]) -> BTreeSet<String> {
    let mut warnings = BTreeSet::new();
    for unit in &mut plan.units {
        let broker = unit.broker;
        for (manifest_name, role, options) in client_options(unit) {
            let manifest = manifests.iter().find(|manifest| manifest.name == manifest_name);
            let Some(client) = manifest.and_then(|manifest| manifest.clients.get(&broker)) else {
                continue;
            };
            options.retain(|name, value| {
                let is_removed = is_ignored(client, broker, role, name, value);
                if is_removed {
                    let library = &client.library;
                    warnings.insert(format!(
                        "warning: option `{name}` has no effect with {library} and is left out"
                    ));
                }
                !is_removed
            });
        }
    }
    warnings
}

/// The manifest's name, the role and the options of each of the unit's clients.
fn client_options(unit: &mut Unit) -> Vec<(String, Role, &mut BTreeMap<String, String>)> {
    let manifest_names: Vec<String> =
        unit.workers.values().map(|worker| unit.manifest_name_for(worker).clone()).collect();
    let mut clients = Vec::new();
    for (worker, manifest_name) in unit.workers.values_mut().zip(manifest_names) {
        if let Some(options) = worker.options.get_mut(&unit.broker) {
            clients.push((manifest_name, worker.role, options));
        }
    }
    if let Some(script) = &mut unit.workload.script {
        for (role, options) in script.options_by_role_mut() {
            clients.push((unit.worker_manifest.clone(), role, options));
        }
    }
    clients
}
