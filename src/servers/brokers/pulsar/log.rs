//! Streams every entry that a topic's ledgers list. A reader supplies them in bulk; the admin API
//! supplies short logs and whatever the reader does not deliver, such as aborted messages.

use std::pin::pin;
use std::time::{Duration, Instant};

use futures_util::{StreamExt, stream};

use super::admin::broker_error;
use super::chunks::ChunkAssembler;
use super::entry::{EntryError, EntryMetadata, contents};
use super::reader::{EntryContent, Reader};
use super::topic::Topic;
use crate::evidence::cursor::EntryId;
use crate::names::TopicRole;
use crate::servers::brokers::{BrokerError, StoredMessage};

/// Up to this many entries are fetched without a reader, also before a failed one is replaced.
const MAX_ADMIN_READS: usize = 100;
/// Concurrent admin requests; the server has eight HTTP threads.
const CONCURRENCY: usize = 4;
/// A reader takes over from an admin request that has no result after this long. The admin API
/// never returns a chunk of a compressed message, because it fails to decompress it.
const FIRST_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the request for one entry is repeated.
pub(super) const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// Turns an entry of a topic into its messages.
type Split<T> = fn(TopicRole, &str, EntryId, EntryMetadata, &[u8]) -> Result<Vec<T>, EntryError>;
type Sink<'a, T> = dyn FnMut(Vec<T>) + Send + 'a;

/// Reads by partition, and then in log order.
pub(super) async fn read<T: 'static>(
    topic: &Topic<'_>,
    role: TopicRole,
    split: Split<T>,
    sink: &mut Sink<'_, T>,
) -> Result<(), BrokerError> {
    for (name, internal) in topic.internal_stats().await? {
        let ids =
            internal.entry_ids().map_err(|error| broker_error("read internalStats", &error))?;
        read_entries(topic, &name, role, &ids, split, &mut *sink).await?;
    }
    Ok(())
}

/// Like [`read`] for the content of the messages, but fetches only the entries that are new.
pub(super) async fn read_messages(
    topic: &Topic<'_>,
    role: TopicRole,
) -> Result<Vec<StoredMessage>, BrokerError> {
    let mut messages = Vec::new();
    for (name, internal) in topic.internal_stats().await? {
        let ids =
            internal.entry_ids().map_err(|error| broker_error("read internalStats", &error))?;
        let mut entries = topic.admin.messages.take(&name, &ids);
        let unread = &ids[entries.len()..];
        let mut sink = |entry: Vec<StoredMessage>| entries.push(entry);
        read_entries(topic, &name, role, unread, contents, &mut sink).await?;
        messages.extend(entries.concat());
        topic.admin.messages.insert(name, ids, entries);
    }
    Ok(messages)
}

async fn read_entries<T: 'static>(
    topic: &Topic<'_>,
    name: &str,
    role: TopicRole,
    unread: &[EntryId],
    split: Split<T>,
    sink: &mut Sink<'_, T>,
) -> Result<(), BrokerError> {
    let chunks = ChunkAssembler::default();
    let mut partition = PartitionScan { topic, name, role, unread, chunks, split, sink };
    partition.read_all().await
}

struct PartitionScan<'a, 's, T: 'static> {
    topic: &'a Topic<'a>,
    name: &'a str,
    role: TopicRole,
    unread: &'a [EntryId],
    chunks: ChunkAssembler,
    split: Split<T>,
    sink: &'a mut Sink<'s, T>,
}

