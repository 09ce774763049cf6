//! Opens authenticated Kafka connections and sends single requests on them.

use std::io::{Error, Result};

use bytes::{Bytes, BytesMut};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    MetadataRequest, MetadataResponse, RequestHeader, ResponseHeader, SaslAuthenticateRequest,
    SaslHandshakeRequest,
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
    let request = MetadataRequest::default().with_topics(Some(Vec::new()));
    let response = fetch_metadata(&mut stream, request).await?;
    response.brokers.iter().map(|broker| Address::advertised(&broker.host, broker.port)).collect()
}

/// Never creates a topic.
pub(crate) async fn fetch_metadata(
    stream: &mut Stream,
    request: MetadataRequest,
) -> Result<MetadataResponse> {
    send_request(stream, request.with_allow_auto_topic_creation(false), 4).await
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
    let mut frame = BytesMut::new();
    header.encode(&mut frame, R::header_version(version)).map_err(Error::other)?;
    request.encode(&mut frame, version).map_err(Error::other)?;
    Ok(frame)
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
