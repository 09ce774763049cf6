//! Streams a topic's records by partition and offset, and marks those of aborted transactions.

use std::time::{Duration, Instant};

use rdkafka::config::ClientConfig;
use rdkafka::consumer::Consumer;
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use rdkafka::message::{BorrowedMessage, Headers, Message};
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use tokio::sync::mpsc;

use super::client::{self, ObserverConsumer, OffsetRanges};
use super::failure::RequestFailure;
use super::{KafkaObserver, client_cache, run_blocking};
use crate::evidence::event::LogEntry;
use crate::names::TopicRole;
use crate::servers::brokers::{BrokerError, LogSink, StoredMessage};

/// The longest wait for one record.
const STALL_TIMEOUT: Duration = Duration::from_secs(45);
const POLL_TIMEOUT: Duration = Duration::from_millis(100);
/// Clients default to 60 s, and by default a broker looks for expired transactions every 10 s.
const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(90);
/// The coordinator writes a transaction's markers only after it has confirmed the commit.
const MARKER_TIMEOUT: Duration = Duration::from_secs(2);
const STABLE_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The most records that the sink gets at once.
const BATCH_SIZE: usize = 1000;

impl KafkaObserver {
    fn reader(&self, role: TopicRole, topic: &str, isolation: &str) -> Reader {
        let config = client::consumer_config(&self.bootstrap, &self.reader_group, isolation);
        let closes_at_once = self.external_cluster.is_some();
        let consumer = LazyConsumer { config, created: None, closes_at_once };
        Reader { consumer, topic: topic.to_owned(), role, partition: None }
    }

    /// Passes the records in `ranges` to `sink`. It waits only for transactions that are ending,
    /// because a scenario can keep one open. The records that such a one hides count as aborted.
    pub(super) async fn read_records(
        &self,
        role: TopicRole,
        topic: &str,
        ranges: OffsetRanges,
        sink: &mut LogSink<'_>,
    ) -> Result<(), BrokerError> {
        let mut committed = self.reader(role, topic, client::READ_COMMITTED);
        let mut uncommitted = self.reader(role, topic, client::READ_UNCOMMITTED);
        let (sender, mut receiver) = mpsc::channel(4 * BATCH_SIZE);
        let reading = run_blocking("read the log", move || {
            if let Err(error) = committed.wait_until_stable(&ranges, MARKER_TIMEOUT) {
                tracing::debug!(%error, "reading a log that may have an open transaction");
            }
            ranges.into_iter().try_for_each(|(partition, range)| {
                merge(
                    range,
                    |start| committed.next_record(partition, start, client::log_entry),
                    |start| uncommitted.next_record(partition, start, client::log_entry),
                    |entry: LogEntry, aborted| {
                        let sent = sender.blocking_send(LogEntry { aborted, ..entry });
                        sent.map_err(|_| KafkaError::Canceled)
                    },
                )
            })
        });
        let forwarding = async {
            let mut batch = Vec::new();
            while receiver.recv_many(&mut batch, BATCH_SIZE).await > 0 {
                sink(std::mem::take(&mut batch));
            }
        };
        tokio::join!(reading, forwarding).0
    }

    /// The content of the topic's committed records, once its open transactions have ended. An
    /// absent topic has none.
    pub(super) async fn read_committed(
        &self,
        role: TopicRole,
        topic: &str,
    ) -> Result<Vec<StoredMessage>, BrokerError> {
        let Some(ranges) = self.watermarks(topic).await? else { return Ok(Vec::new()) };
        let mut reader = self.reader(role, topic, client::READ_COMMITTED);
        let ends = ranges.clone();
        let mut reader = run_blocking("see an open transaction end", move || {
            reader.wait_until_stable(&ends, TRANSACTION_TIMEOUT).map(|()| reader)
        })
        .await?;
        run_blocking("read the log", move || {
            let mut messages = Vec::new();
            for (partition, (mut next, high)) in ranges {
                while next < high
                    && let Some((offset, message)) = reader.next_record(partition, next, content)?
                {
                    messages.push(message);
                    next = offset + 1;
                }
            }
            Ok(messages)
        })
        .await
    }
}

fn content(role: TopicRole, topic: &str, record: &BorrowedMessage<'_>) -> StoredMessage {
    let headers = record.headers().into_iter().flat_map(|headers| headers.iter());
    let headers =
        headers.map(|header| (header.key.to_owned(), header.value.unwrap_or_default().to_vec()));
    StoredMessage {
        event: client::log_entry(role, topic, record).event,
        key: record.key().map(<[u8]>::to_vec),
        headers: headers.collect(),
        value: record.payload().map(<[u8]>::to_vec),
        partition: Some(record.partition()),
    }
}

