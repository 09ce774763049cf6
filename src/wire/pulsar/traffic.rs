//! Reads from a connection's commands which of Pulsar's features its client uses.

use super::command::{ACK, MESSAGE, REDELIVER, SEND, SEND_RECEIPT, SUBSCRIBE};
use super::protobuf::{bytes_fields, decode_fields, key_value, varint_field};
use super::{CUMULATIVE_ACK, Field, field, parse_message_id, split_metadata};
use crate::names::client_setting::{ClientSetting, TrafficFact};
use crate::wire::primitives::{lossy_string, take, take_length};
use crate::wire::seen_settings::SeenSettings;

const SEEK: u64 = 28;
const NEW_TRANSACTION: u64 = 50;

// Fields of `MessageMetadata`.
const PROPERTY: u64 = 4;
const COMPRESSION: u64 = 8;
const BATCH_SIZE: u64 = 11;
const DELIVER_AT: u64 = 19;
const CHUNK_COUNT: u64 = 27;
/// A field of `SingleMessageMetadata`.
const BATCHED_PROPERTY: u64 = 1;
/// A value of `CompressionType`.
const ZLIB: u64 = 2;
/// The ledger id -1, with which a broker confirms a message that it drops as a duplicate.
const NO_LEDGER: u64 = u64::MAX;

/// Clients set this property in each message for a DLQ or a retry topic.
const ORIGIN_PROPERTY: &str = "REAL_TOPIC";
const RETRY_PROPERTY: &str = "RECONSUMETIMES";
const PARTITION_INFIX: &str = "-partition-";

#[derive(Debug, Default)]
pub(super) struct TrafficReader {
    /// A redriver copies the properties of the dead letters that it receives, without any policy.
    has_received_dead_letter: bool,
}

