//! Opens authenticated Kafka connections and sends single requests on them.

use std::io::{Error, Result};

use bytes::{Bytes, BytesMut};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{
    MetadataRequest, RequestHeader, ResponseHeader, SaslAuthenticateRequest, SaslHandshakeRequest,
    TopicName,
};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Request, StrBytes};

use super::cluster_file::{Cluster, Mechanism, Sasl};
use super::scram::{self, Scram};
use super::transport::{self, Address, Stream};
use crate::names::serialized_name;

pub(crate) async fn connect(cluster: &Cluster, address: &Address) -> Result<Stream> {
    let mut stream = transport::connect(cluster.tls.as_ref(), address).await?;
    if let (Some(sasl), Some(password)) = (&cluster.file.sasl, &cluster.secret) {
        authenticate(&mut stream, sasl, password, &cluster.scram_key).await.map_err(|error| {
            Error::other(format!("SASL authentication failed at {address}: {error}"))
        })?;
    }
    Ok(stream)
}

/// The brokers that the one at `address` advertises.
pub(crate) async fn list_brokers(cluster: &Cluster, address: &Address) -> Result<Vec<Address>> {
    let mut stream = connect(cluster, address).await?;
    let response = send_request(&mut stream, metadata_request(Some(&[])), 4).await?;
    response.brokers.iter().map(|broker| Address::advertised(&broker.host, broker.port)).collect()
}

/// Never creates a topic. `None` asks for all of them.
pub(crate) fn metadata_request(topics: Option<&[String]>) -> MetadataRequest {
    let by_name = |name: &String| {
        MetadataRequestTopic::default().with_name(Some(TopicName(name.clone().into())))
    };
    let topics = topics.map(|names| names.iter().map(by_name).collect());
    MetadataRequest::default().with_topics(topics).with_allow_auto_topic_creation(false)
}

pub(crate) async fn send_request<R: Request>(
    stream: &mut Stream,
    request: R,
    version: i16,
) -> Result<R::Response> {
    let frame = encode_request(&request, version)?;
    let response = transport::exchange(stream, &frame).await?;
    decode_response::<R::Response>(response, version).map(|(_, body)| body)
}

/// Encodes a request with its header, but without the length prefix.
pub(crate) fn encode_request<R: Request>(request: &R, version: i16) -> Result<BytesMut> {
    let header = RequestHeader::default()
        .with_request_api_key(R::KEY)
        .with_request_api_version(version)
        .with_client_id(Some(StrBytes::from_static_str("ackproof-gateway")));
    encode_frame(&header, request, version)
}

/// A request or a response, without the length prefix.
pub(crate) fn encode_frame<M: Encodable + HeaderVersion>(
    header: &impl Encodable,
    body: &M,
    version: i16,
) -> Result<BytesMut> {
    let mut frame = BytesMut::new();
    header.encode(&mut frame, M::header_version(version)).map_err(Error::other)?;
    body.encode(&mut frame, version).map_err(Error::other)?;
    Ok(frame)
}

/// `None` for any other request. The frame has no length prefix.
pub(crate) fn decode_request<R: Request>(frame: &[u8]) -> Option<(RequestHeader, R)> {
    let after_key = frame.strip_prefix(&R::KEY.to_be_bytes())?;
    let version = i16::from_be_bytes(*after_key.first_chunk()?);
    let mut rest = Bytes::copy_from_slice(frame);
    let header = RequestHeader::decode(&mut rest, R::header_version(version)).ok()?;
    Some((header, R::decode(&mut rest, version).ok()?))
}

pub(crate) fn decode_response<M: Decodable + HeaderVersion>(
    mut frame: Bytes,
    version: i16,
) -> Result<(ResponseHeader, M)> {
    ResponseHeader::decode(&mut frame, M::header_version(version))
        .and_then(|header| Ok((header, M::decode(&mut frame, version)?)))
        .map_err(|error| Error::other(format!("cannot decode a Kafka response: {error}")))
}

async fn authenticate(
    stream: &mut Stream,
    sasl: &Sasl,
    password: &str,
    cache: &scram::KeyCache,
) -> Result<()> {
    let name = StrBytes::from_string(serialized_name(&sasl.mechanism));
    let response =
        send_request(stream, SaslHandshakeRequest::default().with_mechanism(name), 1).await?;
    if let Some(error) = ResponseError::try_from_code(response.error_code) {
        let enabled = response.mechanisms;
        return Err(Error::other(format!("{error}; this listener has the mechanisms {enabled:?}")));
    }
    let hash = match sasl.mechanism {
        Mechanism::Plain => {
            let message = format!("\0{}\0{password}", sasl.username);
            return sasl_exchange(stream, message).await.map(drop);
        }
        Mechanism::ScramSha256 => scram::sha256(),
        Mechanism::ScramSha512 => scram::sha512(),
    };
    let nonce = format!("{:032x}", u128::from_be_bytes(super::random_bytes()?));
    let scram = Scram::new(hash, &sasl.username, &nonce);
    let challenge = sasl_exchange(stream, scram.first_message()).await?;
    let (proof, expected) = scram.respond(&challenge, password, cache)?;
    let signature = sasl_exchange(stream, proof).await?;
    if signature.split(',').next() != Some(expected.as_str()) {
        return Err(Error::other("the broker's SCRAM signature is invalid"));
    }
    Ok(())
}

async fn sasl_exchange(stream: &mut Stream, message: String) -> Result<String> {
    let request = SaslAuthenticateRequest::default().with_auth_bytes(message.into());
    let response = send_request(stream, request, 1).await?;
    match ResponseError::try_from_code(response.error_code) {
        // The broker's message is omitted because it can contain the user name.
        Some(error) => Err(Error::other(format!("{error}; check the user name and password"))),
        None => Ok(String::from_utf8_lossy(&response.auth_bytes).into_owned()),
    }
}
