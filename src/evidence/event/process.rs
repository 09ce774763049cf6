//! How records identify a worker process and its exit status.

use serde::{Deserialize, Serialize};

/// Identifies one process of a worker, uniquely within a unit.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Process {
    pub worker: String,
    /// 1 for the worker's first process, and one more for each restart.
    pub incarnation: u32,
}

impl Process {
    /// Whether it belongs to this worker of the scenario. The instances of a worker `name` are
    /// called `name-1`, `name-2` and so on.
    pub fn belongs_to(&self, worker: &str) -> bool {
        let Some(suffix) = self.worker.strip_prefix(worker) else { return false };
        let instance = suffix.strip_prefix('-');
        suffix.is_empty() || instance.is_some_and(|number| number.parse::<u32>().is_ok())
    }
}

impl std::fmt::Display for Process {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.worker, self.incarnation)
    }
}

/// The exit code of a process, or the signal that killed it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Exit {
    Code(i32),
    Signal(i32),
}

impl std::fmt::Display for Exit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Code(code) => write!(f, "code {code}"),
            Self::Signal(signal) => write!(f, "signal {signal}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_belongs_to_its_worker_but_not_to_similar_names() {
        let is_of = |process: &str, worker: &str| {
            Process { worker: process.to_owned(), incarnation: 1 }.belongs_to(worker)
        };
        assert!(is_of("shop", "shop") && is_of("shop-2", "shop"));
        for name in ["shop-old", "shops", "shop2", "old-shop", "shop-1-2"] {
            assert!(!is_of(name, "shop"), "{name}");
        }
        assert!(!is_of("shop", "shop-2"));
    }
}
