//! The provider: a service outside of the story's database that charges for events, over HTTP.
//! Requests of workers come in; each goes into the history with what was charged, and is answered.
//! It must never charge twice under one key, nor once only for two requests without one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;

use super::EnvError;
use crate::evidence::Recorder;
use crate::evidence::event::Event;

/// Bytes of a request at most: a line, a few headers, no body.
const REQUEST_MAX: u64 = 8 * 1024;

/// Events whose first charge nobody hears of.
#[derive(Debug, Default)]
pub struct FirstCharge {
    /// It is made at once.
    pub silent: BTreeSet<String>,
    /// It is made once somebody has asked again.
    pub late: BTreeSet<String>,
}

/// One unit's provider, while the unit runs.
#[derive(Debug)]
pub struct Provider {
    port: u16,
    serving: JoinHandle<()>,
}

impl Provider {
    /// Opens a provider that treats the first charge of some events in its own way.
    ///
    /// # Errors
    /// When there is no port for it.
    pub async fn open(recorder: Recorder, first: FirstCharge) -> Result<Self, EnvError> {
        let error = |e| EnvError::new("cannot open a port for the provider service", e);
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.map_err(error)?;
        let port = listener.local_addr().map_err(error)?.port();
        let (keys, charged, begun) = (BTreeSet::new(), BTreeSet::new(), BTreeMap::new());
        let books = Books { recorder, first, keys, charged, begun };
        let books = Arc::new(Mutex::new(books));
        let serving = tokio::spawn(async move {
            while let Ok((worker, _)) = listener.accept().await {
                let books = Arc::clone(&books);
                tokio::spawn(async move {
                    if let Err(error) = serve(worker, &books).await {
                        tracing::debug!(%error, "cannot send the provider's response to a worker");
                    }
                });
            }
        });
        Ok(Self { port, serving })
    }

    /// Where workers reach it.
    pub fn port(&self) -> u16 {
        self.port
    }
}

impl Drop for Provider {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

/// Who hears the answer to a charge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Heard {
    ByWorker,
    ByNobody,
}

struct Books {
    recorder: Recorder,
    first: FirstCharge,
    keys: BTreeSet<String>,
    charged: BTreeSet<String>,
    /// Charges that were asked for and not made yet, with their keys.
    begun: BTreeMap<String, Option<String>>,
}

impl Books {
    /// The answer to a request; none where nobody is to hear it.
    fn answer(&mut self, method: &str, event: &str, key: Option<String>) -> Option<&'static str> {
        match method {
            "POST" => {
                self.catch_up(event);
                self.charge(event, key)
            }
            "GET" => {
                let is_charged = self.charged.contains(event);
                self.catch_up(event);
                Some(if is_charged { "200 OK" } else { "404 Not Found" })
            }
            _ => Some("405 Method Not Allowed"),
        }
    }

    fn charge(&mut self, event: &str, key: Option<String>) -> Option<&'static str> {
        if self.first.late.remove(event) {
            self.begun.insert(event.to_owned(), key);
            return None;
        }
        let heard = if self.first.silent.remove(event) { Heard::ByNobody } else { Heard::ByWorker };
        let status = if self.book(event, key, heard) { "201 Created" } else { "200 OK" };
        (heard == Heard::ByWorker).then_some(status)
    }

    /// Makes the charge that somebody has given up on.
    fn catch_up(&mut self, event: &str) {
        if let Some(key) = self.begun.remove(event) {
            self.book(event, key, Heard::ByNobody);
        }
    }

    /// Whether it was a new charge.
    fn book(&mut self, event: &str, key: Option<String>, heard: Heard) -> bool {
        let charged = key.as_ref().is_none_or(|key| self.keys.insert(key.clone()));
        let event = event.to_owned();
        self.charged.insert(event.clone());
        let answered = heard == Heard::ByWorker;
        self.recorder.record(Event::ChargeAsked { event, key, charged, answered });
        charged
    }
}

/// `POST /charges/EVENT`, with or without `Idempotency-Key`, charges; `GET` asks whether it did.
async fn serve(mut worker: TcpStream, books: &Mutex<Books>) -> std::io::Result<()> {
    let (from, mut to) = worker.split();
    let mut lines = BufReader::new(from.take(REQUEST_MAX)).lines();
    let asked = lines.next_line().await?.unwrap_or_default();
    let mut key = None;
    while let Some(line) = lines.next_line().await?.filter(|line| !line.is_empty()) {
        if let Some((name, value)) = line.split_once(':')
            && name.eq_ignore_ascii_case("idempotency-key")
        {
            key = Some(value.trim().to_owned());
        }
    }
    let mut words = asked.split(' ');
    let method = words.next().unwrap_or_default();
    let event = words.next().and_then(|path| path.strip_prefix("/charges/"));
    let status = match event {
        Some(event) => {
            books.lock().unwrap_or_else(PoisonError::into_inner).answer(method, event, key)
        }
        None => Some("404 Not Found"),
    };
    let Some(status) = status else {
        // The connection stays open until the worker has had enough.
        return lines.next_line().await.map(drop);
    };
    let answer = format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
    to.write_all(answer.as_bytes()).await
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;

    async fn asked(provider: &Provider, request: &str) -> String {
        let mut stream = TcpStream::connect(("127.0.0.1", provider.port())).await.expect("a line");
        stream.write_all(format!("{request}\r\n\r\n").as_bytes()).await.expect("asked");
        stream.shutdown().await.expect("nothing more to say");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.expect("an answer");
        answer.lines().next().unwrap_or_default().to_owned()
    }

    #[tokio::test]
    async fn a_key_is_charged_once_and_silence_is_no_refusal() {
        let folder = tempfile::TempDir::new().expect("a folder");
        let path = folder.path().join("h.ndjson");
        let recorder = Recorder::create(&path, Instant::now()).expect("a history");
        let one = |event: &str| BTreeSet::from([event.to_owned()]);
        let first = FirstCharge { silent: one("e-2"), late: one("e-3") };
        let provider = Provider::open(recorder.clone(), first).await.expect("a provider");
        let keyed = "POST /charges/e-1 HTTP/1.1\r\nidempotency-key: e-1";
        assert_eq!(asked(&provider, "GET /charges/e-1 HTTP/1.1").await, "HTTP/1.1 404 Not Found");
        assert_eq!(asked(&provider, keyed).await, "HTTP/1.1 201 Created");
        assert_eq!(asked(&provider, keyed).await, "HTTP/1.1 200 OK");
        assert_eq!(asked(&provider, "POST /charges/e-2 HTTP/1.1").await, "");
        assert_eq!(asked(&provider, "GET /charges/e-2 HTTP/1.1").await, "HTTP/1.1 200 OK");
        assert_eq!(asked(&provider, "POST /charges/e-2 HTTP/1.1").await, "HTTP/1.1 201 Created");
        assert_eq!(asked(&provider, "PUT /charges/e-1 HTTP/1.1").await.len(), 31);
        let late = "POST /charges/e-3 HTTP/1.1\r\nidempotency-key: e-3";
        assert_eq!(asked(&provider, late).await, "");
        assert_eq!(asked(&provider, "GET /charges/e-3 HTTP/1.1").await, "HTTP/1.1 404 Not Found");
        assert_eq!(asked(&provider, late).await, "HTTP/1.1 200 OK");
        recorder.seal().expect("a sealed history");
        let history = std::fs::read_to_string(&path).expect("a history");
        assert_eq!(history.matches("\"charged\":true").count(), 4, "{history}");
        assert_eq!(history.matches("\"answered\":false").count(), 2, "{history}");
    }
}
