//! The bodies that tell of events: Produce, Fetch, OffsetCommit, and Metadata for names of topics.
//! What stands behind a header's correlation id comes in; events and committed positions come out.
//! It must never read a body of another version than it knows: then nothing comes out.

use std::collections::BTreeMap;

use super::super::Resource;
use super::super::fields::{array, take, text, varint};
use super::super::known::{Commit, Known, Partition};
use super::api::{self, Api};
use super::record::records;

/// Events of the records that a request wants to have written.
pub fn produced(api: Api, rest: &[u8]) -> Option<Vec<String>> {
    (3..=13).contains(&api.version).then_some(())?;
    let mut body = Body::of_question(api, rest)?;
    body.text()?;
    body.skip(2 + 4)?;
    let mut events = Vec::new();
    for _ in 0..body.items()? {
        body.topic(&Known::default())?;
        for _ in 0..body.items()? {
            body.skip(4)?;
            events.extend(records(body.blob()?).into_iter().map(|(_, event)| event));
            body.tags()?;
        }
        body.tags()?;
    }
    Some(events)
}

/// The offset from which a fetch request reads each partition.
pub fn fetch_offsets(api: Api, rest: &[u8], known: &Known) -> Option<Vec<(Partition, i64)>> {
    (4..=18).contains(&api.version).then_some(())?;
    let mut body = Body::of_question(api, rest)?;
    body.fetch_limits()?;
    body.partitions(known, Body::fetch_offset)
}

/// Events of the records that were fetched; where they lie is known from then on.
pub fn fetched(
    api: Api,
    rest: &[u8],
    from: &BTreeMap<Partition, i64>,
    known: &mut Known,
) -> Option<Vec<String>> {
    (4..=18).contains(&api.version).then_some(())?;
    let mut body = Body::of_answer(api, rest)?;
    body.skip(4)?;
    if api.version >= 7 {
        body.skip(2 + 4)?;
    }
    let mut events = Vec::new();
    for _ in 0..body.items()? {
        let topic = body.topic(known)?;
        for _ in 0..body.items()? {
            let partition = (topic.clone(), body.i32()?);
            // Error, high watermark, last stable offset.
            body.skip(2 + 8 + 8)?;
            if api.version >= 5 {
                body.skip(8)?;
            }
            for _ in 0..body.items()? {
                body.skip(8 + 8)?;
                body.tags()?;
            }
            if api.version >= 11 {
                body.skip(4)?;
            }
            for (offset, event) in records(body.blob()?) {
                known.note_record(&partition, offset, event.clone());
                // The broker sends whole batches; the client drops the records before its offset.
                if from.get(&partition).is_none_or(|from| offset >= *from) {
                    events.push(event);
                }
            }
            body.tags()?;
        }
        body.tags()?;
    }
    Some(events)
}

/// The positions that a group commits.
pub fn commits(api: Api, rest: &[u8], known: &Known) -> Option<Vec<Commit>> {
    (2..=10).contains(&api.version).then_some(())?;
    let mut body = Body::of_question(api, rest)?;
    let group = text(body.member()?);
    body.offsets(&group, known)
}

/// The topics or the group that a request asks for.
pub fn resources(api: Api, rest: &[u8]) -> Option<Vec<Resource>> {
    let mut body = Body::of_question(api, rest)?;
    match api.key {
        api::METADATA => body.list(|body| {
            body.skip(if api.has_topic_ids() { 16 } else { 0 })?;
            Some(Resource::Topic(text(body.text()?)))
        }),
        api::OFFSET_FETCH
        | api::OFFSET_COMMIT
        | api::JOIN_GROUP
        | api::CONSUMER_GROUP_HEARTBEAT
        | api::SHARE_GROUP_HEARTBEAT => {
            if api.key == api::OFFSET_FETCH && api.version >= 8 {
                body.items()?;
            }
            Some(vec![Resource::Group(text(body.text()?))])
        }
        _ => None,
    }
}

/// Remembers which topic has which id.
pub fn name_topics(api: Api, rest: &[u8], known: &mut Known) -> Option<()> {
    (10..=13).contains(&api.version).then_some(())?;
    let mut body = Body::of_answer(api, rest)?;
    body.skip(4)?;
    for _ in 0..body.items()? {
        body.skip(4)?;
        body.text()?;
        body.skip(4)?;
        body.text()?;
        body.tags()?;
    }
    body.text()?;
    body.skip(4)?;
    for _ in 0..body.items()? {
        body.skip(2)?;
        let name = text(body.text()?);
        known.note_topic(array(&mut body.rest)?, &name);
        body.skip(1)?;
        for _ in 0..body.items()? {
            body.skip(2 + 4 + 4 + 4)?;
            // Replicas, those in sync, those that are off line.
            for _ in 0..3 {
                let nodes = body.items()?;
                body.skip(nodes.checked_mul(4)?)?;
            }
            body.tags()?;
        }
        body.skip(4)?;
        body.tags()?;
    }
    Some(())
}

/// What is left of a body, in one of the two forms that lengths have.
pub(super) struct Body<'a> {
    pub rest: &'a [u8],
    pub api: Api,
}

