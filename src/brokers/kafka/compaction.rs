//! Compaction of a topic on Kafka: the broker's cleaner does it, in its own time.
//! The role of a topic comes in; how many messages are left comes out, once no key has two of them.
//! It must never count the last message: the segment that is still written is not compacted.

use std::collections::HashSet;
use std::time::{Duration, Instant};

use super::{KafkaObserver, trouble};
use crate::brokers::{Answer, Broker, BrokerError, UnitNames};
use crate::evidence::event::LogEntry;
use crate::names::TopicRole;
use crate::wait::{self, Seen};

/// The cleaner looks every 15 s unless it is told otherwise (`log.cleaner.backoff.ms`).
const LIMIT: Duration = Duration::from_secs(40);
const LOOK_EVERY: Duration = Duration::from_millis(200);

impl KafkaObserver {
    /// Waits until the cleaner has been there.
    pub(super) async fn until_compacted(
        &self,
        names: &UnitNames,
        topic: TopicRole,
    ) -> Result<Answer, BrokerError> {
        let what = "confirm topic compaction";
        let compacted = wait::until(what, Instant::now() + LIMIT, LOOK_EVERY, || async {
            match self.read_log(names, topic).await {
                Ok(log) if is_compacted(&log) => Seen::Done(Ok(log.len())),
                Ok(log) => Seen::NotYet(format!("{} messages, with duplicate keys", log.len())),
                Err(error) => Seen::Done(Err(error)),
            }
        });
        let left = compacted.await.map_err(|e| trouble(what, &e))??;
        Ok(Answer { text: format!("messages after compaction: {left}"), holds: true })
    }
}

/// Whether all messages but the last have keys of their own.
fn is_compacted(log: &[LogEntry]) -> bool {
    let mut keys = HashSet::new();
    let closed = &log[..log.len().saturating_sub(1)];
    closed.iter().all(|entry| keys.insert(&entry.key))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::event::ReadWhy;
    use crate::names::{Place, Position};

    fn log(keys: &[&str]) -> Vec<LogEntry> {
        let entry = |(offset, key): (i64, &&str)| LogEntry {
            topic: TopicRole::Source,
            why: ReadWhy::During,
            position: Position {
                topic: String::from("t"),
                place: Place::Offset { partition: 0, offset },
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
    fn a_key_may_have_another_message_only_at_the_end() {
        assert!(is_compacted(&log(&["a", "b", "a"])));
        assert!(!is_compacted(&log(&["a", "a", "b"])));
        assert!(is_compacted(&log(&[])));
    }
}
