//! The result of a rule, and its wording.

use std::fmt;

use super::limits::DUE_TIME_LIMIT;
use crate::evidence::event::decision::{Decision as Record, Finish, GiveUp, Restart, Stall, Work};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Decision {
    Wait(Wait),
    Finished(Finish),
    Stalled(Stall),
    Restart(Restart),
    GiveUp(GiveUp),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wait {
    Working(Work),
    /// The service has not rested for long enough.
    Resting,
    /// The service may still make progress with its backlog.
    Backlog,
    /// The service has paused with a backlog, but a timer could explain that.
    ProofOfStall,
    /// A lease, a backoff or a due time may hold its work back.
    PendingWork,
}

impl Decision {
    /// Whether the service is likely to stay idle for long, so that another unit can run.
    pub(crate) fn is_long_wait(&self) -> bool {
        matches!(self, Self::Wait(Wait::ProofOfStall | Wait::PendingWork))
    }

    /// `None` if the wait goes on.
    pub(crate) fn to_record(&self) -> Option<Record> {
        match self {
            Self::Wait(_) | Self::Restart(Restart::AfterExit) => None,
            Self::Finished(reason) => Some(Record::Finished(reason.clone())),
            Self::Stalled(reason) => Some(Record::Stalled(*reason)),
            Self::Restart(reason) => Some(Record::Restarted(*reason)),
            Self::GiveUp(reason) => Some(Record::GaveUp(reason.clone())),
        }
    }
}

/// Follows the name of the service.
impl fmt::Display for Stall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CrashLoop { exits } => write!(f, "exited {exits} times without progress"),
            Self::RepeatingCrashLoop { exits } => {
                write!(f, "exited {exits} times at the same position")
            }
            Self::Pause { quiet_ms } | Self::AtBadMessage { quiet_ms } => {
                write!(f, "left its backlog for {} s", quiet_ms / 1000)
            }
            Self::RedeliveryLoop { redeliveries, .. } => write!(
                f,
                "gets the same events again and again ({redeliveries} times without a write or \
                 an ACK)"
            ),
        }
    }
}

/// Follows the name of the service.
impl fmt::Display for GiveUp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::FailedStarts { exits } => write!(f, "exited {exits} times in a row"),
            Self::Busy(Work::Call) => f.write_str("was still waiting for an HTTP response"),
            Self::Busy(Work::Computation) => f.write_str("was still computing"),
            Self::Busy(Work::Transaction) => f.write_str("still had an open transaction"),
            Self::Starved => f.write_str("had been too busy or starved of CPU time to settle"),
            Self::StillWriting => f.write_str("was still writing"),
            Self::DistantDueTime { column, delay_s } => write!(
                f,
                "has unfinished work that is due in {} ({column}), and ackproof waits at most {}; \
                 shorten that timer for the test",
                format_delay(*delay_s),
                format_delay(DUE_TIME_LIMIT.as_secs())
            ),
        }
    }
}

fn format_delay(seconds: u64) -> String {
    match seconds.div_ceil(60) {
        minutes @ 0..120 => format!("{minutes} min"),
        minutes @ 120..2880 => format!("{} h", minutes / 60),
        minutes => format!("{} days", minutes / 1440),
    }
}
