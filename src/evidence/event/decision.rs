//! The record of a decision that ended a wait for a service. It has no values of the user's.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Decision {
    Finished(Finish),
    Stalled(Stall),
    Restarted(Restart),
    GaveUp(GiveUp),
}

/// Why no more work is expected. A `column` is written as `table.column`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Finish {
    /// The state is that of the fault-free runs.
    ExpectedState,
    /// A negative control has made the writes of all its events.
    ExpectedWrites,
    /// Each event of a serial run did the same as the first, which was watched for longer.
    AlikeFootprints,
    /// A scenario has repeated a row, which decided the run. No late effect was awaited.
    RepeatedRow,
    /// The service rested for the settle time.
    Settled,
    /// The service never rested, but that is how it idles.
    IdleActivity,
    /// Work may have been pending, but the service did not resume it.
    PauseExpired,
    /// The same, although the due time of an unfinished row had passed.
    DueTimePassed { column: String },
    /// The same, although the service took over other jobs this long after their claim.
    LeaseExpired { lease_s: u64 },
}

/// How a service showed that it will not finish its backlog.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Stall {
    CrashLoop {
        exits: usize,
    },
    /// The service writes before each exit, but gets no further.
    RepeatingCrashLoop {
        exits: usize,
    },
    /// No timer and no slow handler explains the pause.
    Pause {
        quiet_ms: u64,
    },
    /// The service was sent an event this many more times, without an effect or an ACK.
    RedeliveryLoop {
        quiet_ms: u64,
        redeliveries: usize,
    },
    /// A pause that would prove nothing if the workload had no bad message.
    AtBadMessage {
        quiet_ms: u64,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Restart {
    AfterExit,
    /// Only a new process repeats an ACK that no later one covers.
    LostAck,
}

/// Why the runner cannot tell whether the service would finish.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum GiveUp {
    /// The service kept exiting before it had subscribed.
    FailedStarts { exits: usize },
    /// At the deadline.
    Busy(Work),
    /// The service had stopped writing at the deadline, but had not been able to rest.
    Starved,
    /// At the deadline.
    StillWriting,
    /// An unfinished row is due this long after the last write.
    DistantDueTime { column: String, delay_s: u64 },
}

/// Evidence that a service has not finished, although it writes nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Work {
    Call,
    Computation,
    Transaction,
}
