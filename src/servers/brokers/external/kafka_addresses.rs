//! Replaces the broker addresses in Kafka responses with local ports, and notices a response that
//! contradicts the cluster file.

use std::collections::VecDeque;
use std::io::{Error, Result};
use std::ops::Range;

use bytes::{Buf, Bytes};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    ApiKey, ApiVersionsResponse, DescribeClusterResponse, FetchResponse, FindCoordinatorResponse,
    JoinGroupResponse, MetadataResponse, ProduceResponse, ResponseHeader, ShareAcknowledgeResponse,
    ShareFetchResponse,
};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Message, StrBytes};
use parking_lot::Mutex;

use super::kafka::{decode_response, encode_frame};
use super::transport::Address;
use crate::wire::primitives::{take, take_varint};

/// In a request, it follows the API key and the version.
const CORRELATION_ID: Range<usize> = 4..8;
/// The responses that contain addresses, with the newest version that can be decoded.
const REWRITTEN: [(ApiKey, i16); 7] = [
    (ApiKey::Metadata, MetadataResponse::VERSIONS.max),
    (ApiKey::FindCoordinator, FindCoordinatorResponse::VERSIONS.max),
    (ApiKey::DescribeCluster, DescribeClusterResponse::VERSIONS.max),
    (ApiKey::Produce, ProduceResponse::VERSIONS.max),
    (ApiKey::Fetch, FetchResponse::VERSIONS.max),
    (ApiKey::ShareFetch, 2),
    (ApiKey::ShareAcknowledge, 2),
];
/// The only version of the share group responses that the library decodes. Clients need version 2
/// to limit their records or renew a lock. Its only new field is ShareAcknowledge's lock timeout.
const SHARE_LAYOUT: i16 = 1;

/// The frames of a connection's unanswered requests.
#[derive(Default)]
pub(super) struct PendingRequests(Mutex<VecDeque<Bytes>>);

pub(super) struct AnsweredRequest {
    pub(super) key: ApiKey,
    pub(super) version: i16,
    pub(super) frame: Bytes,
}

impl PendingRequests {
    pub(super) fn record(&self, frame: Bytes) {
        self.0.lock().push_back(frame);
    }

    /// The request that this response is for. `None` for an unknown API.
    pub(super) fn take(&self, response: &[u8]) -> Result<Option<AnsweredRequest>> {
        // Responses come in order, but a request with `acks=0` gets none.
        let frame = std::iter::from_fn(|| self.0.lock().pop_front())
            .find(|request| request.get(CORRELATION_ID).is_some_and(|id| response.starts_with(id)))
            .ok_or_else(|| Error::other("a Kafka response matches no request"))?;
        let mut header = &frame[..];
        let (key, version) = (header.get_i16(), header.get_i16());
        Ok(ApiKey::try_from(key).ok().map(|key| AnsweredRequest { key, version, frame }))
    }
}

pub(super) fn rewrite(
    frame: Bytes,
    key: ApiKey,
    version: i16,
    local_port: &impl Fn(Address) -> Result<u16>,
) -> Result<Bytes> {
    let replace = |host: &mut StrBytes, port: &mut i32| -> Result<()> {
        // An error response has no address.
        if *port > 0 {
            *port = i32::from(local_port(Address::advertised(host.as_str(), *port)?)?);
            *host = StrBytes::from_static_str("127.0.0.1");
        }
        Ok(())
    };
    macro_rules! replace_in {
        ($response:ty, $list:ident) => {
            replace_in!($response, $list, frame, version)
        };
        ($response:ty, $list:ident, $frame:expr, $layout:expr) => {
            edit($frame, $layout, |body: &mut $response| {
                body.$list.iter_mut().try_for_each(|node| replace(&mut node.host, &mut node.port))
            })
        };
    }
    match key {
        ApiKey::Metadata => replace_in!(MetadataResponse, brokers),
        ApiKey::DescribeCluster => replace_in!(DescribeClusterResponse, brokers),
        ApiKey::FindCoordinator if version >= 4 => {
            replace_in!(FindCoordinatorResponse, coordinators)
        }
        ApiKey::FindCoordinator => edit(frame, version, |body: &mut FindCoordinatorResponse| {
            replace(&mut body.host, &mut body.port)
        }),
        ApiKey::Produce if version >= 10 => replace_in!(ProduceResponse, node_endpoints),
        ApiKey::Fetch if version >= 16 => replace_in!(FetchResponse, node_endpoints),
        ApiKey::ShareFetch => replace_in!(ShareFetchResponse, node_endpoints, frame, SHARE_LAYOUT),
        ApiKey::ShareAcknowledge => {
            let edit =
                |frame| replace_in!(ShareAcknowledgeResponse, node_endpoints, frame, SHARE_LAYOUT);
            if version > SHARE_LAYOUT {
                edit_without_lock_timeout(&frame, edit)
            } else {
                edit(frame)
            }
        }
        // With an error code, the response may not have the version of the request.
        ApiKey::ApiVersions if matches!(frame.get(4..6), Some([0, 0])) => {
            edit(frame, version.min(ApiVersionsResponse::VERSIONS.max), limit_versions)
        }
        ApiKey::JoinGroup => check_session_timeout(frame, version),
        _ => Ok(frame),
    }
}

