//! Passes servers from one run to the next, for `try --watch`.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::future::join_all;
use parking_lot::Mutex;

use super::{BootSetup, Launcher, Server, ServerPool};
use crate::host::containers::server_logs::ServerLogs;
use crate::host::progress::ProgressSender;
use crate::plan::ServerKey;

/// The servers that no run is using.
#[derive(Clone)]
pub(crate) struct KeptServers {
    /// The container labels of a run lock that outlives all the runs.
    labels: BTreeMap<String, String>,
    idle: Arc<Mutex<Vec<Arc<Server>>>>,
}

impl KeptServers {
    pub(crate) fn new(labels: BTreeMap<String, String>) -> Self {
        Self { labels, idle: Arc::default() }
    }

    /// An empty pool, which takes one of these servers instead of booting its like.
    pub(crate) fn pool(
        &self,
        setup: &BootSetup,
        progress: &ProgressSender,
        logs: ServerLogs,
    ) -> ServerPool {
        let setup = BootSetup { labels: self.labels.clone(), ..setup.clone() };
        let mut pool = ServerPool::start([], &setup, progress, logs);
        pool.launcher.kept = Some(self.clone());
        pool
    }

    /// Keeps those of the pool's servers that hold nothing of the user's project. An existing
    /// cluster is not kept, so that each run cleans up after itself.
    pub(crate) async fn take_back(&self, pool: &ServerPool) {
        let mut tasks = Vec::from_iter(pool.boots.lock().tasks.values().cloned());
        tasks.extend(pool.unseeded_copies());
        for task in tasks {
            let server = task.wait().await.ok();
            self.idle
                .lock()
                .extend(server.filter(|server| server.first_node().session().is_none()));
        }
    }

    pub(crate) async fn remove_all(&self) {
        let servers = std::mem::take(&mut *self.idle.lock());
        join_all(servers.iter().map(|server| server.remove())).await;
    }

    fn take(&self, key: &ServerKey) -> Option<Arc<Server>> {
        let mut idle = self.idle.lock();
        let index = idle.iter().position(|server| server.key == *key)?;
        Some(idle.remove(index))
    }
}

impl ServerPool {
    /// Whether this server stays when the run ends.
    pub(crate) fn keeps(&self, server: &Arc<Server>) -> bool {
        let Some(kept) = &self.launcher.kept else { return false };
        kept.idle.lock().iter().any(|idle| Arc::ptr_eq(idle, server))
    }
}

impl Launcher {
    /// A server of an earlier run that is still running.
    pub(super) async fn reuse(&self, key: &ServerKey) -> Option<Arc<Server>> {
        let kept = self.kept.as_ref().filter(|_| self.seed.is_none())?;
        while let Some(server) = kept.take(key) {
            if is_running(&server).await {
                return Some(server);
            }
            server.remove().await;
        }
        None
    }
}

async fn is_running(server: &Server) -> bool {
    for node in &server.nodes {
        if !node.container().state().await.is_ok_and(|state| state.running && !state.paused) {
            return false;
        }
    }
    true
}
