//! Closes the network of each of a service's processes, and records the addresses that it refuses.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};

use crate::evidence::Recorder;
use crate::evidence::event::refusal::{RefusedAddress, UrlVariable};
use crate::evidence::event::{Event, Process};
use crate::evidence::secrets::{label_imported_text, resolve_references};
use crate::host::env::docker::endpoint::Endpoint;
use crate::host::env::dotenv;
use crate::host::process::network::{self, CannotClose, ClosedNetwork, Observer};
use crate::names::Role;
use crate::names::address::Address;
use crate::plan::Unit;
use crate::run::service::observed::Services;
use crate::run::unit::supervisor_state::SupervisorState;
use crate::suite::definition::compose::containers_in;
use crate::suite::definition::program::ServiceSpec;

/// The most addresses that a unit records for its start, and again for its events.
const MAX_ADDRESSES: usize = 100;

/// What the closed networks of a unit's processes have seen.
#[derive(Debug, Default)]
pub(crate) struct Refusals(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    have_events_begun: bool,
    ready: BTreeSet<Process>,
    /// By address and worker.
    refused: BTreeMap<(Address, String), RefusedAddress>,
    /// A process of the run was only not listening yet, or no longer, if one of these was refused.
    own: BTreeSet<Address>,
}

#[derive(Debug)]
struct ProcessObserver {
    state: Arc<Mutex<State>>,
    process: Process,
    /// `None` for a migration, a probe or a reset.
    role: Option<Role>,
    /// The variables that it gets besides the runner's.
    env: BTreeMap<String, String>,
    /// Where its `.env` file would be.
    directory: Option<String>,
}

fn state_of(supervisor: &SupervisorState) -> MutexGuard<'_, State> {
    supervisor.refusals.0.lock()
}

/// Fails before anything starts if a program needs a closed network that it cannot have.
pub(crate) fn check_support(units: &[Unit]) -> Result<(), CannotClose> {
    let needs_filter = |service: &ServiceSpec| {
        !service.has_open_network() && (service.runs_on_host() || service.has_outside_store())
    };
    if units.iter().flat_map(Unit::services).any(needs_filter) {
        network::check_support()?;
    }
    Ok(())
}

/// `None` if the user has opened the network, or the process has its Compose project's own.
pub(super) fn of_process(
    services: Services<'_>,
    service: &ServiceSpec,
    process: &Process,
    env: &BTreeMap<String, String>,
) -> Option<ClosedNetwork> {
    if service.has_open_network() || service.is_compose_service() {
        return None;
    }
    let mut reach = service.reachable_addresses();
    // The user has given these to ackproof, for the program's use.
    let registry = service.registry.as_deref().and_then(|url| resolve_references(url).ok());
    reach.extend(registry.as_deref().and_then(Address::of_url));
    if !containers_in(&service.command).is_empty() {
        reach.extend(Endpoint::current().ok().and_then(|engine| engine.address()));
    }
    let observer = ProcessObserver {
        state: Arc::clone(&services.state.refusals.0),
        process: process.clone(),
        role: services.worker_spec(process).map(|worker| worker.role),
        env: env.clone(),
        directory: service.directory.clone(),
    };
    Some(ClosedNetwork {
        reach,
        ignored: service.ignored_addresses(),
        observer: Arc::new(observer),
    })
}

/// Call it for the value of `{port}`.
pub(super) fn note_own_port(supervisor: &SupervisorState, port: u16) {
    state_of(supervisor).own.insert(Address::host(&Ipv4Addr::LOCALHOST.to_string(), Some(port)));
}

pub(super) fn note_ready(supervisor: &SupervisorState, process: &Process) {
    state_of(supervisor).ready.insert(process.clone());
}

/// Call it before an event can reach a process.
pub(super) fn note_event(supervisor: &SupervisorState) {
    state_of(supervisor).have_events_begun = true;
}

/// Call it once the unit's processes have ended.
pub(super) fn record(supervisor: &SupervisorState, recorder: &Recorder) {
    let refused = state_of(supervisor).take_refused();
    for refusal in refused {
        recorder.record(Event::Refused(refusal));
    }
}

impl State {
    fn take_refused(&mut self) -> Vec<RefusedAddress> {
        let mut refused = std::mem::take(&mut self.refused);
        refused.retain(|(address, _), _| !self.own.contains(address));
        // A connection says more than the lookup before it.
        let lookups_with_connection =
            Vec::from_iter(refused.keys().filter_map(|(address, worker)| {
                let Address::Host { name, port: Some(_) } = address else { return None };
                Some((Address::host(name, None), worker.clone()))
            }));
        for lookup in &lookups_with_connection {
            refused.remove(lookup);
        }
        refused.into_values().collect()
    }
}

impl ProcessObserver {
    /// A producer and a redriver do nothing else, and a relay gives no sign that it has started.
    fn is_handling_events(&self, state: &State) -> bool {
        match self.role {
            Some(Role::Producer | Role::Redriver) => true,
            Some(Role::Relay) => state.have_events_begun,
            _ => state.have_events_begun && state.ready.contains(&self.process),
        }
    }

    fn variables_with(&self, address: &Address) -> Vec<UrlVariable> {
        let inherited = std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        let mut variables = BTreeMap::from_iter(inherited);
        variables.extend(self.env.clone());
        let all = variables.into_iter().chain(dotenv::variables(self.directory.as_deref()));
        let with_address = all.filter_map(|(name, value)| {
            let scheme = scheme_for(address, &value).filter(|_| !name.is_empty())?;
            Some(UrlVariable { name, scheme })
        });
        Vec::from_iter(BTreeSet::from_iter(with_address))
    }
}

