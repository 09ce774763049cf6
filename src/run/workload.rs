//! The workload: events with keys, payloads and properties, made from the plan alone.
//! A unit comes in; the same events come out, byte for byte, whenever it is asked.
//! It must never use a clock or chance that the seed does not decide.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::evidence::event::PlannedEvent;
use crate::evidence::hashing::sha256_of;
use crate::names::Properties;
pub use crate::names::event_id::event_id;
use crate::names::event_id::{event_integer, event_uuid, ordinal_of};
use crate::plan::Unit;
use crate::suite::model::{RepeatPayload, WorkloadSubset};
use crate::suite::program::{MESSAGE_PLACEHOLDERS, SampleMessage, fill_placeholders};
use crate::suite::workload::PublishAttribute;
use crate::suite::workload_subset::{includes_first_publish, includes_repeat_publishes};
use crate::workers::protocol::{ItemAttributes, WorkItem};

/// Id under which the redriver of a unit records its progress, the same in every incarnation.
pub const REDRIVE_ID: &str = "r1";
/// The pattern of the redriver that gives letters other ids.
const FRESH_ID: &str = "fresh-id";
const SMALL_EVENTS_MAX: u32 = 1_000;

/// A large unit is polled less often, and does not record the same rows twice.
pub(super) fn is_large(unit: &Unit) -> bool {
    unit.workload.events > SMALL_EVENTS_MAX
}

/// Whether an id is that of an event of a workload with so many.
pub fn is_planned(id: &str, events: u32) -> bool {
    ordinal_of(id).is_some_and(|ordinal| ordinal <= events)
}

/// Whether an id is one of the [`ids`] of an event.
pub(super) fn is_known(unit: &Unit, id: &str) -> bool {
    let events = unit.workload.events;
    let is_renamed = |n: u32| n <= events && ids(unit, n).iter().any(|own| own == id);
    is_planned(id, events) || id.rsplitn(3, '-').last().and_then(ordinal_of).is_some_and(is_renamed)
}

/// Every id that the n-th event can come under: its own, and the one that the wrong redriver gives
/// its letter (`docs/worker-protocol.md`, section 7).
pub fn ids(unit: &Unit, ordinal: u32) -> Vec<String> {
    let own = event_id(ordinal);
    let renames = unit.workers.values().any(|spec| spec.pattern.as_deref() == Some(FRESH_ID));
    let fresh = renames.then(|| format!("{own}-{REDRIVE_ID}-1"));
    std::iter::once(own).chain(fresh).collect()
}

/// All events of a unit: as planned, and as the producer gets them.
pub fn events(unit: &Unit) -> Vec<(PlannedEvent, WorkItem)> {
    (1..=unit.workload.events).map(|ordinal| event(unit, ordinal)).collect()
}

/// What a producer publishes, in this order: its events, then those that are published again.
pub fn items(unit: &Unit, share: Option<&WorkloadSubset>) -> Vec<WorkItem> {
    publishes(unit, share).map(|(_, _, item)| item).collect()
}

/// Generates [`items`] on demand, each with its ordinal and its planned form.
pub(super) fn publishes<'a>(
    unit: &'a Unit,
    share: Option<&'a WorkloadSubset>,
) -> Box<dyn Iterator<Item = (u32, PlannedEvent, WorkItem)> + Send + 'a> {
    let own = (1..=unit.workload.events)
        .filter(move |n| includes_first_publish(share, *n, &unit.workload));
    let own =
        own.filter(move |n| unit.state_check().is_none_or(|state| state.withheld != Some(*n)));
    let first = own.map(move |ordinal| (ordinal, event(unit, ordinal)));
    let copies = unit.workload.again.iter().map(|copy| copy.event).zip(again(unit));
    let all = first.chain(copies.take_while(move |_| includes_repeat_publishes(share)));
    Box::new(all.map(|(ordinal, (planned, item))| (ordinal, planned, item)))
}

/// What is published for a second time, as planned and as the producer gets it.
pub fn again(unit: &Unit) -> impl Iterator<Item = (PlannedEvent, WorkItem)> {
    unit.workload.again.iter().map(|again| {
        let (planned, item) = match again.payload {
            RepeatPayload::Same => event(unit, again.event),
            RepeatPayload::Other => conflict(unit, again.event),
        };
        let key = again.key.map_or(planned.key.clone(), key);
        (PlannedEvent { key: key.clone(), ..planned }, WorkItem { key: Some(key), ..item })
    })
}

/// The n-th key, from 1.
fn key(ordinal: u32) -> String {
    format!("k-{ordinal}")
}

/// The event under the same id with another amount.
fn conflict(unit: &Unit, ordinal: u32) -> (PlannedEvent, WorkItem) {
    let (mut planned, mut item) = event(unit, ordinal);
    let payload = payload(unit, ordinal, &planned.key, amount(unit, ordinal) + 1);
    planned.payload_sha256 = sha256_of(&payload);
    item.payload = STANDARD.encode(payload);
    (planned, item)
}

