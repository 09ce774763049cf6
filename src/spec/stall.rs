//! The `stall` fault: a handler paused at a failpoint.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::PointTrigger;
use crate::names::ID_PATTERN;

/// Whom a stall holds, when, and how long.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StallSpec {
    /// Name of the fault inside its scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// What fires it.
    pub when: PointTrigger,
    /// What ends it.
    pub until: StallEnd,
}

/// What ends a stall.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum StallEnd {
    /// Another process received the same event: proof that the limit was passed.
    ReceivedElsewhere,
    /// Another process is at work beside it, with whichever event: it waits for the holder in the
    /// database, or has had an effect meanwhile.
    AnotherAtWork,
    /// Percent of the worker's ack timeout (Pulsar) or max.poll.interval.ms (Kafka).
    PercentOfAckTimeout(#[schemars(range(min = 1, max = 1000))] u32),
    /// Milliseconds, whatever the limits are: longer than a keep-alive, for example.
    AfterMs(#[schemars(range(min = 1, max = 120_000))] u32),
    /// This phase begins: what the ones before it wait for has come meanwhile.
    Phase(#[schemars(regex(pattern = ID_PATTERN))] String),
}
