//! Released names of the methods in `workers`.

use std::io;
use std::path::{Path, PathBuf};

use crate::process::sockets::SocketOwner;
use crate::suite::handler::HandlerRule;
use crate::workers::cache::BuildCache;
use crate::workers::live::LiveWorker;
use crate::workers::probe::ProtocolProbe;
use crate::workers::protocol::BehaviourRule;

impl BuildCache {
    pub fn of(worker: &str) -> Self {
        Self::for_worker(worker)
    }

    pub fn target(&self) -> PathBuf {
        self.target_dir()
    }

    pub fn clear(&self, built: &Path) -> io::Result<()> {
        self.remove_stale_output(built)
    }

    pub fn place(&self, key: &str, built: &Path) -> io::Result<PathBuf> {
        self.store(key, built)
    }
}

impl LiveWorker {
    pub fn say(&self, line: String) {
        self.write_line(line);
    }

    pub fn end_family(&self) -> usize {
        self.kill_process_tree()
    }

    pub fn family(&self) -> Vec<u32> {
        self.process_tree()
    }

    pub fn has(&self, owner: &SocketOwner) -> bool {
        self.owns_socket(owner)
    }

    pub fn states(&self) -> Vec<(u32, char)> {
        self.process_states()
    }

    pub fn peak_kib(&self) -> Option<u64> {
        self.peak_rss_kib()
    }
}

impl ProtocolProbe {
    pub fn about(self) -> &'static str {
        self.description()
    }
}

impl BehaviourRule {
    pub fn of(rule: &HandlerRule) -> Self {
        Self::from_handler_rule(rule)
    }
}
