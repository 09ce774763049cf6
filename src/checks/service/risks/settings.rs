//! The risks of client settings whose harm a test does not bring about: it has one broker, creates
//! the subscription first, and aborts only copies of events.

use super::{Assessment, Evidence, Risk};
use crate::evidence::History;
use crate::names::client_setting::ClientSetting::{ProducerAcks, ReadsCommitted, StartsAtEarliest};

pub(super) fn assess(risk: Risk, history: &History) -> Assessment {
    let (risky, safe, setting) = match risk {
        Risk::ReadUncommitted => {
            (ReadsCommitted(false), ReadsCommitted(true), "isolation.level=read_uncommitted")
        }
        Risk::StartLatest => {
            (StartsAtEarliest(false), StartsAtEarliest(true), "the initial position Latest")
        }
        Risk::LeaderAck => (ProducerAcks(1), ProducerAcks(-1), "acks=1"),
        _ => return Assessment::NoEvidence,
    };
    let mut safe_uses = Vec::from_iter(history.used_settings());
    safe_uses.retain(|used| used.setting == safe);
    let mut risky_uses = Vec::from_iter(history.used_settings());
    risky_uses.retain(|used| used.setting == risky);
    // With both values, the risky one may be that of a framework's client for its own topics.
    let has_both = |worker: &str| safe_uses.iter().any(|used| used.worker == worker);
    match risky_uses.iter().find(|used| !has_both(&used.worker)) {
        Some(used) => {
            Assessment::Observed(Evidence::Configured { worker: used.worker.clone(), setting })
        }
        None if risky_uses.is_empty() && !safe_uses.is_empty() => Assessment::Absent,
        None => Assessment::NoEvidence,
    }
}
