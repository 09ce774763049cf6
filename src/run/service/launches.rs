//! Knows which program each of a unit's processes runs, so that a lesson from one start applies to
//! that program in every unit, and to no other program.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, LazyLock};

use parking_lot::{Mutex, MutexGuard};
use regex::Regex;

use crate::evidence::event::Process;
use crate::evidence::hashing::sha256_of;
use crate::host::process::spawner::ProcessSpec;
use crate::run::unit::supervisor_state::SupervisorState;
use crate::servers::proxy::login::Launch;
use crate::suite::definition::program::ServiceSpec;

/// By process tag, or by the address of a Compose dependency.
#[derive(Debug, Default)]
pub(crate) struct Launches(Mutex<BTreeMap<String, Arc<Launch>>>);

fn all(supervisor: &SupervisorState) -> MutexGuard<'_, BTreeMap<String, Arc<Launch>>> {
    supervisor.launches.0.lock()
}

fn tag_of(unit_tag: &str, process: &Process) -> String {
    format!("{unit_tag}/{process}")
}

pub(super) fn add(
    supervisor: &SupervisorState,
    unit_tag: &str,
    process: &Process,
    program: &ServiceSpec,
    built: &ProcessSpec,
) {
    let tag = tag_of(unit_tag, process);
    // A worker's probes share a tag.
    all(supervisor).entry(tag.clone()).or_insert_with(|| {
        let program = identify(program, built.image.as_deref());
        Arc::new(Launch {
            name: process.worker.clone(),
            program,
            tag: Some(tag),
            ..Launch::default()
        })
    });
}

pub(super) fn add_dependency(
    supervisor: &SupervisorState,
    name: &str,
    image: &str,
    address: IpAddr,
) -> Arc<Launch> {
    let program = sha256_of(format!("{name} {image}").as_bytes());
    let launch = Arc::new(Launch { name: name.to_owned(), program, ..Launch::default() });
    all(supervisor).insert(address.to_string(), Arc::clone(&launch));
    launch
}

pub(crate) fn of(supervisor: &SupervisorState, unit_tag: &str, process: &Process) -> Arc<Launch> {
    find(supervisor, Some(&tag_of(unit_tag, process)), None)
}

/// All unknown clients count as one program.
pub(super) fn find(
    supervisor: &SupervisorState,
    tag: Option<&str>,
    address: Option<IpAddr>,
) -> Arc<Launch> {
    let key = tag.map(str::to_owned).or(address.map(|address| address.to_string()));
    let known = key.and_then(|key| all(supervisor).get(&key).cloned());
    known.unwrap_or_else(|| {
        Arc::new(Launch { name: String::from("unknown client"), ..Launch::default() })
    })
}

/// Whether it has dropped a connection over TLS since the last call. The proxy has learned from
/// that, so another start can succeed.
pub(crate) fn take_tls_failure(launch: &Launch) -> bool {
    launch.unfinished_tls.swap(0, Ordering::SeqCst) > 0
}

fn identify(program: &ServiceSpec, image: Option<&str>) -> String {
    // The port of a registry can differ between units.
    static PORT: LazyLock<Regex> = LazyLock::new(|| Regex::new(":[0-9]+").expect("a pattern"));
    let settings = format!("{:?} {:?}", program.command, program.env);
    let service = program.compose.as_ref().map(|compose| (&compose.files, &compose.service));
    let identity = (PORT.replace_all(&settings, ""), &program.directory, service, image);
    sha256_of(format!("{identity:?}").as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn another_command_checkout_or_image_is_another_program_but_another_port_is_not() {
        let program =
            |line: &str| ServiceSpec { command: vec![line.to_owned()], ..ServiceSpec::default() };
        let service = program("v1 localhost:4001");
        let identity = identify(&service, None);
        assert_eq!(identity, identify(&program("v1 localhost:4002"), None));
        assert_ne!(identity, identify(&program("v2 localhost:4001"), None));
        assert_ne!(identity, identify(&service, Some("app:1")));
        let old = ServiceSpec { directory: Some(String::from("old")), ..service };
        assert_ne!(identity, identify(&old, None));
    }
}
