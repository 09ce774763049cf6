//! The kinds of scenario that diagnoses tell apart.

use std::collections::BTreeMap;

/// By scenario id.
pub(crate) type ClassesByScenario = BTreeMap<String, FaultClass>;

/// Scenarios of one class fail for the same causes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FaultClass {
    Duplicate,
    /// Old events arrive again after newer ones.
    Replay,
    BadMessage,
    KilledAtWork,
    KilledAtCommit,
    KilledAtAck,
    Sigterm,
    SqlError,
    LastingSqlError,
    /// A second fault while an event keeps failing.
    InterruptedRetry,
    FailedAck,
    BrokerOutage,
    /// A crash or an error at an HTTP request.
    Call,
    /// The same at a publish or a Kafka transaction.
    Publish,
    DeadLetter,
    Delay,
    /// A second instance overtakes a commit.
    SlowCommit,
    /// The work is taken from a running instance.
    SecondInstance,
    /// A second instance joins a healthy one.
    Rebalance,
    NewGroup,
    /// A crash or an error with several partitions in one poll.
    Partitions,
}
