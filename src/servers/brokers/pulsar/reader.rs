//! Reads a partition in bulk over the binary protocol. The subscription is not durable, so the
//! broker stores no cursor for it and removes it when the connection closes.
//! Field numbers are those of PulsarApi.proto.

use std::io::{Error, Result};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use super::admin::AdminClient;
use super::connection::{Connection, malformed, text};
use super::entry::{EntryMetadata, FIELD_BATCH_SIZE};
use crate::evidence::cursor::EntryId;
use crate::wire::protobuf::Value::{self, Bytes, Number};
use crate::wire::protobuf::{self, bytes_fields, decode_fields, varint_field};
use crate::wire::pulsar::command::{
    CLOSE_CONSUMER, FLOW, LOOKUP, LOOKUP_RESPONSE, MESSAGE, SUBSCRIBE, SUCCESS,
};
use crate::wire::pulsar::{PayloadCompression, parse_command, split_metadata};

/// Starts the name of each reader's subscription. A destination's name cannot contain a dot.
pub(super) const SUBSCRIPTION_PREFIX: &str = "ackproof.reader.";

const STALL_TIMEOUT: Duration = Duration::from_secs(3);
/// Messages that the broker may send ahead.
const PERMITS: u64 = 10_000;
const MAX_REDIRECTS: usize = 10;
/// The id of the only consumer, and of the only pending request.
const ID: Value<'static> = Number(1);

/// An entry's metadata and body. Only the body of a chunk can still be compressed.
pub(super) type EntryContent = (EntryMetadata, Vec<u8>);

pub(super) struct Reader {
    connection: Connection,
    /// Permits for the next `FLOW` command.
    unsent_permits: u64,
}

impl Reader {
    /// Subscribes at or just before `first`.
    pub(crate) async fn open(admin: &AdminClient, partition: &str, first: EntryId) -> Result<Self> {
        static READERS: AtomicU64 = AtomicU64::new(0);
        let topic = format!("persistent://{partition}");
        let port = match (&admin.external_cluster, &admin.directory) {
            (Some(cluster), _) => Some(Self::look_up(cluster.service_port()?, &topic).await?),
            (_, Some(nodes)) => admin.owner_port(nodes, partition).await.map_err(Error::other)?,
            (None, None) => admin.service_port,
        };
        let port = port.ok_or_else(|| Error::other("no service port is known"))?;
        let mut connection = Connection::open(port, STALL_TIMEOUT).await?;
        let name = format!("{SUBSCRIPTION_PREFIX}{}", READERS.fetch_add(1, Ordering::Relaxed));
        let (ledger, entry) = first;
        let start = protobuf::encode_fields(&[
            (1, Number(ledger)),
            (2, Number((entry - 1).cast_unsigned())),
        ]);
        let subscribe = [
            (1, Bytes(topic.as_bytes())),
            (2, Bytes(name.as_bytes())),
            (3, Number(0)),     // Exclusive, which receives delayed messages at once
            (4, ID),            // consumer_id
            (5, ID),            // request_id
            (8, Number(0)),     // durable
            (9, Bytes(&start)), // start_message_id
            (15, Number(0)),    // force_topic_creation
        ];
        connection.send(SUBSCRIBE, &subscribe).await?;
        connection.receive(SUCCESS).await?;
        Ok(Self { connection, unsent_permits: PERMITS })
    }

    /// The gateway's port for the broker that owns the topic.
    async fn look_up(mut port: u16, topic: &str) -> Result<u16> {
        const IS_OWNER: Option<u64> = Some(1);
        let mut authoritative = 0;
        for _ in 0..MAX_REDIRECTS {
            let mut connection = Connection::open(port, STALL_TIMEOUT).await?;
            let request = [(1, Bytes(topic.as_bytes())), (2, ID), (3, Number(authoritative))];
            connection.send(LOOKUP, &request).await?;
            let frame = connection.receive(LOOKUP_RESPONSE).await?;
            let (_, response, _) = parse_command(&frame).ok_or_else(malformed)?;
            let broker_url = text(&response, 1);
            let broker_port = broker_url.rsplit(':').next().and_then(|port| port.parse().ok());
            port = broker_port
                .ok_or_else(|| Error::other(format!("lookup: {}", text(&response, 7))))?;
            if varint_field(&response, 3) == IS_OWNER {
                return Ok(port);
            }
            authoritative = varint_field(&response, 5).unwrap_or(0);
        }
        Err(Error::other(format!("redirected {MAX_REDIRECTS} times")))
    }

