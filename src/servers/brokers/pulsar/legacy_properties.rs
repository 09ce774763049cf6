//! Message properties as Pulsar 3.0 returns them: one `X-Pulsar-PROPERTY-<key>` header each.
//! Keys are case-sensitive and the HTTP client lower-cases header names, so this reads raw HTTP.

use std::io;

use reqwest::header::{HOST, HeaderMap};
use reqwest::{Response, Url};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::admin::REQUEST_TIMEOUT;
use super::entry::{BATCH_SIZE, CHUNK_COUNT, EntryError, PROPERTIES, decode_latin1};
use crate::names::Properties;

const PREFIX: &str = "x-pulsar-property-";
/// The broker adds these to each chunk of a large message. They are not message properties.
const CHUNK_KEYS: [&str; 2] = ["TOTAL-CHUNKS", "CHUNK-ID"];

/// Whether the entry's properties are in this form. A batch has them in its body instead.
pub(super) fn are_in_headers(headers: &HeaderMap) -> bool {
    !headers.contains_key(PROPERTIES)
        && !headers.contains_key(BATCH_SIZE)
        && headers.keys().any(|name| name.as_str().starts_with(PREFIX))
}

/// The headers that a request to an existing cluster was sent with: its token and its host.
#[derive(Clone)]
pub(super) struct SentHeaders(pub(super) HeaderMap);

/// The request that produced a response, after any redirects.
pub(super) struct RawRequest {
    url: Url,
    headers: HeaderMap,
}

impl RawRequest {
    pub(super) fn from_response(response: &Response) -> Self {
        let sent = response.extensions().get::<SentHeaders>();
        let headers = sent.map(|sent| sent.0.clone()).unwrap_or_default();
        Self { url: response.url().clone(), headers }
    }

    fn encode(&self) -> Vec<u8> {
        let query = self.url.query().map(|query| format!("?{query}")).unwrap_or_default();
        let mut text = format!("GET {}{query} HTTP/1.1\r\n", self.url.path());
        if !self.headers.contains_key(HOST) {
            text.push_str(&format!("host: {}\r\n", self.url.authority()));
        }
        for (name, value) in &self.headers {
            text.push_str(&format!("{name}: {}\r\n", String::from_utf8_lossy(value.as_bytes())));
        }
        text.push_str("connection: close\r\n\r\n");
        text.into_bytes()
    }
}

/// Repeats the request for an entry and returns the entry's properties.
pub(super) async fn fetch(request: &RawRequest) -> Result<Properties, EntryError> {
    let host = request.url.host_str().unwrap_or_default();
    let port = request.url.port().unwrap_or(80);
    let exchange = async {
        let mut stream = TcpStream::connect((host, port)).await?;
        stream.write_all(&request.encode()).await?;
        let mut response = Vec::new();
        stream.read_to_end(&mut response).await?;
        Ok::<_, io::Error>(response)
    };
    let response = timeout(REQUEST_TIMEOUT, exchange).await.map_err(|_| EntryError::Timeout)??;
    parse(&response)
}

fn parse(response: &[u8]) -> Result<Properties, EntryError> {
    let end = response.windows(4).position(|bytes| bytes == b"\r\n\r\n");
    let head = decode_latin1(&response[..end.ok_or(EntryError::IncompleteHeaders)?]);
    let mut lines = head.split("\r\n");
    let status = lines.next().unwrap_or_default();
    if status.split(' ').nth(1) != Some("200") {
        return Err(EntryError::Status(status.to_owned()));
    }
    let headers: Vec<_> = lines.filter_map(|line| line.split_once(": ")).collect();
    let is_chunk = headers.iter().any(|(name, _)| name.eq_ignore_ascii_case(CHUNK_COUNT));
    let mut properties = Properties::new();
    for (name, value) in headers {
        let Some((prefix, key)) = name.split_at_checked(PREFIX.len()) else { continue };
        let is_chunk_header = is_chunk && CHUNK_KEYS.contains(&key);
        if prefix.eq_ignore_ascii_case(PREFIX) && !is_chunk_header {
            properties.insert(key.to_owned(), value.to_owned());
        }
    }
    Ok(properties)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Captured from Pulsar 3.0.7, without unrelated headers.
    const CHUNK: &[u8] = b"HTTP/1.1 200 OK\r\nX-Pulsar-PROPERTY-ce_id: e-0001\r\n\
        X-Pulsar-PROPERTY-TOTAL-CHUNKS: 2\r\nX-Pulsar-PROPERTY-CHUNK-ID: 1\r\n\
        X-Pulsar-num-chunks-from-msg: 2\r\nX-Pulsar-chunk-id: 1\r\n\r\n";

    #[test]
    fn chunk_headers_are_not_properties() {
        assert_eq!(parse(CHUNK).ok(), Some(Properties::from([("ce_id".into(), "e-0001".into())])));
    }

    #[test]
    fn a_truncated_or_failed_response_is_an_error() {
        assert!((0..CHUNK.len()).all(|end| parse(&CHUNK[..end]).is_err()));
        assert!(parse(b"HTTP/1.1 307 Temporary Redirect\r\n\r\n").is_err());
    }
}