impl TrafficReader {
    /// `rest` is the part of the frame after its command.
    pub(super) fn note(
        &mut self,
        command_type: u64,
        body: &[Field<'_>],
        rest: &[u8],
        seen: &mut SeenSettings,
    ) {
        let facts = match command_type {
            SEND | MESSAGE => self.of_entry(command_type, rest),
            ACK => Some(of_ack(body)),
            SUBSCRIBE => of_subscription(body),
            SEND_RECEIPT => of_receipt(body),
            REDELIVER => Some(vec![TrafficFact::RedeliveryRequest]),
            SEEK => Some(vec![TrafficFact::Seek]),
            NEW_TRANSACTION => Some(vec![TrafficFact::Transaction]),
            _ => None,
        };
        for fact in facts.unwrap_or_default() {
            seen.note(ClientSetting::Traffic(fact));
        }
    }

    fn of_entry(&mut self, command_type: u64, rest: &[u8]) -> Option<Vec<TrafficFact>> {
        let (metadata, payload) = split_metadata(rest)?;
        let is_several = |number| varint_field(&metadata, number).is_some_and(|count| count > 1);
        let properties = first_properties(&metadata, payload).unwrap_or_default();
        let has_property = |name: &str| properties.iter().any(|(key, _)| key == name);
        let is_sent = command_type == SEND;
        self.has_received_dead_letter |= !is_sent && has_property(ORIGIN_PROPERTY);
        let is_own = is_sent && !self.has_received_dead_letter;
        Some(holding([
            (TrafficFact::Batch, is_several(BATCH_SIZE)),
            (TrafficFact::ConcurrentSends, is_sent && is_several(BATCH_SIZE)),
            (TrafficFact::Chunk, is_several(CHUNK_COUNT)),
            (TrafficFact::Zlib, varint_field(&metadata, COMPRESSION) == Some(ZLIB)),
            (TrafficFact::DelayedDelivery, varint_field(&metadata, DELIVER_AT).is_some()),
            (TrafficFact::DeadLetterPolicy, is_own && has_property(ORIGIN_PROPERTY)),
            (TrafficFact::RetryTopic, is_own && has_property(RETRY_PROPERTY)),
        ]))
    }
}

fn holding<const N: usize>(conditions: [(TrafficFact, bool); N]) -> Vec<TrafficFact> {
    conditions.into_iter().filter_map(|(fact, holds)| holds.then_some(fact)).collect()
}

/// The properties of an entry's first message. Clients do not compress their dead letters, so a
/// compressed batch is not read.
fn first_properties(metadata: &[Field<'_>], mut payload: &[u8]) -> Option<Vec<(String, String)>> {
    if varint_field(metadata, BATCH_SIZE).is_none() {
        return Some(bytes_fields(metadata, PROPERTY).filter_map(key_value).collect());
    }
    if varint_field(metadata, COMPRESSION).is_some_and(|codec| codec != 0) {
        return None;
    }
    let length = take_length(&mut payload)?;
    let first = decode_fields(take(&mut payload, length)?)?;
    Some(bytes_fields(&first, BATCHED_PROPERTY).filter_map(key_value).collect())
}

fn of_ack(body: &[Field<'_>]) -> Vec<TrafficFact> {
    let is_cumulative = varint_field(body, field::ack::ACK_TYPE) == Some(CUMULATIVE_ACK);
    let mut ids = bytes_fields(body, field::ack::MESSAGE_ID).filter_map(parse_message_id);
    let is_partial = ids.any(|(_, ack_set)| ack_set.iter().any(|word| *word != 0));
    holding([
        (TrafficFact::CumulativeAck, is_cumulative),
        (TrafficFact::BatchIndexAck, is_partial),
        (TrafficFact::AckReceipt, varint_field(body, field::ack::REQUEST_ID).is_some()),
    ])
}

/// A client subscribes to its retry topic from the start, by default `SUBSCRIPTION-RETRY`.
fn of_subscription(body: &[Field<'_>]) -> Option<Vec<TrafficFact>> {
    let text = |number| bytes_fields(body, number).last().map(lossy_string);
    let topic = text(field::subscribe::TOPIC)?;
    let subscription = text(field::subscribe::SUBSCRIPTION)?;
    let partitioned_topic = topic.rsplit_once(PARTITION_INFIX).map(|(name, _)| name);
    let name = partitioned_topic.unwrap_or(&topic);
    Some(holding([
        (TrafficFact::PartitionedSubscription, partitioned_topic.is_some()),
        (TrafficFact::RetryTopic, name.ends_with(&format!("{subscription}-RETRY"))),
    ]))
}

fn of_receipt(body: &[Field<'_>]) -> Option<Vec<TrafficFact>> {
    let id = bytes_fields(body, field::send_receipt::MESSAGE_ID).last()?;
    let ((ledger, _), _) = parse_message_id(id)?;
    Some(holding([(TrafficFact::DuplicateDropped, ledger == NO_LEDGER)]))
}

#[cfg(test)]
mod tests {
    use super::super::protobuf::{Value, encode_fields};
    use super::super::{PulsarDissector, encode_command};
    use super::*;
    use crate::wire::{Direction, Dissector, EventIndex};

    fn with_length(fields: &[Field<'_>]) -> Vec<u8> {
        let encoded = encode_fields(fields);
        [&(encoded.len() as u32).to_be_bytes()[..], &encoded].concat()
    }

    fn message_id(ledger: u64, more: &[Field<'_>]) -> Vec<u8> {
        let entry = [(1, Value::Number(ledger)), (2, Value::Number(0))];
        [encode_fields(&entry), encode_fields(more)].concat()
    }

    fn send(sequence_id: u64, metadata: &[Field<'_>], payload: &[u8]) -> Vec<u8> {
        let body = [(1, Value::Number(1)), (2, Value::Number(sequence_id))];
        [encode_command(SEND, &body), with_length(metadata), payload.to_vec()].concat()
    }

    fn receipt(sequence_id: u64, ledger: u64) -> Vec<u8> {
        let id = message_id(ledger, &[]);
        let body = [(1, Value::Number(1)), (2, Value::Number(sequence_id)), (3, Value::Bytes(&id))];
        encode_command(SEND_RECEIPT, &body)
    }

    fn delivery(metadata: &[Field<'_>]) -> Vec<u8> {
        let id = message_id(7, &[]);
        let body = [(1, Value::Number(1)), (2, Value::Bytes(&id))];
        [encode_command(MESSAGE, &body), with_length(metadata)].concat()
    }

    fn facts(frames: &[Vec<u8>]) -> Vec<TrafficFact> {
        let mut pulsar = PulsarDissector::default();
        for frame in frames {
            let parsed = pulsar.parse(Direction::ToServer, frame, &mut EventIndex::default());
            assert!(parsed.is_some(), "{frame:?}");
        }
        Vec::from_iter(pulsar.take_settings().into_iter().filter_map(|setting| match setting {
            ClientSetting::Traffic(fact) => Some(fact),
            _ => None,
        }))
    }

    #[test]
    fn an_entry_shows_a_batch_or_chunks_only_if_it_has_several() {
        for (number, fact) in [(BATCH_SIZE, TrafficFact::Batch), (CHUNK_COUNT, TrafficFact::Chunk)]
        {
            assert!(facts(&[delivery(&[(number, Value::Number(1))])]).is_empty());
            assert_eq!(facts(&[delivery(&[(number, Value::Number(2))])]), [fact]);
        }
        assert_eq!(
            facts(&[send(0, &[(COMPRESSION, Value::Number(ZLIB))], b"")]),
            [TrafficFact::Zlib]
        );
        assert!(facts(&[send(0, &[(COMPRESSION, Value::Number(1))], b"")]).is_empty());
    }

    #[test]
    fn a_dead_letter_shows_the_policy_unless_it_is_a_copy() {
        let origin = encode_fields(&[(1, Value::Bytes(b"REAL_TOPIC")), (2, Value::Bytes(b"t"))]);
        let properties = [(PROPERTY, Value::Bytes(&origin))];
        let single = send(0, &properties, b"");
        let first =
            with_length(&[(BATCHED_PROPERTY, Value::Bytes(&origin)), (3, Value::Number(0))]);
        let batched = send(0, &[(BATCH_SIZE, Value::Number(1))], &first);
        for frame in [single, batched] {
            assert_eq!(facts(std::slice::from_ref(&frame)), [TrafficFact::DeadLetterPolicy]);
            assert!(facts(&[delivery(&properties), frame]).is_empty());
        }
    }

    #[test]
    fn sends_are_concurrent_if_another_message_awaits_its_receipt() {
        let plain = |sequence_id| send(sequence_id, &[], b"");
        assert!(facts(&[plain(0), receipt(0, 7), plain(1), plain(1)]).is_empty());
        assert_eq!(facts(&[plain(0), plain(1)]), [TrafficFact::ConcurrentSends]);
        assert_eq!(facts(&[plain(0), receipt(0, NO_LEDGER)]), [TrafficFact::DuplicateDropped]);
    }

    #[test]
    fn an_ack_shows_its_kind() {
        let ack = |ack_type, unacknowledged| {
            let id = message_id(7, &[(field::message_id::ACK_SET, Value::Number(unacknowledged))]);
            let body =
                [(1, Value::Number(1)), (2, Value::Number(ack_type)), (3, Value::Bytes(&id))];
            facts(&[encode_command(ACK, &body)])
        };
        assert!(ack(0, 0).is_empty());
        assert_eq!(ack(0, 0b10), [TrafficFact::BatchIndexAck]);
        assert_eq!(ack(CUMULATIVE_ACK, 0), [TrafficFact::CumulativeAck]);
    }

    #[test]
    fn a_subscription_shows_partitions_and_the_default_retry_topic() {
        let subscribe = |topic: &str| {
            let body = [(1, Value::Bytes(topic.as_bytes())), (2, Value::Bytes(b"billing"))];
            facts(&[encode_command(SUBSCRIBE, &body)])
        };
        assert!(subscribe("orders-RETRY").is_empty());
        assert_eq!(subscribe("orders-billing-RETRY"), [TrafficFact::RetryTopic]);
        assert_eq!(subscribe("orders-partition-0"), [TrafficFact::PartitionedSubscription]);
    }
}