/// Takes the lock timeout out of a ShareAcknowledge response for the edit, and puts it back.
fn edit_without_lock_timeout(
    frame: &Bytes,
    edit: impl Fn(Bytes) -> Result<Bytes>,
) -> Result<Bytes> {
    let malformed = || Error::other("cannot decode a ShareAcknowledge response");
    let (start, rest) = split_before_lock_timeout(frame).ok_or_else(malformed)?;
    let (lock_timeout, end) = rest.split_first_chunk::<4>().ok_or_else(malformed)?;
    let edited = edit([start, end].concat().into())?;
    let (start, end) = split_before_lock_timeout(&edited).ok_or_else(malformed)?;
    Ok([start, lock_timeout, end].concat().into())
}

/// Splits a response before its lock timeout, which follows the header, the throttle time, the
/// error code and the error message.
fn split_before_lock_timeout(frame: &[u8]) -> Option<(&[u8], &[u8])> {
    let mut rest = frame;
    ResponseHeader::decode(&mut rest, ShareAcknowledgeResponse::header_version(SHARE_LAYOUT))
        .ok()?;
    take(&mut rest, size_of::<i32>() + size_of::<i16>())?;
    // A compact string stores its length plus one, and 0 for null.
    let message_length = take_varint(&mut rest)?.saturating_sub(1);
    take(&mut rest, usize::try_from(message_length).ok()?)?;
    Some(frame.split_at(frame.len() - rest.len()))
}

/// A consumer that cannot join receives nothing, which must not count against it or the broker.
fn check_session_timeout(frame: Bytes, version: i16) -> Result<Bytes> {
    let rejection = ResponseError::InvalidSessionTimeout.code();
    match decode_response::<JoinGroupResponse>(frame.clone(), version) {
        Ok((_, response)) if response.error_code == rejection => Err(Error::other(
            "the cluster rejected a consumer's session timeout; declare its \
             `group.min.session.timeout.ms` under `settings` in the cluster file, or lower a \
             `session.timeout.ms` that is above its maximum",
        )),
        _ => Ok(frame),
    }
}

/// Keeps clients from choosing a version whose addresses could not be replaced.
fn limit_versions(response: &mut ApiVersionsResponse) -> Result<()> {
    for api in &mut response.api_keys {
        if let Some((_, newest)) = REWRITTEN.iter().find(|(key, _)| *key as i16 == api.api_key) {
            api.max_version = api.max_version.min(*newest);
        }
    }
    Ok(())
}

/// Returns the original bytes if nothing changes.
pub(super) fn edit<M: Decodable + Encodable + HeaderVersion + Clone + PartialEq>(
    frame: Bytes,
    version: i16,
    change: impl FnOnce(&mut M) -> Result<()>,
) -> Result<Bytes> {
    let (header, original) = decode_response::<M>(frame.clone(), version)?;
    let mut body = original.clone();
    change(&mut body)?;
    if body == original {
        return Ok(frame);
    }
    Ok(encode_frame(&header, &body, version)?.freeze())
}
