//! Gives the messages of a script's `send` their shape.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::checks::spec::chaos::schedule::SplitMix64;
use crate::checks::spec::script::Shape;
use crate::evidence::event::PlannedEvent;
use crate::evidence::hashing::sha256_of;
use crate::names::Properties;
use crate::run::worker::protocol::WorkItem;

const SHORT_HEADERS: u32 = 20;
/// Its length takes more than one byte in both protocols.
const LONG_HEADER_BYTES: usize = 300;

/// Changes the nth event, whose payload has this size.
pub(crate) fn apply(
    shape: Shape,
    ordinal: u32,
    size: usize,
    planned: &mut PlannedEvent,
    item: &mut WorkItem,
) {
    let mut payload = None;
    match shape {
        Shape::Keyless => item.key = None,
        Shape::OneKey => item.key = Some(String::from("k-1")),
        Shape::ManyHeaders => item.properties.extend(many_headers()),
        Shape::Empty | Shape::Tombstone => payload = Some(Vec::new()),
        // The id keeps the payloads distinct, so that a mix-up changes a fingerprint.
        Shape::Compressible => {
            let bytes = item.event.bytes().chain(std::iter::repeat(b'x'));
            payload = Some(bytes.take(size).collect());
        }
        Shape::Incompressible => {
            let mut random = SplitMix64(ordinal.into());
            payload = Some((0..size).map(|_| random.below(256) as u8).collect());
        }
    }
    planned.key = item.key.clone().unwrap_or_default();
    planned.properties.clone_from(&item.properties);
    if let Some(payload) = payload {
        planned.payload_sha256 = sha256_of(&payload);
        planned.amount = None;
        item.payload = STANDARD.encode(payload);
    }
}

fn many_headers() -> Properties {
    let mut headers = Properties::from([
        (String::from("empty"), String::new()),
        (String::from("long"), "v".repeat(LONG_HEADER_BYTES)),
        (String::from("non-ascii"), String::from("größe 注文 📦")),
    ]);
    headers.extend((1..=SHORT_HEADERS).map(|number| (format!("h{number}"), number.to_string())));
    headers
}