    /// The next entry. It has no content if it must be fetched through the admin API.
    pub(crate) async fn next_entry(&mut self) -> Result<(EntryId, Option<EntryContent>)> {
        if self.unsent_permits >= PERMITS / 2 {
            let permits = Number(std::mem::take(&mut self.unsent_permits));
            self.connection.send(FLOW, &[(1, ID), (2, permits)]).await?;
        }
        let frame = self.connection.receive(MESSAGE).await?;
        let (id, message_count, content) = decode(&frame).ok_or_else(malformed)?;
        self.unsent_permits = self.unsent_permits.saturating_add(message_count);
        Ok((id, content))
    }

    pub(crate) async fn close(mut self) -> Result<()> {
        self.connection.send(CLOSE_CONSUMER, &[(1, ID), (2, ID)]).await?;
        self.connection.receive(SUCCESS).await.map(drop)
    }
}

/// The id, message count and content of a `MESSAGE` frame.
fn decode(frame: &[u8]) -> Option<(EntryId, u64, Option<EntryContent>)> {
    let (_, body, rest) = parse_command(frame)?;
    let id = decode_fields(bytes_fields(&body, 2).last()?)?;
    let id = (varint_field(&id, 1)?, varint_field(&id, 2)?.cast_signed());
    let (metadata, payload) = split_metadata(rest)?;
    let message_count = varint_field(&metadata, FIELD_BATCH_SIZE).unwrap_or(1);
    Some((id, message_count, content(&metadata, payload)))
}

fn content(metadata: &[(u64, Value<'_>)], payload: &[u8]) -> Option<EntryContent> {
    let parsed = EntryMetadata::from_protobuf(metadata)?;
    if parsed.chunk.is_some() {
        return Some((parsed, payload.to_vec()));
    }
    let body = PayloadCompression::of(metadata).decompress(payload)?;
    Some((parsed, body.into_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::pulsar::encode_command;

    fn decoded(metadata: &[(u64, Value<'_>)], payload: &[u8]) -> Option<EntryContent> {
        let id = protobuf::encode_fields(&[(1, Number(7)), (2, Number(3))]);
        let metadata = protobuf::encode_fields(metadata);
        let size = (metadata.len() as u32).to_be_bytes().to_vec();
        let frame = [
            encode_command(MESSAGE, &[(1, ID), (2, Bytes(&id))]),
            size,
            metadata,
            payload.to_vec(),
        ];
        let (id, messages, content) = decode(&frame.concat()).expect("a valid frame");
        assert_eq!((id, messages), ((7, 3), 1));
        content
    }

    #[test]
    fn a_compressed_message_is_decoded() {
        let property = protobuf::encode_fields(&[(1, Bytes(b"ce_id")), (2, Bytes(b"e-0001"))]);
        let metadata = [(4, Bytes(&property)), (8, Number(1)), (9, Number(2))];
        let (parsed, body) =
            decoded(&metadata, &lz4_flex::block::compress(b"{}")).expect("content");
        assert_eq!(parsed.properties["ce_id"], "e-0001");
        assert_eq!(body, b"{}");
    }

    #[test]
    fn a_chunk_stays_compressed() {
        let metadata = [(8, Number(1)), (26, Bytes(b"a")), (27, Number(3)), (29, Number(2))];
        let (parsed, body) = decoded(&metadata, b"part").expect("content");
        let chunk = parsed.chunk.expect("a chunk");
        assert_eq!((chunk.message_id.as_str(), chunk.index, chunk.count), ("a", 2, 3));
        assert_eq!(chunk.compression, PayloadCompression::of(&metadata));
        assert_eq!(body, b"part");
    }

    #[test]
    fn encrypted_entries_and_markers_are_left_to_the_admin_api() {
        for field in [(13, Bytes(b"key")), (20, Number(22))] {
            assert_eq!(decoded(&[field], b"x"), None);
        }
    }
}
