//! Bodies that acknowledge records: transactional offset commits, share groups, and the broker's
//! response to a commit.

use super::super::fields::{take, text};
use super::super::known::{Commit, Known, Partition};
use super::api::{Api, SHARE_FETCH, TXN_OFFSET_COMMIT};
use super::body::Body;
use super::record::records;

/// `AcknowledgeType`s after which a record is not delivered again: accept and reject.
const FINAL: [u8; 2] = [1, 3];

/// The transactional id and offsets of a `TxnOffsetCommit` request.
pub(super) fn txn_commits(api: Api, rest: &[u8], known: &Known) -> Option<(String, Vec<Commit>)> {
    (0..=6).contains(&api.version).then_some(())?;
    let mut body = Body::of_question(api, rest)?;
    let (transaction, group) = (text(body.text()?), text(body.text()?));
    body.skip(8 + 2)?;
    if api.version >= 3 {
        body.skip(4)?;
        body.text()?;
        body.text()?;
    }
    Some((transaction, body.offsets(&group, known)?))
}

/// The transactional id of an `EndTxn` request, and whether it commits.
pub(super) fn ended(api: Api, rest: &[u8]) -> Option<(String, bool)> {
    (0..=5).contains(&api.version).then_some(())?;
    let mut body = Body::of_question(api, rest)?;
    let transaction = text(body.text()?);
    body.skip(8 + 2)?;
    Some((transaction, take(&mut body.rest, 1)? != [0]))
}

/// Whether an `EndTxn` response reports success.
pub(super) fn has_ended(api: Api, rest: &[u8]) -> Option<bool> {
    let mut body = Body::of_answer(api, rest)?;
    body.skip(4)?;
    Some(body.i16()? == 0)
}

/// The partitions whose offsets an `OffsetCommit` or `TxnOffsetCommit` response accepts.
pub(super) fn accepted(api: Api, rest: &[u8], known: &Known) -> Option<Vec<Partition>> {
    let mut body = Body::of_answer(api, rest)?;
    if api.key == TXN_OFFSET_COMMIT || api.version >= 3 {
        body.skip(4)?;
    }
    let errors = body.partitions(known, Body::i16)?.into_iter();
    Some(errors.filter(|(_, error)| *error == 0).map(|(partition, _)| partition).collect())
}

/// The events that a `ShareFetch` or `ShareAcknowledge` request acknowledges.
pub(super) fn share_acknowledged(api: Api, rest: &[u8], known: &Known) -> Option<Vec<String>> {
    (1..=2).contains(&api.version).then_some(())?;
    let mut body = Body::of_question(api, rest)?;
    body.text()?;
    body.text()?;
    // The session epoch, the limits of a fetch, and the flags of version 2.
    let (numbers, flags) = if api.key == SHARE_FETCH { (6, 2) } else { (1, 1) };
    body.skip(numbers * 4 + if api.version >= 2 { flags } else { 0 })?;
    let partitions = body.partitions(known, |body| {
        body.list(|body| Some((body.i64()?, body.i64()?, body.blob()?)))
    })?;
    let mut events = Vec::new();
    for (partition, batches) in partitions {
        for (first, last, types) in batches {
            for (offset, event) in known.between(&partition, first, last) {
                // A single type stands for the whole batch.
                let at = if types.len() == 1 { 0 } else { offset.abs_diff(first) };
                if types.get(usize::try_from(at).ok()?).is_some_and(|own| FINAL.contains(own)) {
                    events.push(event.clone());
                }
            }
        }
    }
    Some(events)
}

/// The events that a `ShareFetch` response delivers: only the acquired records of its batches.
pub(super) fn share_fetched(api: Api, rest: &[u8], known: &mut Known) -> Option<Vec<String>> {
    (1..=2).contains(&api.version).then_some(())?;
    let mut body = Body::of_answer(api, rest)?;
    body.skip(4 + 2)?;
    body.text()?;
    body.skip(4)?;
    let partitions = body.partitions(known, |body| {
        // The errors of the fetch and of the acknowledgment, then the leader.
        for _ in 0..2 {
            body.skip(2)?;
            body.text()?;
        }
        body.skip(4 + 4)?;
        body.tags()?;
        Some((body.blob()?, body.list(|body| Some((body.i64()?..=body.i64()?, body.i16()?)))?))
    })?;
    let mut events = Vec::new();
    for (partition, (batches, acquired)) in partitions {
        for (offset, event) in records(batches) {
            if acquired.iter().any(|(range, _)| range.contains(&offset)) {
                known.note_record(&partition, offset, event.clone());
                events.push(event);
            }
        }
    }
    Some(events)
}
