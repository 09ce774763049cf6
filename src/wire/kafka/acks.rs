//! Reads the bodies that acknowledge records: transactional offset commits, share group requests
//! and responses, and the broker's response to a commit.

use super::api::{Api, SHARE_FETCH, TXN_OFFSET_COMMIT};
use super::body::Body;
use super::record::records;
use crate::wire::fields::{take, text};
use crate::wire::known::{Commit, Known, TopicPartition};

/// `AcknowledgeType`s after which a record is not delivered again: accept and reject.
const FINAL_ACK_TYPES: [u8; 2] = [1, 3];

/// The transactional id and offsets of a `TxnOffsetCommit` request.
pub(super) fn txn_commits(api: Api, rest: &[u8], index: &Known) -> Option<(String, Vec<Commit>)> {
    let mut body = Body::of_question(api.if_version(0..=6)?, rest)?;
    let transactional_id = text(body.text()?);
    let group = text(body.text()?);
    body.skip(8 + 2)?; // producer id and epoch
    if api.version >= 3 {
        body.skip(4)?; // generation
        body.text()?; // member id
        body.text()?; // group instance id
    }
    Some((transactional_id, body.offsets(&group, index)?))
}

/// The transactional id of an `EndTxn` request, and whether it commits.
pub(super) fn end_txn_request(api: Api, rest: &[u8]) -> Option<(String, bool)> {
    let mut body = Body::of_question(api.if_version(0..=5)?, rest)?;
    let transactional_id = text(body.text()?);
    body.skip(8 + 2)?; // producer id and epoch
    Some((transactional_id, take(&mut body.rest, 1)? != [0]))
}

pub(super) fn end_txn_succeeded(api: Api, rest: &[u8]) -> Option<bool> {
    let mut body = Body::of_answer(api, rest)?;
    body.skip(4)?; // throttle time
    Some(body.i16()? == 0)
}

/// The partitions whose offsets an `OffsetCommit` or `TxnOffsetCommit` response accepts.
pub(super) fn accepted_partitions(
    api: Api,
    rest: &[u8],
    index: &Known,
) -> Option<Vec<TopicPartition>> {
    let mut body = Body::of_answer(api, rest)?;
    if api.key == TXN_OFFSET_COMMIT || api.version >= 3 {
        body.skip(4)?; // throttle time
    }
    let error_codes = body.partitions(index, Body::i16)?.into_iter();
    Some(error_codes.filter(|(_, code)| *code == 0).map(|(partition, _)| partition).collect())
}

/// The events that a `ShareFetch` or `ShareAcknowledge` request acknowledges.
pub(super) fn share_acked_events(api: Api, rest: &[u8], index: &Known) -> Option<Vec<String>> {
    let mut body = Body::of_question(api.if_version(1..=2)?, rest)?;
    body.text()?; // group id
    body.text()?; // member id
    let is_fetch = api.key == SHARE_FETCH;
    body.skip(if is_fetch { 6 * 4 } else { 4 })?; // session epoch, and five limits of a fetch
    body.skip_since(2, if is_fetch { 2 } else { 1 })?; // flags
    let partitions = body.partitions(index, |body| {
        body.list(|body| Some((body.i64()?, body.i64()?, body.blob()?)))
    })?;
    let mut events = Vec::new();
    for (partition, batches) in partitions {
        for (first, last, ack_types) in batches {
            for (offset, event) in index.records_between(&partition, first, last) {
                // A single type applies to the whole batch.
                let type_index = if ack_types.len() == 1 { 0 } else { offset.abs_diff(first) };
                let ack_type = ack_types.get(usize::try_from(type_index).ok()?);
                if ack_type.is_some_and(|ack_type| FINAL_ACK_TYPES.contains(ack_type)) {
                    events.push(event.clone());
                }
            }
        }
    }
    Some(events)
}

/// The events that a `ShareFetch` response delivers: only the acquired records of its batches.
pub(super) fn share_fetched_events(
    api: Api,
    rest: &[u8],
    index: &mut Known,
) -> Option<Vec<String>> {
    let mut body = Body::of_answer(api.if_version(1..=2)?, rest)?;
    body.skip(4 + 2)?; // throttle time, error code
    body.text()?; // error message
    body.skip(4)?; // acquisition lock timeout
    let partitions = body.partitions(index, |body| {
        // The error code and message of the fetch, then those of the acknowledgment.
        for _ in 0..2 {
            body.skip(2)?;
            body.text()?;
        }
        body.skip(4 + 4)?; // leader id and epoch
        body.tags()?;
        let batches = body.blob()?;
        let acquired = body.list(|body| Some((body.i64()?..=body.i64()?, body.i16()?)))?;
        Some((batches, acquired))
    })?;
    let mut events = Vec::new();
    for (partition, (batches, acquired)) in partitions {
        for (offset, event) in records(batches) {
            if acquired.iter().any(|(offsets, _delivery_count)| offsets.contains(&offset)) {
                index.insert_record(&partition, offset, event.clone());
                events.push(event);
            }
        }
    }
    Some(events)
}
