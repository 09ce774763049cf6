//! A minimal Kafka client for the load generator: it creates a topic, produces one record per
//! request and fetches.

use std::time::{Duration, Instant, SystemTime};

use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

use super::{BoxError, Client, DecodedFrame, PAYLOAD_BYTES, Role, round_trip};

/// API keys, each with the oldest version that Kafka 4 supports.
const PRODUCE: (i16, i16) = (0, 3);
const FETCH: (i16, i16) = (1, 4);
const CREATE_TOPICS: (i16, i16) = (19, 2);

/// The length of each array of topics, partitions or records.
const ONE: [u8; 4] = 1_i32.to_be_bytes();
const TIMEOUT_MS: [u8; 4] = 10_000_i32.to_be_bytes();

#[derive(Debug, Default)]
pub struct KafkaClient {
    topic: String,
    /// `None` for a producer.
    next_offset: Option<i64>,
    /// A record batch up to the send time, which is the only part that varies.
    batch_prefix: Vec<u8>,
    prefix_crc: u32,
}

fn encode_string(text: &str) -> Vec<u8> {
    [&(text.len() as i16).to_be_bytes()[..], text.as_bytes()].concat()
}

fn encode_request((key, version): (i16, i16), id: u32, body: &[u8]) -> Vec<u8> {
    let client_id = encode_string("load");
    let header = [&key.to_be_bytes()[..], &version.to_be_bytes(), &id.to_be_bytes(), &client_id];
    let header = header.concat();
    [&((header.len() + body.len()) as u32).to_be_bytes()[..], &header, body].concat()
}

impl Client for KafkaClient {
    async fn open(
        &mut self,
        stream: &mut TcpStream,
        topic: &str,
        role: Role,
    ) -> Result<(), BoxError> {
        self.topic = topic.to_owned();
        if role == Role::Consumer {
            self.next_offset = Some(0);
            return Ok(stream.write_all(&self.encode_fetch(1)).await?);
        }
        // One partition and one replica, without assignments or configs. The topic may exist.
        let name = encode_string(topic);
        let body =
            [&ONE[..], &name, &ONE, &1_i16.to_be_bytes(), &[0; 8], &TIMEOUT_MS, &[0]].concat();
        round_trip(stream, &encode_request(CREATE_TOPICS, 0, &body)).await?;
        // A fetch succeeds once the partition has a leader.
        let deadline = Instant::now() + Duration::from_secs(10);
        while Instant::now() < deadline {
            let response = round_trip(stream, &self.encode_fetch(0)).await?;
            if check_error_code(self.fetched_partition(&response)).is_ok() {
                return self.build_batch_prefix();
            }
        }
        Err(format!("topic {topic} has no leader").into())
    }

    fn encode_publish(&self, sequence: u32, send_time: u64) -> Vec<u8> {
        let mut batch = self.batch_prefix.clone();
        // The end of the value, and no headers.
        let suffix = [&send_time.to_be_bytes()[..], &[0]].concat();
        let crc = !update_crc32c(self.prefix_crc, &suffix);
        batch.extend(suffix);
        batch[17..21].copy_from_slice(&crc.to_be_bytes());
        let body = [
            &(-1_i16).to_be_bytes()[..], // No transactional id
            &1_i16.to_be_bytes(),        // acks
            &TIMEOUT_MS,
            &ONE,
            &encode_string(&self.topic),
            &ONE,
            &0_i32.to_be_bytes(), // Partition
            &(batch.len() as i32).to_be_bytes(),
            &batch,
        ];
        encode_request(PRODUCE, sequence, &body.concat())
    }

