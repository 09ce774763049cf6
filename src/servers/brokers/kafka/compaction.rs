//! Waits until Kafka's log cleaner has compacted a topic. Compaction cannot be requested.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use super::{KafkaObserver, broker_error};
use crate::evidence::event::LogEntry;
use crate::host::wait::{self, PollOutcome};
use crate::names::TopicRole;
use crate::servers::brokers::{AdminOutcome, Broker, BrokerError, UnitNames};

/// By default the cleaner runs every 15 s (`log.cleaner.backoff.ms`).
const TIMEOUT: Duration = Duration::from_secs(40);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

impl KafkaObserver {
    pub(super) async fn wait_for_compaction(
        &self,
        names: &UnitNames,
        topic: TopicRole,
    ) -> Result<AdminOutcome, BrokerError> {
        let operation = "confirm topic compaction";
        let compacted = wait::until(operation, Instant::now() + TIMEOUT, POLL_INTERVAL, || async {
            match self.read_log(names, topic).await {
                Ok(log) if is_compacted(&log) => PollOutcome::Done(Ok(log.len())),
                Ok(log) => {
                    PollOutcome::NotYet(format!("{} messages, with duplicate keys", log.len()))
                }
                Err(error) => PollOutcome::Done(Err(error)),
            }
        });
        let read_result = compacted.await.map_err(|error| broker_error(operation, &error))?;
        let retained = read_result?;
        Ok(AdminOutcome { text: format!("messages after compaction: {retained}"), holds: true })
    }
}

/// Whether the keys are unique. The last message is ignored, because the active segment is never
/// compacted.
fn is_compacted(log: &[LogEntry]) -> bool {
    let mut keys = HashSet::new();
    let closed_segments = &log[..log.len().saturating_sub(1)];
    closed_segments.iter().all(|entry| keys.insert(&entry.key))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::event::ReadKind;
    use crate::names::{LogCoordinates, Position};

    fn log(keys: &[&str]) -> Vec<LogEntry> {
        let entry = |(offset, key): (i64, &&str)| LogEntry {
            topic: TopicRole::Source,
            why: ReadKind::During,
            position: Position {
                topic: String::from("t"),
                place: LogCoordinates::Offset { partition: 0, offset },
            },
            event: None,
            key: Some((*key).to_owned()),
            event_time_ms: None,
            payload_sha256: String::new(),
            payload_bytes: 0,
            properties: Default::default(),
            aborted: false,
        };
        (0..).zip(keys).map(entry).collect()
    }

    #[test]
    fn only_the_last_message_may_repeat_a_key() {
        assert!(is_compacted(&log(&["a", "b", "a"])));
        assert!(!is_compacted(&log(&["a", "a", "b"])));
        assert!(is_compacted(&log(&[])));
    }
}
