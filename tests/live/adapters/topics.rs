//! Assertions on topics and backlogs that the Kafka and Pulsar tests share.

use ackproof::internals::{Broker, Cursor, LogEntry, TopicRole, UnitNames};

pub(super) const SOURCE: TopicRole = TopicRole::Source;
pub(super) const DLQ: TopicRole = TopicRole::DeadLetter;

/// Asserts the group's backlog twice: as the adapter reports it, and as the number of log entries
/// that the group's cursor does not acknowledge. Returns that cursor.
pub(super) async fn assert_backlog(
    broker: &dyn Broker,
    names: &UnitNames,
    topic: TopicRole,
    group: &str,
    expected: u64,
) -> Cursor {
    let log = broker.read_log(names, topic).await.unwrap();
    let cursor = broker.cursor(names, topic, group).await.unwrap();
    let unacknowledged = log.iter().filter(|entry| !cursor.acknowledges(&entry.position)).count();
    assert_eq!(unacknowledged as u64, expected, "{cursor:?} in a log of {}", log.len());
    assert_eq!(broker.backlog(names, topic, group).await.unwrap(), expected);
    cursor
}

pub(super) fn sorted_event_ids(log: &[LogEntry]) -> Vec<&str> {
    let mut ids: Vec<&str> = log.iter().filter_map(|entry| entry.event.as_deref()).collect();
    ids.sort_unstable();
    ids
}

/// The ids of the events `first` to `last`, such as `e-0001`.
pub(super) fn event_ids(first: u32, last: u32) -> Vec<String> {
    (first..=last).map(|number| format!("e-{number:04}")).collect()
}
