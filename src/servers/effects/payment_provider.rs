//! A mock HTTP payment provider, whose charges are effects outside the database transaction.
//!
//! `POST /charges/EVENT` makes a charge, unless its `Idempotency-Key` has been used before.
//! `GET /charges/EVENT` reports whether the event was charged. Charges are recorded in the history.
//! `DELETE /charges/EVENT` refunds the event's charge, and succeeds again if it is repeated.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use crate::evidence::Recorder;
use crate::evidence::event::Event;
use crate::host::env::EnvError;

/// A request has a few headers and no body.
const MAX_REQUEST_BYTES: u64 = 8 * 1024;

/// The events whose first charge request gets no response.
#[derive(Debug, Default)]
pub(crate) struct FirstChargeFaults {
    /// The charge is made at once.
    pub(crate) silent: BTreeSet<String>,
    /// The charge is made at the next request for the event.
    pub(crate) late: BTreeSet<String>,
}

/// One unit's payment provider. Dropping it closes its port.
#[derive(Debug)]
pub(crate) struct PaymentProvider {
    port: u16,
    accept_task: JoinHandle<()>,
}

impl PaymentProvider {
    pub(crate) async fn start(
        recorder: Recorder,
        faults: FirstChargeFaults,
    ) -> Result<Self, EnvError> {
        let error = |e| EnvError::new("cannot open a port for the provider service", e);
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.map_err(error)?;
        let port = listener.local_addr().map_err(error)?.port();
        let charges = Arc::new(Mutex::new(Charges {
            recorder,
            faults,
            idempotency_keys: BTreeSet::new(),
            charged_events: BTreeSet::new(),
            refundable_events: BTreeSet::new(),
            deferred: BTreeMap::new(),
        }));
        let accept_task = tokio::spawn(async move {
            while let Ok((worker, _)) = listener.accept().await {
                let charges = Arc::clone(&charges);
                tokio::spawn(async move {
                    if let Err(error) = serve_request(worker, &charges).await {
                        tracing::debug!(%error, "cannot send the provider's response to a worker");
                    }
                });
            }
        });
        Ok(Self { port, accept_task })
    }

    pub(crate) fn port(&self) -> u16 {
        self.port
    }
}

impl Drop for PaymentProvider {
    fn drop(&mut self) {
        self.accept_task.abort();
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Response {
    Sent,
    Withheld,
}

struct Charges {
    recorder: Recorder,
    faults: FirstChargeFaults,
    idempotency_keys: BTreeSet<String>,
    charged_events: BTreeSet<String>,
    /// The events whose latest charge has not been refunded.
    refundable_events: BTreeSet<String>,
    /// The idempotency key of each `late` charge that has not been made yet, by event.
    deferred: BTreeMap<String, Option<String>>,
}

impl Charges {
    /// Returns the HTTP status, or `None` to withhold the response.
    fn handle(&mut self, method: &str, event: &str, key: Option<String>) -> Option<&'static str> {
        match method {
            "POST" => {
                self.apply_deferred(event);
                self.handle_post(event, key)
            }
            "GET" => {
                // The first lookup misses a late charge.
                let is_charged = self.charged_events.contains(event);
                self.apply_deferred(event);
                Some(if is_charged { "200 OK" } else { "404 Not Found" })
            }
            "DELETE" => {
                self.apply_deferred(event);
                if self.refundable_events.remove(event) {
                    self.recorder.record(Event::ChargeRefunded { event: event.to_owned() });
                }
                Some(if self.charged_events.contains(event) { "200 OK" } else { "404 Not Found" })
            }
            _ => Some("405 Method Not Allowed"),
        }
    }

    fn handle_post(&mut self, event: &str, key: Option<String>) -> Option<&'static str> {
        if self.faults.late.remove(event) {
            self.deferred.insert(event.to_owned(), key);
            return None;
        }
        if self.faults.silent.remove(event) {
            self.charge(event, key, Response::Withheld);
            return None;
        }
        let is_new = self.charge(event, key, Response::Sent);
        Some(if is_new { "201 Created" } else { "200 OK" })
    }

    fn apply_deferred(&mut self, event: &str) {
        if let Some(key) = self.deferred.remove(event) {
            self.charge(event, key, Response::Withheld);
        }
    }

    /// Returns whether the charge is new. Without an idempotency key, it always is.
    fn charge(&mut self, event: &str, key: Option<String>, response: Response) -> bool {
        let is_new = key.as_ref().is_none_or(|key| self.idempotency_keys.insert(key.clone()));
        let event = event.to_owned();
        self.charged_events.insert(event.clone());
        if is_new {
            self.refundable_events.insert(event.clone());
        }
        let answered = response == Response::Sent;
        self.recorder.record(Event::ChargeAsked { event, key, charged: is_new, answered });
        is_new
    }
}

