//! Forwards a request to the user's mock server. It uses no proxy and follows no redirect.

use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1;
use hyper::header::{HOST, HeaderValue};
use hyper::{HeaderMap, Request, Response, Uri};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;

use super::MAX_BODY_BYTES;
use super::server::FullResponse;

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// These describe one connection, and not the message.
const CONNECTION_HEADERS: [&str; 7] =
    ["connection", "keep-alive", "transfer-encoding", "te", "upgrade", "http2-settings", "expect"];

#[derive(Debug, thiserror::Error)]
pub(super) enum ForwardError {
    #[error("no response within {} s", RESPONSE_TIMEOUT.as_secs())]
    Timeout(#[from] tokio::time::error::Elapsed),
    #[error(transparent)]
    Url(#[from] hyper::http::uri::InvalidUri),
    #[error(transparent)]
    Host(#[from] hyper::header::InvalidHeaderValue),
    #[error(transparent)]
    Connect(#[from] std::io::Error),
    #[error(transparent)]
    Http(#[from] hyper::Error),
    #[error("{0}")]
    Body(Box<dyn std::error::Error + Send + Sync>),
}

pub(super) async fn send(
    mock_url: &str,
    request: &Request<Bytes>,
) -> Result<FullResponse, ForwardError> {
    tokio::time::timeout(RESPONSE_TIMEOUT, exchange(mock_url, request)).await?
}

async fn exchange(mock_url: &str, request: &Request<Bytes>) -> Result<FullResponse, ForwardError> {
    let mock: Uri = mock_url.parse()?;
    let host = mock.host().unwrap_or_default().trim_matches(['[', ']']);
    let port = mock.port_u16().unwrap_or(80);
    let forwarded = addressed_to(&mock, request)?;
    let stream = TcpStream::connect((host, port)).await?;
    let (mut sender, connection) = http1::handshake::<_, Full<Bytes>>(TokioIo::new(stream)).await?;
    // It ends when `sender` and the response are dropped.
    tokio::spawn(connection);
    let (head, body) = sender.send_request(forwarded).await?.into_parts();
    let body = Limited::new(body, MAX_BODY_BYTES).collect().await.map_err(ForwardError::Body)?;
    let mut response = Response::new(Full::new(body.to_bytes()));
    *response.status_mut() = head.status;
    *response.headers_mut() = without_connection_headers(head.headers);
    Ok(response)
}

fn addressed_to(
    mock: &Uri,
    request: &Request<Bytes>,
) -> Result<Request<Full<Bytes>>, ForwardError> {
    let target = request.uri().path_and_query().map_or("/", |target| target.as_str());
    let target = format!("{}{target}", mock.path().trim_end_matches('/'));
    let authority = mock.authority().map_or("", |authority| authority.as_str());
    let mut forwarded = Request::new(Full::new(request.body().clone()));
    *forwarded.method_mut() = request.method().clone();
    *forwarded.uri_mut() = target.parse::<Uri>()?;
    *forwarded.headers_mut() = without_connection_headers(request.headers().clone());
    forwarded.headers_mut().insert(HOST, HeaderValue::from_str(authority)?);
    Ok(forwarded)
}

fn without_connection_headers(mut headers: HeaderMap) -> HeaderMap {
    for name in CONNECTION_HEADERS {
        headers.remove(name);
    }
    headers
}
