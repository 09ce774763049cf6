//! Sends the Kafka requests that librdkafka has no call for. Use librdkafka for all others, so that
//! each fact has one source.

use std::time::Duration;

use kafka_protocol::ResponseError;
use kafka_protocol::protocol::Request;
use tokio::net::TcpStream;

use crate::host::wait::WaitError;
use crate::servers::brokers::external::kafka::{decode_response, encode_request};
use crate::servers::brokers::external::transport::{read_frame, write_frame};

#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    #[error(transparent)]
    Io(#[from] std::io::Error),
    #[error("no response within {} ms", .0.as_millis())]
    Timeout(Duration),
    #[error(transparent)]
    Retries(#[from] WaitError),
    #[error(transparent)]
    Refused(ResponseError),
    #[error("{0}: {1}")]
    Explained(ResponseError, String),
    #[error("malformed response")]
    Malformed,
    #[error("invalid ApiVersions response")]
    ApiVersions,
    #[error("no metadata for {0}")]
    NoMetadata(String),
    #[error("no group coordinator: {0}")]
    NoGroupCoordinator(ResponseError),
    #[error("no coordinator: error {0}")]
    NoShareCoordinator(i16),
    #[error("{topic}: error {code}")]
    Topic { topic: String, code: i16 },
    #[error("partition {partition}: error {code}, {message}")]
    Partition { partition: i32, code: i16, message: String },
}

/// Sends one request on a new connection. `timeout` includes the time to connect.
pub(super) async fn send_request<R: Request>(
    address: &str,
    request: R,
    version: i16,
    timeout: Duration,
) -> Result<R::Response, RequestError> {
    let exchange = async {
        let mut stream = TcpStream::connect(address).await?;
        let request_frame = encode_request(&request, version)?;
        write_frame(&mut stream, &request_frame).await?;
        let response_frame = read_frame(&mut stream).await?;
        decode_response::<R::Response>(response_frame, version)
    };
    let outcome = tokio::time::timeout(timeout, exchange).await;
    let (_header, response) = outcome.map_err(|_| RequestError::Timeout(timeout))??;
    Ok(response)
}