async fn serve_request(mut worker: TcpStream, charges: &Mutex<Charges>) -> std::io::Result<()> {
    let (reader, mut writer) = worker.split();
    let mut lines = BufReader::new(reader.take(MAX_REQUEST_BYTES)).lines();
    let request_line = lines.next_line().await?.unwrap_or_default();
    let mut key = None;
    while let Some(header) = lines.next_line().await?.filter(|line| !line.is_empty()) {
        if let Some((name, value)) = header.split_once(':')
            && name.eq_ignore_ascii_case("idempotency-key")
        {
            key = Some(value.trim().to_owned());
        }
    }
    let mut words = request_line.split(' ');
    let method = words.next().unwrap_or_default();
    let event = words.next().and_then(|path| path.strip_prefix("/charges/"));
    let status = match event {
        Some(event) => charges.lock().handle(method, event, key),
        None => Some("404 Not Found"),
    };
    let Some(status) = status else {
        // Keeps the connection open until the worker times out.
        return lines.next_line().await.map(drop);
    };
    let response = format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
    writer.write_all(response.as_bytes()).await
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;

    /// Returns the status line, which is empty if there was no response.
    async fn send(provider: &PaymentProvider, request: &str) -> String {
        let address = ("127.0.0.1", provider.port());
        let mut stream = TcpStream::connect(address).await.expect("connected");
        stream.write_all(format!("{request}\r\n\r\n").as_bytes()).await.expect("written");
        stream.shutdown().await.expect("shut down");
        let mut response = String::new();
        stream.read_to_string(&mut response).await.expect("read");
        response.lines().next().unwrap_or_default().to_owned()
    }

    #[tokio::test]
    async fn a_key_is_charged_once_and_a_request_without_a_response_is_still_charged() {
        let folder = tempfile::TempDir::new().expect("a folder");
        let path = folder.path().join("h.ndjson");
        let recorder = Recorder::create(&path, Instant::now()).expect("a history");
        let only = |event: &str| BTreeSet::from([event.to_owned()]);
        let faults = FirstChargeFaults { silent: only("e-2"), late: only("e-3") };
        let provider = PaymentProvider::start(recorder.clone(), faults).await.expect("a provider");
        let keyed = "POST /charges/e-1 HTTP/1.1\r\nidempotency-key: e-1";
        assert_eq!(send(&provider, "GET /charges/e-1 HTTP/1.1").await, "HTTP/1.1 404 Not Found");
        assert_eq!(send(&provider, keyed).await, "HTTP/1.1 201 Created");
        assert_eq!(send(&provider, keyed).await, "HTTP/1.1 200 OK");
        assert_eq!(send(&provider, "POST /charges/e-2 HTTP/1.1").await, "");
        assert_eq!(send(&provider, "GET /charges/e-2 HTTP/1.1").await, "HTTP/1.1 200 OK");
        assert_eq!(send(&provider, "POST /charges/e-2 HTTP/1.1").await, "HTTP/1.1 201 Created");
        let status = send(&provider, "PUT /charges/e-1 HTTP/1.1").await;
        assert_eq!(status, "HTTP/1.1 405 Method Not Allowed");
        let late = "POST /charges/e-3 HTTP/1.1\r\nidempotency-key: e-3";
        assert_eq!(send(&provider, late).await, "");
        assert_eq!(send(&provider, "GET /charges/e-3 HTTP/1.1").await, "HTTP/1.1 404 Not Found");
        assert_eq!(send(&provider, late).await, "HTTP/1.1 200 OK");
        recorder.seal().expect("a sealed history");
        let history = std::fs::read_to_string(&path).expect("a history");
        assert_eq!(history.matches("\"charged\":true").count(), 4, "{history}");
        assert_eq!(history.matches("\"answered\":false").count(), 2, "{history}");
    }

    #[tokio::test]
    async fn a_charge_is_refunded_once_and_its_key_stays_used() {
        let folder = tempfile::TempDir::new().expect("a folder");
        let path = folder.path().join("h.ndjson");
        let recorder = Recorder::create(&path, Instant::now()).expect("a history");
        let faults = FirstChargeFaults::default();
        let provider = PaymentProvider::start(recorder.clone(), faults).await.expect("a provider");
        let charge = "POST /charges/e-1 HTTP/1.1\r\nidempotency-key: e-1";
        let refund = "DELETE /charges/e-1 HTTP/1.1";
        assert_eq!(send(&provider, refund).await, "HTTP/1.1 404 Not Found");
        assert_eq!(send(&provider, charge).await, "HTTP/1.1 201 Created");
        assert_eq!(send(&provider, refund).await, "HTTP/1.1 200 OK");
        assert_eq!(send(&provider, charge).await, "HTTP/1.1 200 OK");
        assert_eq!(send(&provider, refund).await, "HTTP/1.1 200 OK");
        recorder.seal().expect("a sealed history");
        let history = std::fs::read_to_string(&path).expect("a history");
        assert_eq!(history.matches("charge_refunded").count(), 1, "{history}");
    }
}
