//! Makes a request fail. Clients require responses in the order of their requests, so the broker
//! always gets some request, and the error takes the place of its response.

use super::api::{self, Api};
use super::body::BodyReader;
use super::coordinator_response::is_classic_member;
use super::writer::to_frame;
use super::{acks, metadata, response, split_request};
use crate::wire::catalog::{Effect, ErrorKind, kafka as errors};

/// Both sides of a failed request.
pub(in crate::wire) struct Failure {
    /// The correlation id.
    pub id: u32,
    /// What the broker gets.
    pub request: Vec<u8>,
    pub replacement: Replacement,
}

/// What the client gets instead of the broker's response.
pub(in crate::wire) enum Replacement {
    Response(Vec<u8>),
    PartialMetadata(Api, ErrorKind),
}

impl Failure {
    /// Returns `None` unless a broker could give this error for the request.
    pub(crate) fn of(request: &[u8], error: ErrorKind) -> Option<Self> {
        let (api, id, rest) = split_request(request)?;
        if api.key == api::METADATA {
            let replacement = Replacement::PartialMetadata(api, error);
            let failure = Self { id, request: request.to_vec(), replacement };
            return metadata::names_topics(api, rest).then_some(failure);
        }
        let response =
            response::build(api, id, rest, Some(error)).filter(|frame| !frame.is_empty())?;
        let request = if error.effect == Effect::Applied {
            request.to_vec()
        } else if error == errors::UNKNOWN_MEMBER_ID {
            leave_group(id, BodyReader::of_request(api, rest)?)?
        } else {
            placeholder(id)?
        };
        Some(Self { id, request, replacement: Replacement::Response(response) })
    }
}

impl Replacement {
    pub(crate) fn apply_to(self, real_response: &[u8]) -> Option<Vec<u8>> {
        match self {
            Self::Response(response) => Some(response),
            Self::PartialMetadata(api, error) => metadata::with_error(api, real_response, error),
        }
    }
}

/// An error response that the client does not retry.
pub(in crate::wire) fn refusal(request: &[u8]) -> Option<Vec<u8>> {
    let (api, id, rest) = split_request(request)?;
    let commits_transaction = || matches!(acks::end_txn_request(api, rest), Some((_, true)));
    let error = match api.key {
        api::PRODUCE | api::FETCH => errors::TOPIC_AUTHORIZATION_FAILED,
        api::SHARE_FETCH => errors::GROUP_AUTHORIZATION_FAILED,
        api::END_TXN if !commits_transaction() => return None,
        // After these four, the application has to abort its transaction. A broker gives the first
        // for a write, not for `EndTxn`. But Java 4 takes all that it does give there as fatal.
        api::END_TXN if api.version >= 4 => errors::TRANSACTION_ABORTABLE,
        api::END_TXN => errors::INVALID_PRODUCER_ID_MAPPING,
        api::TXN_OFFSET_COMMIT if api.version >= 3 => errors::ILLEGAL_GENERATION,
        api::TXN_OFFSET_COMMIT => errors::GROUP_AUTHORIZATION_FAILED,
        // This is the usual cause of a failed commit, but only classic groups have it.
        _ if is_classic_member(BodyReader::of_request(api, rest)?)? => {
            errors::REBALANCE_IN_PROGRESS
        }
        _ => errors::OFFSET_METADATA_TOO_LARGE,
    };
    response::build(api, id, rest, Some(error))
}

/// An `ApiVersions` request, which changes nothing and keeps a place in the order of responses.
pub(in crate::wire) fn placeholder(id: u32) -> Option<Vec<u8>> {
    encode_request(api::API_VERSIONS, id, &[])
}

/// Removes the sender of a heartbeat from its group, as the end of its session would.
fn leave_group(id: u32, mut heartbeat: BodyReader<'_>) -> Option<Vec<u8>> {
    let (group, member) = heartbeat.group_and_member()?;
    encode_request(api::LEAVE_GROUP, id, &[group, member])
}

/// A request in version 0 whose body consists of strings.
fn encode_request(key: i16, id: u32, strings: &[&[u8]]) -> Option<Vec<u8>> {
    let mut content = key.to_be_bytes().to_vec();
    content.extend([0; 2]); // version
    content.extend(id.to_be_bytes());
    content.extend([0; 2]); // empty client id
    for string in strings {
        content.extend(i16::try_from(string.len()).ok()?.to_be_bytes());
        content.extend_from_slice(string);
    }
    to_frame(&content)
}
