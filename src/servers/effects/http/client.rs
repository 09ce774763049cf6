//! Sends one HTTP request over a connection that the caller has opened. It cannot reach any other
//! address: it resolves no name, uses no proxy and follows no redirect.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1;
use hyper::header::LOCATION;
use hyper_util::rt::TokioIo;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

const MAX_RESPONSE_BYTES: usize = 1 << 20;
const BODY_TIMEOUT: Duration = Duration::from_secs(5);
const ESCAPED_IN_TARGET: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`');

pub(crate) struct Request {
    pub method: &'static str,
    /// The path and the query.
    pub target: String,
    /// By their names in lower case.
    pub headers: BTreeMap<String, String>,
    pub body: Vec<u8>,
}

pub(crate) struct Response {
    pub status: u16,
    pub location: String,
    /// Empty if it is too large or incomplete. The status has told the client the result by then.
    pub body: Bytes,
}

/// A header or the target is invalid. The message has no value.
pub(crate) type InvalidRequest = hyper::http::Error;

impl Response {
    pub(crate) fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Whether a client that retries would send the request again.
    pub(crate) fn is_transient(&self) -> bool {
        matches!(self.status, 408 | 425 | 429 | 500..)
    }
}

impl Request {
    /// `None` if the connection ends without a response.
    pub(crate) async fn send(&self, stream: TcpStream) -> Result<Option<Response>, InvalidRequest> {
        let path = utf8_percent_encode(self.target.trim_start_matches('/'), ESCAPED_IN_TARGET);
        let mut request = hyper::Request::builder().method(self.method).uri(format!("/{path}"));
        for (name, value) in &self.headers {
            request = request.header(name, value);
        }
        if self.method != "GET" {
            request = request.header("content-length", self.body.len());
        }
        let request = request.header("connection", "close").body(Full::from(self.body.clone()))?;
        Ok(exchange(stream, request).await.ok())
    }
}

async fn exchange(
    stream: TcpStream,
    request: hyper::Request<Full<Bytes>>,
) -> hyper::Result<Response> {
    let handshake = http1::Builder::new().title_case_headers(true).clone();
    let (mut sender, connection) = handshake.handshake(TokioIo::new(stream)).await?;
    // Dropping the set closes the connection, also if the caller gives up.
    let mut tasks = JoinSet::new();
    tasks.spawn(connection);
    let (head, body) = sender.send_request(request).await?.into_parts();
    let body = tokio::time::timeout(BODY_TIMEOUT, Limited::new(body, MAX_RESPONSE_BYTES).collect());
    let body = body.await.ok().and_then(Result::ok).map(|body| body.to_bytes()).unwrap_or_default();
    let location = head.headers.get(LOCATION).and_then(|value| value.to_str().ok());
    let location = location.unwrap_or_default().to_owned();
    Ok(Response { status: head.status.as_u16(), location, body })
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    /// What the server received, and the status that the client got.
    async fn answer_with(response: &str) -> (String, Option<u16>) {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let stream = TcpStream::connect(listener.local_addr().expect("an address")).await;
        let headers = [(String::from("x-tenant"), String::from("7"))].into();
        let request =
            Request { method: "POST", target: "/a b".into(), headers, body: b"{}".into() };
        let serve = async {
            let (mut client, _) = listener.accept().await.expect("a connection");
            let mut received = String::new();
            while !received.ends_with("{}") {
                received.push(client.read_u8().await.expect("a byte").into());
            }
            client.write_all(response.as_bytes()).await.expect("a response");
            received
        };
        let (received, sent) = tokio::join!(serve, request.send(stream.expect("a connection")));
        (received, sent.expect("a valid request").map(|response| response.status))
    }

    #[tokio::test]
    async fn a_redirect_is_the_response() {
        let (received, status) = answer_with("HTTP/1.1 307 Moved\r\nLocation: /b\r\n\r\n").await;
        assert!(received.starts_with("POST /a%20b HTTP/1.1\r\nX-Tenant: 7\r\n"), "{received}");
        assert_eq!(status, Some(307));
    }

    #[tokio::test]
    async fn a_status_counts_even_if_the_body_is_cut_off() {
        assert_eq!(answer_with("HTTP/1.1 201 OK\r\nContent-Length: 9\r\n\r\n{").await.1, Some(201));
        assert_eq!(answer_with("").await.1, None);
    }
}