/// Emits each record with whether it was aborted. `read_uncommitted` is called only where
/// `read_committed` skips offsets, so a log without transactions or compaction is fetched once.
fn merge<T>(
    (mut next, high): (i64, i64),
    mut read_committed: impl FnMut(i64) -> KafkaResult<Option<(i64, T)>>,
    mut read_uncommitted: impl FnMut(i64) -> KafkaResult<Option<(i64, T)>>,
    mut emit: impl FnMut(T, bool) -> KafkaResult<()>,
) -> KafkaResult<()> {
    while next < high {
        let committed = read_committed(next)?.filter(|(offset, _)| *offset < high);
        let gap_end = committed.as_ref().map_or(high, |(offset, _)| *offset);
        while next < gap_end
            && let Some((offset, record)) = read_uncommitted(next)?
            && offset < gap_end
        {
            emit(record, true)?;
            next = offset + 1;
        }
        if let Some((_, record)) = committed {
            emit(record, false)?;
        }
        next = gap_end + 1;
    }
    Ok(())
}

/// A consumer that is created on first use.
struct LazyConsumer {
    config: ClientConfig,
    created: Option<ObserverConsumer>,
    closes_at_once: bool,
}

impl LazyConsumer {
    fn get(&mut self) -> KafkaResult<&ObserverConsumer> {
        match &mut self.created {
            Some(consumer) => Ok(consumer),
            empty => Ok(empty.insert(self.config.create_with_context(client::TracingContext)?)),
        }
    }
}

/// A consumer closes in polls of 100 ms, for which the result of a read need not wait. On another
/// vendor's server it must: librdkafka crashes on some responses for a topic that is being deleted.
impl Drop for LazyConsumer {
    fn drop(&mut self) {
        if self.created.is_some() && !self.closes_at_once {
            client_cache::close(self.created.take());
        }
    }
}

/// Reads forward through one partition at a time.
struct Reader {
    consumer: LazyConsumer,
    topic: String,
    role: TopicRole,
    partition: Option<i32>,
}

impl Reader {
    /// Waits until the last stable offsets reach the ends of `ranges`. The open transaction of a
    /// dead producer hides all later records until the broker aborts it.
    fn wait_until_stable(&mut self, ranges: &OffsetRanges, timeout: Duration) -> KafkaResult<()> {
        let deadline = Instant::now() + timeout;
        for (partition, (_, high)) in ranges.iter().filter(|(_, (low, high))| low < high) {
            let consumer = self.consumer.get()?;
            let request_timeout = timeout.min(STALL_TIMEOUT);
            while consumer.fetch_watermarks(&self.topic, *partition, request_timeout)?.1 < *high {
                if Instant::now() > deadline {
                    return Err(KafkaError::MetadataFetch(RDKafkaErrorCode::OperationTimedOut));
                }
                std::thread::sleep(STABLE_POLL_INTERVAL);
            }
        }
        Ok(())
    }

    /// The next record at or after `start` with its offset, or `None` at the end of the partition.
    fn next_record<T>(
        &mut self,
        partition: i32,
        start: i64,
        convert: fn(TopicRole, &str, &BorrowedMessage<'_>) -> T,
    ) -> KafkaResult<Option<(i64, T)>> {
        let consumer = self.consumer.get()?;
        if self.partition.replace(partition) != Some(partition) {
            let mut assignment = TopicPartitionList::new();
            assignment.add_partition_offset(&self.topic, partition, Offset::Offset(start))?;
            consumer.assign(&assignment)?;
        }
        let mut last_progress = Instant::now();
        while last_progress.elapsed() < STALL_TIMEOUT {
            match consumer.poll(POLL_TIMEOUT) {
                Some(Ok(record)) if record.partition() == partition && record.offset() >= start => {
                    let entry = convert(self.role, &self.topic, &record);
                    return Ok(Some((record.offset(), entry)));
                }
                Some(Ok(_)) => last_progress = Instant::now(),
                Some(Err(KafkaError::PartitionEOF(ended))) if ended == partition => {
                    self.partition = None;
                    return Ok(None);
                }
                None | Some(Err(KafkaError::PartitionEOF(_))) => {}
                Some(Err(error)) if client::is_connection_error(&error) => {}
                Some(Err(error)) if RequestFailure::from(error.clone()).is_transient() => {}
                Some(Err(error)) => return Err(error),
            }
        }
        Err(KafkaError::MessageConsumption(RDKafkaErrorCode::OperationTimedOut))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One character per offset: `c` is committed, `a` aborted and `-` a transaction marker.
    fn merged(log: &str, high: i64) -> Vec<(i64, bool)> {
        let reader = |visible: &'static str| {
            let mut records = (0_i64..).zip(log.chars());
            move |start: i64| -> KafkaResult<Option<(i64, i64)>> {
                let record =
                    records.find(|(offset, kind)| *offset >= start && visible.contains(*kind));
                Ok(record.map(|(offset, _)| (offset, offset)))
            }
        };
        let mut emitted = Vec::new();
        let emit = |offset: i64, aborted: bool| {
            emitted.push((offset, aborted));
            Ok(())
        };
        merge((0, high), reader("c"), reader("ca"), emit).expect("no read error");
        emitted
    }

    #[test]
    fn aborted_records_are_marked_wherever_they_are() {
        let expected = [(0, true), (2, false), (3, false), (5, true), (6, false), (7, true)];
        assert_eq!(merged("a-cc-aca--", 10), expected);
        assert_eq!(merged("c-ac", 2), [(0, false)], "later records are not read");
        assert!(merged("--", 2).is_empty());
    }
}
