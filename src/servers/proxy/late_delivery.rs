//! Delivers a request after its client has lost the connection, as a slow network or a load
//! balancer can. The server's side stays open until then.

use std::future::pending;
use std::time::Duration;

use tokio::io::{AsyncWriteExt, copy, sink};

use super::action::FrameInjection;
use super::forwarding::close_gracefully;
use super::transport::Transport;
use super::unit_connections::ConnectionControl;
use crate::names::ServerKind;
use crate::wire::Frame;
use crate::wire::operation::InterceptedFrame;

/// A server may keep a request for long, such as a `JoinGroup` or a statement behind a lock.
const HANDLING_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) struct LateRequest {
    injection: FrameInjection,
    request: Frame,
    /// The frames that the server needs to act on the request.
    trailing_bytes: Vec<u8>,
}

impl LateRequest {
    pub(crate) fn new(
        server: Option<ServerKind>,
        injection: &FrameInjection,
        request: &Frame,
        following: &[InterceptedFrame],
    ) -> Self {
        let trailing_bytes = match server {
            Some(ServerKind::Kafka | ServerKind::Pulsar) => Vec::new(),
            // An `Execute` outside a transaction commits only at its `Sync`.
            Some(ServerKind::Postgres) | None => {
                following.iter().flat_map(|next| &next.frame.bytes).copied().collect()
            }
        };
        Self { injection: injection.clone(), request: request.clone(), trailing_bytes }
    }

    /// The receipt has no copies if the server has closed its side in the meantime.
    pub(crate) async fn deliver(self, mut server: Box<dyn Transport>, control: &ConnectionControl) {
        let mut is_open = true;
        let discard_responses = async {
            let _ = copy(&mut server, &mut sink()).await;
            is_open = false;
            pending::<()>().await;
        };
        tokio::select! {
            () = control.hold(&self.injection, &self.request) => {}
            () = discard_responses => {}
        }
        let bytes = [&self.request.bytes[..], &self.trailing_bytes].concat();
        let is_delivered = is_open && server.write_all(&bytes).await.is_ok();
        // A server reads the request before it sees the EOF and closes its own side.
        let _ = tokio::time::timeout(HANDLING_TIMEOUT, close_gracefully(&mut server)).await;
        control.report_injection(self.injection, &self.request, u32::from(is_delivered));
    }
}
