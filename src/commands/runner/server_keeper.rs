//! Owns servers that outlive a run. They have a run lock and a reaper of their own, so they are
//! removed even if the runner is killed between two runs.

use super::reaper::Reaper;
use crate::commands::error::Error;
use crate::host::env::run_lock::{Keep, RunLock};
use crate::servers::pool::kept::KeptServers;

pub(crate) struct ServerKeeper {
    pub(crate) servers: KeptServers,
    _run_lock: RunLock,
    _reaper: Option<Reaper>,
}

impl ServerKeeper {
    pub(crate) fn new() -> Result<Self, Error> {
        let run_lock = RunLock::acquire(Keep::Nothing).map_err(Error::inconclusive)?;
        let reaper = Reaper::start(run_lock.id());
        let servers = KeptServers::new(run_lock.labels());
        Ok(Self { servers, _run_lock: run_lock, _reaper: reaper })
    }

    pub(crate) async fn shut_down(self) {
        self.servers.remove_all().await;
    }
}
