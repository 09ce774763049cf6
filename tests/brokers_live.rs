//! Tests the runner's Kafka, Pulsar and PostgreSQL adapters against real servers. Each test writes
//! known data with another client, and checks what the adapter reads.
//!
//! The tests start containers, so they are `#[ignore]`d and `ci/test` runs them. To test other
//! versions, set `ACKPROOF_LIVE_KAFKA`, `ACKPROOF_LIVE_PULSAR` or `ACKPROOF_LIVE_POSTGRES`.

#![allow(clippy::unwrap_used)]

mod live;
