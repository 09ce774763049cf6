//! Saves the logs of server containers, each to its own file.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;

use super::engine::ServerContainer;
use crate::names::ServerKind;

/// The log directory of a run. The default value has no directory and saves nothing.
#[derive(Debug, Clone, Default)]
pub(crate) struct ServerLogs {
    folder: Option<PathBuf>,
    /// Files per server version: a run can have several containers of the same version.
    counts: Arc<Mutex<BTreeMap<String, u32>>>,
}

impl ServerLogs {
    pub(crate) fn in_folder(folder: PathBuf) -> Self {
        Self { folder: Some(folder), counts: Arc::default() }
    }

    /// Saves the logs in order. A failure is only a warning: it must not hide the run's result.
    pub(crate) async fn save(&self, containers: &[Arc<ServerContainer>]) {
        for container in containers {
            let spec = container.spec();
            let node = spec.pulsar_node().map(|node| format!("-{}", node.slug()));
            let node = node.unwrap_or_default();
            let Some(path) = self.next_path(spec.kind, &(spec.pin.clone() + &node)) else { return };
            if let Err(error) = container.save_log(&path).await {
                tracing::warn!(%error, "cannot save a server log");
            }
        }
    }

    fn next_path(&self, kind: ServerKind, version_and_node: &str) -> Option<PathBuf> {
        let folder = self.folder.as_ref()?;
        let name = format!("{kind}-{version_and_node}");
        let mut counts = self.counts.lock();
        let count = counts.entry(name.clone()).or_insert(0);
        *count += 1;
        let file = if *count == 1 { format!("{name}.log") } else { format!("{name}-{count}.log") };
        Some(folder.join(file))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_log_of_a_failed_boot_is_not_overwritten_at_shutdown() {
        let at_boot = ServerLogs::in_folder(PathBuf::from("logs"));
        let at_shutdown = at_boot.clone();
        let path = |logs: &ServerLogs| logs.next_path(ServerKind::Kafka, "4.3.1");
        assert_eq!(path(&at_boot), Some(PathBuf::from("logs/kafka-4.3.1.log")));
        assert_eq!(path(&at_shutdown), Some(PathBuf::from("logs/kafka-4.3.1-2.log")));
        assert_eq!(path(&ServerLogs::default()), None);
    }
}
