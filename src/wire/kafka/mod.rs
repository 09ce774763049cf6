//! Kafka's protocol: a length, a header by which questions and answers belong together, a body.
//! Frames of one connection come in; name, correlation id and events of each come out.
//! It must never read the body of a version that it does not know.

mod acks;
mod answer;
#[cfg(all(test, feature = "servers"))]
mod answer_tests;
mod api;
mod body;
mod record;

use std::collections::BTreeMap;

use self::api::{
    Api, END_TXN, FETCH, METADATA, OFFSET_COMMIT, PRODUCE, SHARE_ACKNOWLEDGE, SHARE_FETCH,
    TXN_OFFSET_COMMIT,
};
use super::fields::{array, size};
use super::known::{Commit, Known, Partition};
use super::{BrokerError, Content, Dissector, Length, OTHER, Way, is_tls};
use crate::names::ACK;

/// Questions whose answers are waited for. Some never get one (producing with `acks=0`).
const OPEN_MAX: usize = 1 << 14;

/// Names that a suite may ask for.
pub(super) fn kinds() -> impl Iterator<Item = String> {
    let names = (0..api::END).filter_map(api::name);
    names
        .flat_map(|name| [format!("{name}Request"), format!("{name}Response")])
        .chain([ACK.to_owned()])
}

/// The names of those that can be answered in the place of a broker.
pub(super) fn answered() -> impl Iterator<Item = String> {
    answer::ANSWERED.into_iter().filter_map(api::name).map(|name| format!("{name}Request"))
}

/// What one connection has asked so far.
#[derive(Debug, Default)]
pub(super) struct Kafka {
    asked: BTreeMap<u32, Asked>,
    /// An incremental fetch names only the partitions whose offset has changed.
    fetch_offsets: BTreeMap<Partition, i64>,
}

/// A question that an answer will belong to.
#[derive(Debug)]
struct Asked {
    api: Api,
    events: Vec<String>,
    commits: Vec<Commit>,
    transaction: String,
}

impl Dissector for Kafka {
    fn length(&self, _way: Way, mut bytes: &[u8]) -> Length {
        if is_tls(bytes) {
            return Length::Encrypted;
        }
        size(&mut bytes).map_or(Length::Unknown, |size| Length::Whole(size.saturating_add(4)))
    }

    fn kind(&self, way: Way, beginning: &[u8]) -> Option<String> {
        let mut rest = beginning.get(4..)?;
        Some(match way {
            Way::ToServer => header(&mut rest)?.0.request(),
            Way::ToWorker => self.asked.get(&u32::from_be_bytes(array(&mut rest)?))?.api.response(),
        })
    }

    fn read(&mut self, way: Way, frame: &[u8], known: &mut Known) -> Content {
        let content = match way {
            Way::ToServer => self.asks(frame, known),
            Way::ToWorker => self.answers(frame, known),
        };
        content.unwrap_or_else(|| Content::of(OTHER))
    }

    fn answer(&self, frame: &[u8]) -> Option<Vec<u8>> {
        let mut rest = frame.get(4..)?;
        let (api, id) = header(&mut rest)?;
        answer::to(api, id, rest, None)
    }
}

pub(super) fn error_response(request: &[u8], error: BrokerError) -> Option<Vec<u8>> {
    let mut rest = request.get(4..)?;
    let (api, id) = header(&mut rest)?;
    answer::to(api, id, rest, Some(error))
}

/// An `ApiVersions` request, which changes nothing and keeps a place in the order of responses.
pub(super) fn placeholder(id: u32) -> Vec<u8> {
    [&[0, 0, 0, 10, 0, 18, 0, 0][..], &id.to_be_bytes(), &[0, 0]].concat()
}

/// The correlation id of the response that begins here.
pub(super) fn response_id(beginning: &[u8]) -> Option<u32> {
    array(&mut beginning.get(4..)?).map(u32::from_be_bytes)
}

/// What a question is, and the correlation id that its answer will have.
fn header(rest: &mut &[u8]) -> Option<(Api, u32)> {
    let key = i16::from_be_bytes(array(rest)?);
    let version = i16::from_be_bytes(array(rest)?);
    Some((Api { key, version }, u32::from_be_bytes(array(rest)?)))
}

impl Kafka {
    fn asks(&mut self, frame: &[u8], known: &mut Known) -> Option<Content> {
        let mut rest = frame.get(4..)?;
        let (api, id) = header(&mut rest)?;
        let mut asked =
            Asked { api, events: Vec::new(), commits: Vec::new(), transaction: String::new() };
        match api.key {
            FETCH => {
                if self.fetch_offsets.len() > OPEN_MAX {
                    self.fetch_offsets.clear();
                }
                self.fetch_offsets
                    .extend(body::fetch_offsets(api, rest, known).unwrap_or_default());
            }
            PRODUCE => asked.events = body::produced(api, rest).unwrap_or_default(),
            OFFSET_COMMIT => asked.commits = body::commits(api, rest, known).unwrap_or_default(),
            TXN_OFFSET_COMMIT => {
                (asked.transaction, asked.commits) =
                    acks::txn_commits(api, rest, known).unwrap_or_default();
            }
            END_TXN => {
                let (transaction, commits) = acks::ended(api, rest).unwrap_or_default();
                if commits {
                    asked.commits.clone_from(known.transaction(&transaction));
                }
                asked.transaction = transaction;
            }
            SHARE_FETCH | SHARE_ACKNOWLEDGE => {
                asked.events = acks::share_acknowledged(api, rest, known).unwrap_or_default();
            }
            _ => {}
        }
        let below = |c: &Commit| known.below(&c.group, &c.partition, c.position);
        asked.events.extend(asked.commits.iter().flat_map(below));
        let resources = body::resources(api, rest).unwrap_or_default();
        let kind = api.request();
        let events = asked.events.clone();
        self.asked.insert(id, asked);
        if self.asked.len() > OPEN_MAX {
            self.asked.pop_first();
        }
        Some(Content { kind, id: Some(id.into()), events, resources })
    }

    fn answers(&mut self, frame: &[u8], known: &mut Known) -> Option<Content> {
        let mut rest = frame.get(4..)?;
        let id = u32::from_be_bytes(array(&mut rest)?);
        let Asked { api, mut events, mut commits, transaction } = self.asked.remove(&id)?;
        match api.key {
            FETCH => {
                events = body::fetched(api, rest, &self.fetch_offsets, known).unwrap_or_default()
            }
            SHARE_FETCH => events = acks::share_fetched(api, rest, known).unwrap_or_default(),
            OFFSET_COMMIT | TXN_OFFSET_COMMIT => {
                // The retry of a refused commit is about the same events.
                let accepted = acks::accepted(api, rest, known).unwrap_or_default();
                commits.retain(|commit| accepted.contains(&commit.partition));
                if api.key == TXN_OFFSET_COMMIT {
                    let pending = known.transaction(&transaction);
                    pending.retain(|commit| !accepted.contains(&commit.partition));
                    pending.append(&mut commits);
                }
            }
            END_TXN => match acks::has_ended(api, rest) {
                Some(true) => known.transaction(&transaction).clear(),
                _ => commits.clear(),
            },
            METADATA => body::name_topics(api, rest, known).unwrap_or_default(),
            _ => {}
        }
        for Commit { group, partition, position } in commits {
            known.note_committed(group, partition, position);
        }
        Some(Content { kind: api.response(), id: Some(id.into()), events, resources: Vec::new() })
    }
}
