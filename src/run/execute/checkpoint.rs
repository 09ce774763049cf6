//! What the run record says about servers and units, during a run and at its end.

use std::collections::BTreeMap;
use std::path::Path;

use crate::evidence::event::Event;
use crate::run::servers::Server;
use crate::verdict::{ServerRun, UnitRun};

/// The progress of a run so far.
#[derive(Clone, Default)]
pub(crate) struct Checkpoint {
    pub(crate) servers: Vec<ServerRun>,
    pub(crate) units: BTreeMap<String, UnitRun>,
    /// Whether a unit got its servers and workers, and ran to its end.
    pub(crate) has_result: bool,
}

impl Checkpoint {
    pub(super) fn add_servers(&mut self, servers: [&Server; 2]) {
        for server in servers.map(describe) {
            if !self.servers.contains(&server) {
                self.servers.push(server);
            }
        }
    }
}

pub(super) fn describe(server: &Server) -> ServerRun {
    ServerRun {
        kind: server.key.kind,
        pin: server.key.pin.clone(),
        image: server.image.name.clone(),
        digest: server.image.digest.clone(),
        source: server.image.source.to_owned(),
        boot_ms: server.boot_ms,
    }
}

/// What a unit waited for, longest first, by its own history.
pub(super) fn waits(history: &Path) -> Vec<(String, u64)> {
    let Ok(history) = crate::evidence::History::read_global(history) else { return Vec::new() };
    let mut waits: Vec<(String, u64)> = history
        .events()
        .filter_map(|event| match event {
            Event::Waited { what, waited_us, .. } => Some((what.clone(), waited_us / 1000)),
            _ => None,
        })
        .collect();
    waits.sort_by_key(|(_, ms)| std::cmp::Reverse(*ms));
    waits
}