impl<'a> Body<'a> {
    /// Behind the correlation id of a request stands the client's own id, always in the old form.
    pub fn of_question(api: Api, rest: &'a [u8]) -> Option<Self> {
        let mut body = Self { rest, api };
        let length = i16::from_be_bytes(array(&mut body.rest)?);
        body.skip(usize::try_from(length).unwrap_or(0))?;
        body.tags()?;
        Some(body)
    }

    pub fn of_answer(api: Api, rest: &'a [u8]) -> Option<Self> {
        let mut body = Self { rest, api };
        body.tags()?;
        Some(body)
    }

    pub fn skip(&mut self, size: usize) -> Option<()> {
        take(&mut self.rest, size).map(|_| ())
    }

    pub fn i16(&mut self) -> Option<i16> {
        array(&mut self.rest).map(i16::from_be_bytes)
    }

    pub fn i32(&mut self) -> Option<i32> {
        array(&mut self.rest).map(i32::from_be_bytes)
    }

    pub fn i64(&mut self) -> Option<i64> {
        array(&mut self.rest).map(i64::from_be_bytes)
    }

    /// Who commits: the group, which comes out, then its generation, the member and the retention.
    pub fn member(&mut self) -> Option<&'a [u8]> {
        let group = self.text()?;
        self.skip(4)?;
        self.text()?;
        if self.api.version >= 7 {
            self.text()?;
        }
        if self.api.version <= 4 {
            self.skip(8)?;
        }
        Some(group)
    }

    /// The position that is committed for a partition, with its epoch and a text behind it.
    pub fn position(&mut self) -> Option<i64> {
        let position = self.i64()?;
        if self.api.version >= if self.api.key == api::TXN_OFFSET_COMMIT { 2 } else { 6 } {
            self.skip(4)?;
        }
        self.text()?;
        Some(position)
    }

    fn size_since(&self, version: i16, size: usize) -> usize {
        if self.api.version >= version { size } else { 0 }
    }

    /// Skips the replica id (until version 14), three limits, the isolation level and the session.
    pub fn fetch_limits(&mut self) -> Option<()> {
        self.skip(4 - self.size_since(15, 4) + 3 * 4 + 1 + self.size_since(7, 8))
    }

    /// The offset in one partition of a fetch request.
    pub fn fetch_offset(&mut self) -> Option<i64> {
        self.skip(self.size_since(9, 4))?;
        let offset = self.i64()?;
        self.skip(self.size_since(12, 4) + self.size_since(5, 8) + 4)?;
        Some(offset)
    }

    /// A list of structures.
    pub fn list<T>(&mut self, mut read: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut items = Vec::new();
        for _ in 0..self.items()? {
            items.push(read(self)?);
            self.tags()?;
        }
        Some(items)
    }

    /// A list of topics with their partitions; `read` takes what follows a partition's index.
    pub fn partitions<T>(
        &mut self,
        known: &Known,
        mut read: impl FnMut(&mut Self) -> Option<T>,
    ) -> Option<Vec<(Partition, T)>> {
        let topics = self.list(|body| {
            let topic = body.topic(known)?;
            body.list(|body| Some(((topic.clone(), body.i32()?), read(body)?)))
        })?;
        Some(topics.into_iter().flatten().collect())
    }

    /// The offsets of a commit request.
    pub fn offsets(&mut self, group: &str, known: &Known) -> Option<Vec<Commit>> {
        let commit =
            |(partition, position)| Commit { group: group.to_owned(), partition, position };
        Some(self.partitions(known, Self::position)?.into_iter().map(commit).collect())
    }

    /// A text; one that is null is empty.
    pub fn text(&mut self) -> Option<&'a [u8]> {
        let length = match self.api.is_flexible() {
            true => self.short()?,
            false => usize::try_from(i16::from_be_bytes(array(&mut self.rest)?)).unwrap_or(0),
        };
        take(&mut self.rest, length)
    }

    /// Bytes of any number; null is empty.
    pub fn blob(&mut self) -> Option<&'a [u8]> {
        let length = self.items()?;
        take(&mut self.rest, length)
    }

    /// How many items a list has; null is empty.
    pub fn items(&mut self) -> Option<usize> {
        match self.api.is_flexible() {
            true => self.short(),
            false => Some(usize::try_from(self.i32()?).unwrap_or(0)),
        }
    }

    /// A length plus one, so that 0 is null.
    fn short(&mut self) -> Option<usize> {
        usize::try_from(varint(&mut self.rest)?.saturating_sub(1)).ok()
    }

    /// Fields that a reader may not know, behind every structure of the flexible form.
    pub fn tags(&mut self) -> Option<()> {
        if !self.api.is_flexible() {
            return Some(());
        }
        for _ in 0..varint(&mut self.rest)? {
            varint(&mut self.rest)?;
            let length = usize::try_from(varint(&mut self.rest)?).ok()?;
            self.skip(length)?;
        }
        Some(())
    }

    pub fn topic(&mut self, known: &Known) -> Option<String> {
        match self.api.has_topic_ids() {
            true => Some(known.topic(array(&mut self.rest)?)),
            false => Some(text(self.text()?)),
        }
    }
}
