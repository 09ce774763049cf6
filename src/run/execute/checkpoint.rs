//! Collects the run record's entries for servers and units, so that it can be saved during a run.

use std::collections::BTreeMap;
use std::path::Path;

use crate::evidence::History;
use crate::evidence::event::Event;
use crate::servers::pool::Server;
use crate::verdict::{ServerRun, UnitRun};

/// The progress of a run so far.
#[derive(Clone, Default)]
pub(crate) struct Checkpoint {
    pub(crate) servers: Vec<ServerRun>,
    pub(crate) units: BTreeMap<String, UnitRun>,
    /// Whether any unit got its servers and workers, and ran to its end.
    pub(crate) has_result: bool,
}

impl Checkpoint {
    pub(super) fn add_servers<const N: usize>(&mut self, servers: [&Server; N]) {
        for server in servers.into_iter().flat_map(server_runs) {
            if !self.servers.contains(&server) {
                self.servers.push(server);
            }
        }
    }
}

/// One entry for each version of a server.
pub(super) fn server_runs(server: &Server) -> Vec<ServerRun> {
    [first_run(server)].into_iter().chain(upgraded_run(server)).collect()
}

fn first_run(server: &Server) -> ServerRun {
    ServerRun {
        kind: server.key.kind,
        pin: server.key.pin.clone(),
        image: server.image.name.clone(),
        digest: server.image.digest.clone(),
        source: server.image.source.to_owned(),
        boot_ms: server.boot_ms,
    }
}

/// The version that the server is upgraded to. It has no time to boot, because a fault starts it.
fn upgraded_run(server: &Server) -> Option<ServerRun> {
    let pin = server.key.then.as_ref()?;
    let image = server.first_node().image_of(pin)?;
    Some(ServerRun {
        kind: server.key.kind,
        pin: pin.clone(),
        image: image.name.clone(),
        digest: image.digest.clone(),
        source: image.source.to_owned(),
        boot_ms: 0,
    })
}

/// The condition and the milliseconds of each wait in a history, longest first.
pub(super) fn longest_waits(history_path: &Path) -> Vec<(String, u64)> {
    let Ok(history) = History::read_global(history_path) else { return Vec::new() };
    let mut waits = Vec::new();
    for event in history.events() {
        if let Event::Waited { what: condition, waited_us, .. } = event {
            waits.push((condition.clone(), waited_us / 1000));
        }
    }
    waits.sort_by_key(|(_, ms)| std::cmp::Reverse(*ms));
    waits
}
