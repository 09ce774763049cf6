//! Adds the token to Pulsar's `CONNECT` command, and replaces broker addresses in responses.

use std::io::{Error, Result};

use bytes::Bytes;

use super::cluster_file::Cluster;
use super::gateway::{Route, Traffic};
use super::transport::{self, Address, Stream};
use crate::wire::protobuf::{self, Value};
use crate::wire::pulsar::command::{
    CLOSE_CONSUMER, CLOSE_PRODUCER, CONNECT, CONNECTED, ERROR, LOOKUP_RESPONSE, TOPIC_MIGRATED,
};
use crate::wire::pulsar::{encode_command, parse_unframed};

// Fields of `CommandConnect`.
const CLIENT_VERSION: u64 = 1;
const AUTH_METHOD: u64 = 2;
const AUTH_DATA: u64 = 3;
const PROTOCOL_VERSION: u64 = 4;
const AUTH_METHOD_NAME: u64 = 5;
const PROXY_TO_BROKER: u64 = 6;

// Fields of `CommandLookupTopicResponse`.
const URL: u64 = 1;
const TLS_URL: u64 = 2;
const THROUGH_PROXY: u64 = 8;

const ERROR_MESSAGE: u64 = 3;
/// The fields that name a topic's next broker when it is closed or migrated.
const NEXT_URLS: [u64; 2] = [3, 4];

pub(super) async fn check_login(cluster: &Cluster, address: &Address) -> Result<()> {
    let name = (CLIENT_VERSION, Value::Bytes(b"ackproof-gateway"));
    let request = encode(CONNECT, &[name, (PROTOCOL_VERSION, Value::Number(19))]);
    connect(cluster, &Route::new(Traffic::Runner, address.clone()), &request).await.map(drop)
}

/// Sends a client's `CONNECT` with the cluster's token, and returns the broker's `CONNECTED`.
pub(super) async fn connect(
    cluster: &Cluster,
    route: &Route,
    request: &[u8],
) -> Result<(Stream, Bytes)> {
    let Some((CONNECT, mut fields, _)) = parse_unframed(request) else {
        return Err(Error::other("a client's first Pulsar command was not CONNECT"));
    };
    remove(&mut fields, &[AUTH_METHOD, AUTH_DATA, AUTH_METHOD_NAME, PROXY_TO_BROKER]);
    if let Some(token) = &cluster.secret {
        fields.push((AUTH_METHOD_NAME, Value::Bytes(b"token")));
        fields.push((AUTH_DATA, Value::Bytes(token.as_bytes())));
    }
    if let Some(broker) = &route.proxy_to {
        fields.push((PROXY_TO_BROKER, Value::Bytes(broker.as_bytes())));
    }
    let address = &route.address;
    let mut stream = transport::connect(cluster.tls.as_ref(), address).await?;
    let response = transport::exchange(&mut stream, &encode(CONNECT, &fields)).await?;
    let reason = match parse_unframed(&response) {
        Some((CONNECTED, ..)) => return Ok((stream, response.clone())),
        Some((ERROR, fields, _)) => text(&fields, ERROR_MESSAGE).unwrap_or_default(),
        _ => String::from("unexpected response to CONNECT"),
    };
    Err(Error::other(format!(
        "authentication failed at {address}: {reason}; check `token_env` or `token_file`"
    )))
}

/// Rewrites a frame that the broker sent on `route`.
pub(super) fn rewrite(
    frame: Bytes,
    route: &Route,
    tls: bool,
    local_port: &impl Fn(Route) -> Result<u16>,
) -> Result<Bytes> {
    match parse_unframed(&frame) {
        Some((LOOKUP_RESPONSE, mut fields, _)) => {
            let Some(next) = next_route(&fields, route, tls)? else { return Ok(frame.clone()) };
            let url = format!("pulsar://127.0.0.1:{}", local_port(next)?);
            remove(&mut fields, &[URL, TLS_URL, THROUGH_PROXY]);
            fields.push((URL, Value::Bytes(url.as_bytes())));
            Ok(encode(LOOKUP_RESPONSE, &fields))
        }
        // Without these hints the client looks the topic up again.
        Some((kind @ (CLOSE_PRODUCER | CLOSE_CONSUMER | TOPIC_MIGRATED), mut fields, _)) => {
            remove(&mut fields, &NEXT_URLS);
            Ok(encode(kind, &fields))
        }
        _ => Ok(frame.clone()),
    }
}

/// Where a lookup response leads. A failed lookup has no address.
fn next_route(fields: &[(u64, Value<'_>)], route: &Route, tls: bool) -> Result<Option<Route>> {
    let matching = text(fields, if tls { TLS_URL } else { URL });
    let fallback = text(fields, if tls { URL } else { TLS_URL });
    let Some(url) = matching.as_deref().or(fallback.as_deref()) else { return Ok(None) };
    let broker = url.split_once("://").map_or(url, |(_, rest)| rest).trim_end_matches('/');
    if protobuf::varint_field(fields, THROUGH_PROXY) == Some(1) {
        return Ok(Some(Route { proxy_to: Some(broker.to_owned()), ..route.clone() }));
    }
    if matching.is_none() {
        return Err(Error::other(format!("the broker advertises only {url}, but `tls` is {tls}")));
    }
    Ok(Some(Route::new(route.traffic, Address::parse(broker).map_err(Error::other)?)))
}

fn text(fields: &[(u64, Value<'_>)], number: u64) -> Option<String> {
    let bytes = protobuf::bytes_fields(fields, number).last().filter(|bytes| !bytes.is_empty())?;
    Some(String::from_utf8_lossy(bytes).into_owned())
}

fn remove(fields: &mut Vec<(u64, Value<'_>)>, numbers: &[u64]) {
    fields.retain(|(number, _)| !numbers.contains(number));
}

pub(super) fn encode(kind: u64, fields: &[(u64, Value<'_>)]) -> Bytes {
    // The transport adds the length of the frame.
    Bytes::from(encode_command(kind, fields)).slice(4..)
}