pub(super) fn event(unit: &Unit, ordinal: u32) -> (PlannedEvent, WorkItem) {
    let id = event_id(ordinal);
    let key = key((ordinal - 1) % unit.workload.keys.max(1) + 1);
    let raw = unit.workload.bytes.iter().find(|raw| raw.event == ordinal);
    let is_null =
        unit.workload.attributes_of(ordinal).any(|own| own == PublishAttribute::NullValue);
    let payload = match raw {
        _ if is_null => Vec::new(),
        // Planning has refused what is no Base64.
        Some(raw) => STANDARD.decode(&raw.base64).unwrap_or_default(),
        None => payload(unit, ordinal, &key, amount(unit, ordinal)),
    };
    let mut properties: Properties = [
        ("ce_type", "order.placed"),
        ("ce_dataschema", "order/1"),
        ("trace", &format!("{:016x}-{ordinal}", unit.seed)),
        // The version of its key, for those who keep the newest one only.
        ("ce_sequence", &ordinal.to_string()),
    ]
    .into_iter()
    .map(|(name, value)| (name.to_owned(), value.to_owned()))
    .collect();
    let fill = |text| fill(unit, text, ordinal, &key, amount(unit, ordinal));
    let sample = sample(unit, ordinal);
    let headers = sample.into_iter().flat_map(|sample| &sample.headers);
    properties.extend(headers.map(|(name, value)| (name.clone(), fill(value))));
    let key = sample.and_then(|own| own.key.as_deref()).map_or_else(|| key.clone(), fill);
    let planned = PlannedEvent {
        event: id.clone(),
        key: key.clone(),
        payload_sha256: sha256_of(&payload),
        properties: properties.clone(),
        poison: unit.workload.poison.contains(&ordinal),
        marked: unit.workload.marked.contains(&ordinal),
        amount: (raw.is_none() && !is_null).then(|| amount(unit, ordinal)),
    };
    let item = WorkItem {
        event: id,
        key: Some(key),
        payload: STANDARD.encode(&payload),
        properties,
        attributes: ItemAttributes::from_attributes(unit.workload.attributes_of(ordinal)),
    };
    (planned, item)
}

/// As the workload says, by the event's place among those of its key; else from 1 to 100.
fn amount(unit: &Unit, ordinal: u32) -> i64 {
    let amounts = &unit.workload.amounts;
    if !amounts.is_empty() {
        let nth = (ordinal - 1) / unit.workload.keys.max(1);
        return amounts[nth as usize % amounts.len()];
    }
    if unit.state_check().is_some() {
        // Distinct, so that a loss and a duplicate cannot cancel out, and the same in every unit.
        let n = i64::from(ordinal);
        return 100 + 13 * n + n * n % 13;
    }
    let chosen = (unit.seed.wrapping_mul(u64::from(ordinal) + 1) >> 32) % 100 + 1;
    i64::try_from(chosen).unwrap_or(1)
}

/// JSON with the fields that the workers' handlers read, padded to the size that was asked for, or
/// what a program reads.
fn payload(unit: &Unit, ordinal: u32, key: &str, amount: i64) -> Vec<u8> {
    let id = match unit.state_check() {
        Some(_) => fill(unit, "{event}", ordinal, key, amount),
        None => event_id(ordinal),
    };
    let poison = unit.programs().find_map(|program| program.poison.as_ref());
    let poison = poison.filter(|_| unit.workload.poison.contains(&ordinal));
    let sample = sample(unit, ordinal).filter(|_| poison.is_none());
    if let Some(base64) = sample.and_then(|own| own.base64.as_ref()) {
        return STANDARD.decode(base64).unwrap_or_default();
    }
    let message = unit.programs().find_map(|program| program.message.as_ref());
    if let Some(template) = poison.or(sample.and_then(|own| own.value.as_ref())).or(message) {
        return fill(unit, template, ordinal, key, amount).into_bytes();
    }
    let text = |pad: &str| {
        format!(r#"{{"event_id":"{id}","entity":"{key}","amount":{amount},"pad":"{pad}"}}"#)
    };
    let bare = text("").len();
    let size = unit.workload.attributes_of(ordinal).fold(
        unit.workload.payload_bytes,
        |size, own| match own {
            PublishAttribute::PayloadBytes(bytes) => bytes,
            _ => size,
        },
    );
    let missing = (size as usize).saturating_sub(bare);
    text(&"x".repeat(missing)).into_bytes()
}

fn sample(unit: &Unit, ordinal: u32) -> Option<&SampleMessage> {
    let samples = unit.programs().map(|own| &own.samples).find(|own| !own.is_empty())?;
    samples.get((ordinal as usize - 1) % samples.len())
}

fn fill(unit: &Unit, template: &str, ordinal: u32, key: &str, amount: i64) -> String {
    let [id, integer, uuid] = match unit.state_check().and_then(|state| state.ids) {
        Some(scope) => scope.ids(ordinal),
        None => [event_id, event_integer, event_uuid].map(|form| form(ordinal)),
    };
    let values = [id.as_str(), &integer, &uuid, key, &amount.to_string()];
    fill_placeholders(template, &MESSAGE_PLACEHOLDERS.into_iter().zip(values).collect::<Vec<_>>())
}
