//! One request to an endpoint, from its arrival to its response. A fault can apply the request
//! without responding, or respond without applying it.

use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::Request;
use tokio::sync::oneshot;

use super::content::Content;
use super::server::{Exchange, FullResponse};
use super::{Endpoint, Handled, MAX_BODY_BYTES, Semantics, error_response, is_on_route, route};
use crate::evidence::Recorder;
use crate::evidence::event::http::HttpCall;
use crate::evidence::event::{Event, Process};
use crate::host::env::EnvError;
use crate::servers::effects::formats::MAX_VALUES;

/// Dropping a call closes its connection without a response.
#[derive(Debug)]
pub(crate) struct Call {
    pub endpoint: Arc<Endpoint>,
    /// The process that sent it, where that is needed and known.
    pub process: Option<Process>,
    /// Set if the call belongs in the history.
    pub recorder: Option<Recorder>,
    pub(super) request: Request<Bytes>,
    pub(super) content: Content,
    pub(super) semantics: Semantics,
    responder: oneshot::Sender<FullResponse>,
}

impl Call {
    /// Reads the body. Returns `None` if the client did not send all of it.
    pub(crate) async fn read(
        endpoint: Arc<Endpoint>,
        exchange: Exchange,
    ) -> Result<Option<Self>, EnvError> {
        let Exchange { request, responder, .. } = exchange;
        let (head, body) = request.into_parts();
        let body = match Limited::new(body, MAX_BODY_BYTES).collect().await {
            Ok(collected) => collected.to_bytes(),
            Err(error) if error.is::<LengthLimitError>() => {
                let limit_mib = MAX_BODY_BYTES >> 20;
                return Err(endpoint.error(format!("a request has more than {limit_mib} MiB")));
            }
            Err(_) => return Ok(None),
        };
        let request = Request::from_parts(head, body);
        let semantics = endpoint.semantics_of(&request);
        let content = Content::of(&request, &endpoint).ok_or_else(|| {
            endpoint.error(format!("a request has more than {MAX_VALUES} values: send fewer items"))
        })?;
        endpoint.note_call(semantics);
        let (process, recorder) = (None, None);
        Ok(Some(Self { endpoint, process, recorder, request, content, semantics, responder }))
    }

    /// The workload events whose ids it contains.
    pub(crate) fn events(&self) -> Vec<String> {
        self.content.events.iter().cloned().collect()
    }

    pub(crate) fn method(&self) -> &str {
        self.request.method().as_str()
    }

    pub(crate) fn is_write(&self) -> bool {
        self.semantics != Semantics::Read
    }

    /// Names the call in a receipt. A path can hold a credential, so it is left out.
    pub(crate) fn label(&self) -> String {
        format!("HTTP {} to {}", self.method(), self.endpoint.name())
    }

    /// The method and the path without values, as in `POST /orders/*`.
    pub(crate) fn route(&self) -> String {
        let spec = &self.endpoint.spec;
        let mut declared = spec.writes.iter().chain(&spec.reads);
        match declared.find(|route| is_on_route(&self.request, route)) {
            Some(route) => route.clone(),
            None => {
                format!("{} {}", self.method(), route::without_values(self.request.uri().path()))
            }
        }
    }

    pub(crate) fn has_idempotency_key(&self) -> bool {
        self.content.idempotency_key.is_some()
    }

    pub(crate) fn body_bytes(&self) -> u64 {
        self.request.body().len() as u64
    }

    /// Handles the request as the API would, but does not send the response yet.
    pub(crate) async fn apply(&self) -> Result<FullResponse, EnvError> {
        let Handled { response, is_effect, changes_body } = self.endpoint.apply(self).await?;
        if let Some(recorder) = &self.recorder {
            recorder.record(Event::HttpCall(HttpCall {
                process: self.process.clone(),
                endpoint: self.endpoint.name().to_owned(),
                method: self.method().to_owned(),
                events: self.events(),
                is_write: self.is_write(),
                status: response.status().as_u16(),
                is_effect,
                changes_body,
            }));
        }
        Ok(response)
    }

    /// Handles the request without a fault.
    pub(crate) async fn complete(self) -> Result<(), EnvError> {
        let response = self.apply().await?;
        // The client may have been killed meanwhile.
        let _ = self.responder.send(response);
        Ok(())
    }

    /// Responds with an error. Returns whether the client was still waiting.
    pub(crate) fn reject(self, status: u16) -> bool {
        self.responder.send(error_response(status)).is_ok()
    }

    /// Closes the connection without a response. Returns whether the client was still waiting.
    pub(crate) fn disconnect(self) -> bool {
        !self.responder.is_closed()
    }

    /// Closes the connection, and keeps the request so that it can still be applied.
    pub(crate) fn hang_up(&mut self) {
        (self.responder, _) = oneshot::channel();
    }

    pub(crate) async fn wait_until_abandoned(&mut self) {
        self.responder.closed().await;
    }
}