    fn decode(&mut self, frame: &[u8]) -> Result<DecodedFrame, BoxError> {
        let correlation_id = u32::from_be_bytes(frame[..4].try_into()?);
        let Some(mut next_offset) = self.next_offset else {
            // Skips the correlation id, topic count, topic name, partition count and partition.
            check_error_code(&frame[4 + 4 + 2 + self.topic.len() + 4 + 4..])?;
            return Ok(DecodedFrame { acked: Some(correlation_id), ..DecodedFrame::default() });
        };
        let partition = self.fetched_partition(frame);
        check_error_code(partition)?;
        // Skips the error, high watermark, last stable offset, aborted transactions and length.
        let mut batches = &partition[2 + 8 + 8 + 4 + 4..];
        let mut send_times = Vec::new();
        while let Some(header) = batches.get(..12) {
            let length = u32::from_be_bytes(header[8..12].try_into()?) as usize;
            let Some(batch) = batches.get(12..12 + length) else { break };
            next_offset = i64::from_be_bytes(header[..8].try_into()?) + 1;
            send_times.push(u64::from_be_bytes(batch[length - 9..length - 1].try_into()?));
            batches = &batches[12 + length..];
        }
        self.next_offset = Some(next_offset);
        Ok(DecodedFrame { acked: None, send_times, reply: self.encode_fetch(1) })
    }
}

impl KafkaClient {
    fn build_batch_prefix(&mut self) -> Result<(), BoxError> {
        // Retention would soon delete records with a timestamp of 0.
        let timestamp = SystemTime::UNIX_EPOCH.elapsed()?.as_millis() as i64;
        let filler = vec![b'x'; PAYLOAD_BYTES - 8];
        // No attributes, timestamp delta, offset delta or key, and then the value.
        let record = [&[0, 0, 0, 1][..], &zigzag(PAYLOAD_BYTES as u64), &filler].concat();
        let record_length = record.len() + 8 + 1;
        let checksummed = [
            &[0; 2 + 4][..], // Attributes, last offset delta
            &timestamp.to_be_bytes(),
            &timestamp.to_be_bytes(),
            &[0xff; 8 + 2 + 4], // No producer id, epoch or sequence
            &ONE,
            &zigzag(record_length as u64),
            &record,
        ];
        let checksummed = checksummed.concat();
        let batch_length = (4 + 1 + 4 + checksummed.len() + 8 + 1) as i32;
        self.prefix_crc = update_crc32c(!0, &checksummed);
        // Base offset, length, leader epoch, magic byte and a placeholder for the CRC.
        let header = [&[0; 8][..], &batch_length.to_be_bytes(), &[0xff; 4], &[2], &[0; 4]];
        self.batch_prefix = [&header.concat()[..], &checksummed].concat();
        Ok(())
    }

    /// The only partition in a fetch response, starting at its error code.
    fn fetched_partition<'a>(&self, frame: &'a [u8]) -> &'a [u8] {
        &frame[4 + 4 + 4 + 2 + self.topic.len() + 4 + 4..]
    }

    fn encode_fetch(&self, min_bytes: i32) -> Vec<u8> {
        let max_bytes = (1_i32 << 20).to_be_bytes();
        let body = [
            &(-1_i32).to_be_bytes()[..], // No replica id
            &500_i32.to_be_bytes(),      // Maximum wait in milliseconds
            &min_bytes.to_be_bytes(),
            &max_bytes,
            &[0], // read_uncommitted
            &ONE,
            &encode_string(&self.topic),
            &ONE,
            &0_i32.to_be_bytes(), // Partition
            &self.next_offset.unwrap_or(0).to_be_bytes(),
            &max_bytes,
        ];
        encode_request(FETCH, 0, &body.concat())
    }
}

fn check_error_code(partition: &[u8]) -> Result<(), BoxError> {
    match partition.get(..2) {
        Some([0, 0]) => Ok(()),
        code => Err(format!("the broker answers with error {code:?}").into()),
    }
}

fn zigzag(number: u64) -> Vec<u8> {
    super::pulsar::varint(number << 1)
}

/// Continues a CRC-32C. Start with `!0`, and invert the final value.
fn update_crc32c(mut crc: u32, bytes: &[u8]) -> u32 {
    for byte in bytes {
        crc ^= u32::from(*byte);
        for _ in 0..8 {
            crc = (crc >> 1) ^ ((crc & 1) * 0x82f6_3b78);
        }
    }
    crc
}
