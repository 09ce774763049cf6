//! Accepts HTTP/1 connections, and passes each request to a handler that may withhold its response.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use crate::host::wait;
use crate::servers::proxy::incoming;

const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

pub(super) type FullResponse = Response<Full<Bytes>>;

/// A request whose head has arrived.
pub(crate) struct Exchange {
    pub client_address: SocketAddr,
    pub server_address: SocketAddr,
    pub(super) request: Request<Incoming>,
    /// Dropping it closes the connection without a response.
    pub(super) responder: oneshot::Sender<FullResponse>,
}

/// Runs until it is dropped, which also ends its connections and handlers. A handler outlives its
/// connection, because a server finishes a request even if the client is killed.
pub(crate) async fn serve<F>(
    listener: impl Into<incoming::Incoming>,
    handle: impl Fn(Exchange) -> F,
) where
    F: Future<Output = ()> + Send + 'static,
{
    let mut listener = listener.into();
    let (sender, mut exchanges) = mpsc::unbounded_channel();
    let mut tasks = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((stream, client_address)) => {
                    tasks.spawn(serve_connection(stream, client_address, sender.clone()));
                }
                Err(error) => {
                    tracing::warn!(%error, "an HTTP endpoint could not accept a connection");
                    // A shortage, such as of file descriptors, would fail an immediate retry too.
                    wait::sleep_until(Instant::now() + ACCEPT_RETRY_DELAY).await;
                }
            },
            Some(exchange) = exchanges.recv() => {
                tasks.spawn(handle(exchange));
            }
            Some(_) = tasks.join_next() => {}
        }
    }
}

async fn serve_connection(
    stream: TcpStream,
    client_address: SocketAddr,
    exchanges: mpsc::UnboundedSender<Exchange>,
) {
    let Ok(server_address) = stream.local_addr() else { return };
    let _ = stream.set_nodelay(true);
    let service = service_fn(move |request: Request<Incoming>| {
        let (responder, response) = oneshot::channel::<FullResponse>();
        let _ = exchanges.send(Exchange { client_address, server_address, request, responder });
        response
    });
    let connection = http1::Builder::new().serve_connection(TokioIo::new(stream), service);
    if let Err(error) = connection.await {
        tracing::debug!(%error, "a connection to an HTTP endpoint closed");
    }
}
