//! Sends the Kafka requests that librdkafka has no call for. Use librdkafka for all others, so that
//! each fact has one source.

use std::time::Duration;

use kafka_protocol::protocol::Request;
use tokio::net::TcpStream;

use crate::brokers::external::kafka::{decode_response, encode_request};
use crate::brokers::external::transport::{read_frame, write_frame};

/// Sends one request on a new connection. `timeout` includes the time to connect.
pub(super) async fn send_request<R: Request>(
    address: &str,
    request: R,
    version: i16,
    timeout: Duration,
) -> Result<R::Response, String> {
    let exchange = async {
        let mut stream = TcpStream::connect(address).await?;
        let request_frame = encode_request(&request, version)?;
        write_frame(&mut stream, &request_frame).await?;
        let response_frame = read_frame(&mut stream).await?;
        decode_response::<R::Response>(response_frame, version)
    };
    match tokio::time::timeout(timeout, exchange).await {
        Ok(Ok((_header, response))) => Ok(response),
        Ok(Err(error)) => Err(error.to_string()),
        Err(_) => Err(format!("no response within {} ms", timeout.as_millis())),
    }
}