/// `None` unless the value is a URL with the address, or a list of `HOST:PORT`, whose scheme is
/// empty.
fn scheme_for(address: &Address, value: &str) -> Option<String> {
    let Some((scheme, _)) = value.split_once("://") else {
        let mut listed = value.split(',').filter_map(|entry| entry.parse().ok());
        let is_address = |one: Address| {
            matches!(one, Address::Host { port: Some(_), .. }) && one.covers(address)
        };
        return listed.any(is_address).then(String::new);
    };
    let is_scheme = scheme.chars().all(|c| c.is_ascii_alphanumeric() || "+:".contains(c));
    (is_scheme && Address::of_url(value)?.covers(address)).then(|| scheme.to_ascii_lowercase())
}

impl Observer for ProcessObserver {
    fn note_refused(&self, address: &Address, program: &str, is_ignored: bool) {
        let mut state = self.state.lock();
        let during_events = self.is_handling_events(&state);
        let key = (address.clone(), self.process.worker.clone());
        if let Some(known) = state.refused.get_mut(&key) {
            known.during_events |= during_events;
            return;
        }
        let may_hide_effect = during_events && !is_ignored;
        let is_alike = |other: &&RefusedAddress| other.may_hide_effect() == may_hide_effect;
        if state.refused.values().filter(is_alike).count() >= MAX_ADDRESSES {
            return;
        }
        let variables = self.variables_with(address);
        let mut shown = address.to_string();
        // A service can build a host's name from a message.
        if variables.is_empty() && !address.is_local() {
            shown = label_imported_text(&shown);
        }
        let refusal = RefusedAddress {
            address: shown,
            worker: self.process.worker.clone(),
            program: program.to_owned(),
            during_events,
            ignored: is_ignored,
            variables,
        };
        state.refused.insert(key, refusal);
    }

    fn note_own(&self, address: &Address) {
        self.state.lock().own.insert(address.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::secrets;

    fn observer(role: Role) -> ProcessObserver {
        let url = String::from("postgresql://shop:PRIVATE@localhost:5433/shop");
        ProcessObserver {
            state: Arc::default(),
            process: Process { worker: String::from("consumer"), incarnation: 2 },
            role: Some(role),
            env: BTreeMap::from([(String::from("LEDGER_URL"), url)]),
            directory: None,
        }
    }

    fn refuse(observer: &ProcessObserver, address: &str) {
        observer.note_refused(&address.parse().expect("an address"), "python3", false);
    }

    fn recorded(observer: &ProcessObserver) -> Vec<(String, bool)> {
        let refused = observer.state.lock().take_refused();
        refused.into_iter().map(|one| (one.address, one.during_events)).collect()
    }

    #[test]
    fn a_restarted_consumer_handles_events_only_once_it_is_ready() {
        let observer = observer(Role::Consumer);
        observer.state.lock().have_events_begun = true;
        refuse(&observer, "config:1");
        refuse(&observer, "pay:1");
        observer.state.lock().ready.insert(observer.process.clone());
        refuse(&observer, "pay:1");
        let expected = [(String::from("config:1"), false), (String::from("pay:1"), true)];
        assert_eq!(recorded(&observer), expected);
    }

    #[test]
    fn neither_a_late_server_of_the_run_nor_the_lookup_before_a_connection_is_recorded() {
        let observer = observer(Role::Producer);
        for address in ["localhost:8080", "pay", "pay:443", "mail"] {
            refuse(&observer, address);
        }
        observer.note_own(&Address::host("::1", Some(8080)));
        let expected = [(String::from("mail"), true), (String::from("pay:443"), true)];
        assert_eq!(recorded(&observer), expected);
    }

    #[test]
    fn a_list_of_brokers_in_a_dotenv_file_is_named() {
        let dir = tempfile::tempdir().expect("a directory");
        std::fs::write(dir.path().join(".env"), "\u{feff}BROKERS=a:9092, b:9092\r\nMODE=b\r\n")
            .expect("a file");
        let directory = Some(dir.path().display().to_string());
        let observer = ProcessObserver { directory, ..observer(Role::Consumer) };
        let expected = UrlVariable { name: String::from("BROKERS"), scheme: String::new() };
        assert_eq!(observer.variables_with(&Address::host("b", Some(9092))), [expected]);
    }

    #[test]
    fn a_host_that_is_named_after_a_sample_is_shown_by_its_origin() {
        secrets::register_origin(1, "key", "Tenant-88420");
        secrets::conceal_imported_text();
        let observer = observer(Role::Producer);
        refuse(&observer, "tenant-88420.example:80");
        let (shown, _) = &recorded(&observer)[0];
        assert!(shown.starts_with("<sample 1: key") && shown.ends_with(">.example:80"), "{shown}");
    }

    #[test]
    fn a_refusal_names_its_variable_without_the_value() {
        let observer = observer(Role::Consumer);
        refuse(&observer, "127.0.0.1:5433");
        let refused = format!("{:?}", observer.state.lock().take_refused());
        assert!(refused.contains("LEDGER_URL") && !refused.contains("PRIVATE"), "{refused}");
    }
}
