//! The `stall` fault: a handler paused at a failpoint.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::FailpointTrigger;
use crate::names::ID_PATTERN;

/// Pauses a handler at a failpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StallSpec {
    /// Fault id, unique within the scenario.
    #[schemars(regex(pattern = ID_PATTERN))]
    pub id: String,
    /// The trigger of the fault.
    pub when: FailpointTrigger,
    /// The condition for resuming the handler.
    pub until: StallEnd,
}

/// The condition that ends a `stall` or `freeze`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum StallEnd {
    /// Another process receives the same event, which proves that the timeout expired.
    ReceivedElsewhere,
    /// Another process handles any event concurrently: it is blocked in the database by the paused
    /// process, or commits an effect.
    AnotherAtWork,
    /// A percentage of the worker's ACK timeout (Pulsar) or `max.poll.interval.ms` (Kafka).
    PercentOfAckTimeout(#[schemars(range(min = 1, max = 1000))] u32),
    /// A fixed time in milliseconds, for example to outlast a keep-alive interval.
    AfterMs(#[schemars(range(min = 1, max = 120_000))] u32),
    /// This phase begins, so the conditions of all earlier phases have been met.
    Phase(#[schemars(regex(pattern = ID_PATTERN))] String),
}