impl<T: 'static> PartitionScan<'_, '_, T> {
    async fn read_all(&mut self) -> Result<(), BrokerError> {
        while !self.unread.is_empty() {
            if self.unread.len() > MAX_ADMIN_READS {
                // The last entry is often a transaction marker, which a reader never receives.
                self.read_in_bulk(1).await?;
            }
            let count = self.unread.len().min(MAX_ADMIN_READS);
            if self.try_fetch(count, FIRST_ATTEMPT_TIMEOUT).await?.is_err() {
                self.read_in_bulk(0).await?;
                self.fetch(self.unread.len().min(MAX_ADMIN_READS)).await?;
            }
        }
        Ok(())
    }

    /// How many of the next entries the ledgers no longer list. The broker deletes acknowledged
    /// ledgers periodically, so also during a read.
    async fn count_trimmed(&mut self) -> Option<usize> {
        let partitions = self.topic.internal_stats().await.ok()?;
        let (_, internal) = partitions.iter().find(|(name, _)| name == self.name)?;
        let oldest = internal.entry_ids().ok()?.first().copied();
        Some(self.unread.partition_point(|id| oldest.is_none_or(|oldest| *id < oldest)))
    }

    /// Reads all but the last `leave` entries, or as many as the reader delivers.
    async fn read_in_bulk(&mut self, leave: usize) -> Result<(), BrokerError> {
        if let Err(error) = self.run_reader(leave).await? {
            tracing::warn!(%error, "cannot read {} in bulk; using the admin API", self.name);
        }
        Ok(())
    }

    /// The inner error ends only the reader.
    async fn run_reader(&mut self, leave: usize) -> Result<std::io::Result<()>, BrokerError> {
        let mut reader = match Reader::open(self.topic.admin, self.name, self.unread[0]).await {
            Ok(reader) => reader,
            Err(error) => return Ok(Err(error)),
        };
        while self.unread.len() > leave {
            let (id, content) = match reader.next_entry().await {
                Ok(entry) => entry,
                Err(error) => return Ok(Err(error)),
            };
            let skipped = self.unread.partition_point(|unread_id| *unread_id < id);
            self.fetch(skipped).await?;
            if let Some(content) = content
                && self.unread.first() == Some(&id)
            {
                self.emit(content)?;
            }
        }
        Ok(reader.close().await)
    }

    /// Reads the next entries through the admin API, and skips any that were trimmed meanwhile.
    async fn fetch(&mut self, count: usize) -> Result<(), BrokerError> {
        let leave = self.unread.len() - count;
        while self.unread.len() > leave
            && let Err(error) = self.try_fetch(self.unread.len() - leave, RETRY_TIMEOUT).await?
        {
            match self.count_trimmed().await {
                Some(trimmed @ 1..) => self.unread = &self.unread[trimmed..],
                _ => return Err(error),
            }
        }
        Ok(())
    }

    /// The inner error is that of a request, whose entry stays unread.
    async fn try_fetch(
        &mut self,
        count: usize,
        timeout: Duration,
    ) -> Result<Result<(), BrokerError>, BrokerError> {
        let topic = self.topic;
        let name = self.name;
        let ids = self.unread[..count].to_vec();
        let requests = stream::iter(ids)
            .map(|id| async move { topic.fetch_entry(name, id, Instant::now() + timeout).await });
        let mut responses = pin!(requests.buffered(CONCURRENCY));
        while let Some(response) = responses.next().await {
            match response {
                Ok(content) => self.emit(content)?,
                Err(error) => return Ok(Err(error)),
            }
        }
        Ok(Ok(()))
    }

    /// Passes on the first unread entry. One without messages still counts as progress.
    fn emit(&mut self, (metadata, body): EntryContent) -> Result<(), BrokerError> {
        let id = self.unread[0];
        self.unread = &self.unread[1..];
        let entry_error = |detail: EntryError| broker_error("read an entry", &detail);
        let payload = match &metadata.chunk {
            Some(chunk) => self.chunks.add(chunk, &body).map_err(entry_error)?,
            None => Some(body),
        };
        let messages = match payload {
            Some(payload) => (self.split)(self.role, self.topic.name, id, metadata, &payload),
            None => Ok(Vec::new()),
        };
        (self.sink)(messages.map_err(entry_error)?);
        Ok(())
    }
}
