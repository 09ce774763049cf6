//! Packets and their integers. A packet has a three-byte length, a sequence id and a payload.
//! A frame is one payload, which continues in the next packet if it fills one.

use std::borrow::Cow;

use crate::wire::primitives::{take, take_array};
use crate::wire::{FRAME_MAX, FrameLength};

pub(super) const HEADER_BYTES: usize = 4;
pub(super) const PAYLOAD_MAX: usize = 0xff_ffff;

/// The first byte of a request.
pub(super) mod command {
    pub(crate) const QUIT: u8 = 0x01;
    pub(crate) const INIT_DB: u8 = 0x02;
    pub(crate) const QUERY: u8 = 0x03;
    pub(crate) const FIELD_LIST: u8 = 0x04;
    pub(crate) const STATISTICS: u8 = 0x09;
    pub(crate) const CHANGE_USER: u8 = 0x11;
    pub(crate) const BINLOG_DUMP: u8 = 0x12;
    pub(crate) const STMT_PREPARE: u8 = 0x16;
    pub(crate) const STMT_EXECUTE: u8 = 0x17;
    pub(crate) const STMT_SEND_LONG_DATA: u8 = 0x18;
    pub(crate) const STMT_CLOSE: u8 = 0x19;
    pub(crate) const STMT_RESET: u8 = 0x1a;
    pub(crate) const STMT_FETCH: u8 = 0x1c;
    pub(crate) const BINLOG_DUMP_GTID: u8 = 0x1e;
    pub(crate) const RESET_CONNECTION: u8 = 0x1f;
    /// Only in MariaDB.
    pub(crate) const STMT_BULK_EXECUTE: u8 = 0xfa;
}

pub(super) fn payload_length([low, middle, high, _]: [u8; HEADER_BYTES]) -> usize {
    u32::from_le_bytes([low, middle, high, 0]) as usize
}

pub(super) fn frame_length(bytes: &[u8]) -> FrameLength {
    let mut length = 0;
    while let Some(header) = bytes.get(length..).and_then(|rest| rest.first_chunk()) {
        length += HEADER_BYTES + payload_length(*header);
        if payload_length(*header) < PAYLOAD_MAX || length > FRAME_MAX {
            return FrameLength::Bytes(length);
        }
    }
    FrameLength::NeedsMoreBytes
}

pub(super) fn payload(frame: &[u8]) -> Cow<'_, [u8]> {
    let packets = frame.chunks(HEADER_BYTES + PAYLOAD_MAX);
    let mut parts = packets.filter_map(|packet| packet.get(HEADER_BYTES..));
    let mut payload = Cow::Borrowed(parts.next().unwrap_or_default());
    for part in parts {
        payload.to_mut().extend_from_slice(part);
    }
    payload
}

pub(super) fn sequence_id(frame: &[u8]) -> Option<u8> {
    frame.get(HEADER_BYTES - 1).copied()
}

/// The sequence id with which the response to this frame starts.
pub(super) fn next_sequence_id(frame: &[u8]) -> Option<u8> {
    let last_packet = frame.chunks(HEADER_BYTES + PAYLOAD_MAX).next_back()?;
    Some(sequence_id(last_packet)?.wrapping_add(1))
}

pub(super) fn encode(mut sequence_id: u8, mut payload: &[u8]) -> Vec<u8> {
    let mut frame = Vec::with_capacity(HEADER_BYTES + payload.len());
    loop {
        let (part, rest) = payload.split_at(payload.len().min(PAYLOAD_MAX));
        frame.extend_from_slice(&part.len().to_le_bytes()[..3]);
        frame.push(sequence_id);
        frame.extend_from_slice(part);
        if part.len() < PAYLOAD_MAX {
            return frame;
        }
        payload = rest;
        sequence_id = sequence_id.wrapping_add(1);
    }
}

pub(super) fn take_u8(bytes: &mut &[u8]) -> Option<u8> {
    take_array(bytes).map(u8::from_le_bytes)
}

pub(super) fn take_u16(bytes: &mut &[u8]) -> Option<u16> {
    take_array(bytes).map(u16::from_le_bytes)
}

pub(super) fn take_u32(bytes: &mut &[u8]) -> Option<u32> {
    take_array(bytes).map(u32::from_le_bytes)
}

/// A length-encoded integer.
pub(super) fn take_count(bytes: &mut &[u8]) -> Option<u64> {
    let width = match take_u8(bytes)? {
        small @ ..=0xfa => return Some(u64::from(small)),
        0xfc => 2,
        0xfd => 3,
        0xfe => 8,
        _ => return None,
    };
    Some(take(bytes, width)?.iter().rfold(0, |number, byte| (number << 8) | u64::from(*byte)))
}

/// A length-encoded string.
pub(super) fn take_string<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(take_count(bytes)?).ok()?;
    take(bytes, length)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_payload_that_fills_a_packet_continues_in_the_next() {
        for (size, packets) in [(0, 1), (PAYLOAD_MAX - 1, 1), (PAYLOAD_MAX, 2), (1 << 24, 2)] {
            let frame = encode(0, &vec![7; size]);
            assert!(matches!(frame_length(&frame), FrameLength::Bytes(all) if all == frame.len()));
            assert_eq!((payload(&frame).len(), next_sequence_id(&frame)), (size, Some(packets)));
        }
    }
}
