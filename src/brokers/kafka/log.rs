//! Streams a topic's records by partition and offset, and marks those of aborted transactions.

use std::time::{Duration, Instant};

use rdkafka::consumer::Consumer;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::Message;
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use tokio::sync::mpsc;

use super::client::{self, Observing};
use super::failure::Failure;
use super::{KafkaObserver, Marks, blocking};
use crate::brokers::{BrokerError, LogSink};
use crate::evidence::event::LogEntry;
use crate::names::TopicRole;

/// The longest wait for one record.
const STALL_LIMIT: Duration = Duration::from_secs(45);
const POLL: Duration = Duration::from_millis(100);
const CHUNK: usize = 1000;

type Outcome<T> = Result<T, KafkaError>;

impl KafkaObserver {
    /// Reads the records between `marks`.
    pub(super) async fn read(
        &self,
        role: TopicRole,
        topic: &str,
        marks: Marks,
        sink: &mut LogSink<'_>,
    ) -> Result<(), BrokerError> {
        let reader = |open: fn(&str, &str) -> Outcome<Observing>| Reader {
            open,
            bootstrap: self.bootstrap.clone(),
            group: self.reader_group.clone(),
            topic: topic.to_owned(),
            role,
            client: None,
            partition: None,
        };
        let (mut committed, mut all) = (reader(client::committed_only), reader(client::observing));
        let (sender, mut records) = mpsc::channel(4 * CHUNK);
        let reading = blocking("read the log", move || {
            marks.into_iter().try_for_each(|(partition, (low, high))| {
                merge(
                    (low, high),
                    |from| committed.first_from(partition, from),
                    |from| all.first_from(partition, from),
                    |entry: LogEntry, aborted| {
                        let sent = sender.blocking_send(LogEntry { aborted, ..entry });
                        sent.map_err(|_| KafkaError::Canceled)
                    },
                )
            })
        });
        let forwarding = async {
            let mut chunk = Vec::new();
            while records.recv_many(&mut chunk, CHUNK).await > 0 {
                sink(std::mem::take(&mut chunk));
            }
        };
        tokio::join!(reading, forwarding).0
    }
}

/// Emits each record with whether it was aborted. `all` is read only where `committed` skips
/// offsets, so a log without transactions or compaction is fetched once.
fn merge<T>(
    (mut next, high): (i64, i64),
    mut committed: impl FnMut(i64) -> Outcome<Option<(i64, T)>>,
    mut all: impl FnMut(i64) -> Outcome<Option<(i64, T)>>,
    mut emit: impl FnMut(T, bool) -> Outcome<()>,
) -> Outcome<()> {
    while next < high {
        let found = committed(next)?.filter(|(offset, _)| *offset < high);
        let end = found.as_ref().map_or(high, |(offset, _)| *offset);
        while next < end
            && let Some((offset, record)) = all(next)?.filter(|(offset, _)| *offset < end)
        {
            emit(record, true)?;
            next = offset + 1;
        }
        if let Some((_, record)) = found {
            emit(record, false)?;
        }
        next = end + 1;
    }
    Ok(())
}

/// A client that is created on first use, and reads forward through one partition at a time.
struct Reader {
    open: fn(&str, &str) -> Outcome<Observing>,
    bootstrap: String,
    group: String,
    topic: String,
    role: TopicRole,
    client: Option<Observing>,
    partition: Option<i32>,
}

impl Reader {
    /// The next record at or after `from` with its offset, or `None` at the end of the partition.
    fn first_from(&mut self, partition: i32, from: i64) -> Outcome<Option<(i64, LogEntry)>> {
        let reader = match &mut self.client {
            Some(reader) => reader,
            none => none.insert((self.open)(&self.bootstrap, &self.group)?),
        };
        if self.partition.replace(partition) != Some(partition) {
            let mut start = TopicPartitionList::new();
            start.add_partition_offset(&self.topic, partition, Offset::Offset(from))?;
            reader.assign(&start)?;
        }
        let mut progress = Instant::now();
        while progress.elapsed() < STALL_LIMIT {
            match reader.poll(POLL) {
                Some(Ok(record)) if record.partition() == partition && record.offset() >= from => {
                    let entry = client::log_entry(self.role, &self.topic, &record);
                    return Ok(Some((record.offset(), entry)));
                }
                Some(Ok(_)) => progress = Instant::now(),
                Some(Err(KafkaError::PartitionEOF(ended))) if ended == partition => {
                    self.partition = None;
                    return Ok(None);
                }
                None | Some(Err(KafkaError::PartitionEOF(_))) => {}
                Some(Err(error)) if client::is_passing(&error) => {}
                Some(Err(error)) if Failure::from(error.clone()).is_transient() => {}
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
            move |from: i64| -> Outcome<Option<(i64, i64)>> {
                let found = records.find(|(at, kind)| *at >= from && visible.contains(*kind));
                Ok(found.map(|(at, _)| (at, at)))
            }
        };
        let mut found = Vec::new();
        let emit = |offset: i64, aborted: bool| {
            found.push((offset, aborted));
            Ok(())
        };
        merge((0, high), reader("c"), reader("ca"), emit).expect("no read error");
        found
    }

    #[test]
    fn aborted_records_are_marked_wherever_they_are() {
        let expected = [(0, true), (2, false), (3, false), (5, true), (6, false), (7, true)];
        assert_eq!(merged("a-cc-aca--", 10), expected);
        assert_eq!(merged("c-ac", 2), [(0, false)], "later records are not read");
        assert!(merged("--", 2).is_empty());
    }
}
