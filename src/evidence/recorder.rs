//! Writes a history: gives each record its number and time, and redacts it.
//! A failed write makes `seal` fail.

use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use super::event::{Event, FaultStage, FaultStep, Record};
use super::index::event_of;
use super::secrets::hide_in_json;
use super::store::{BUFFER_BYTES, Sink};

/// A handle to the writer; clones write into the same history.
#[derive(Debug, Clone)]
pub struct Recorder {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    path: PathBuf,
    epoch: Instant,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    out: BufWriter<Sink>,
    next: u64,
    failure: Option<std::io::Error>,
    sealed: bool,
    triggered: Vec<Triggered>,
}

/// When a fault was triggered, and by which event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Triggered {
    pub at_us: u64,
    pub event: Option<String>,
}

impl Recorder {
    /// Opens a new history file; `epoch` is the start of the run, shared by all its histories.
    /// A file that ends in `.zst` is compressed.
    ///
    /// # Errors
    /// When the file cannot be created.
    pub fn create(path: &Path, epoch: Instant) -> std::io::Result<Self> {
        let out = BufWriter::with_capacity(BUFFER_BYTES, Sink::create(path)?);
        let state = State { out, next: 0, failure: None, sealed: false, triggered: Vec::new() };
        let shared = Shared { path: path.to_owned(), epoch, state: Mutex::new(state) };
        Ok(Self { shared: Arc::new(shared) })
    }

    /// Microseconds since the run started, by the monotonic clock.
    pub fn now_us(&self) -> u64 {
        u64::try_from(self.shared.epoch.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Where the history is written.
    pub fn path(&self) -> &Path {
        &self.shared.path
    }

    /// Appends one event. A failed write is reported by `seal`; what comes after a seal is dropped.
    pub fn record(&self, event: Event) {
        let mut state = self.lock();
        if state.sealed || state.failure.is_some() {
            return;
        }
        let record = Record { seq: state.next, at_us: self.now_us(), event };
        if let Event::Fault(FaultStep { stage: FaultStage::Triggered { event, .. }, .. }) =
            &record.event
        {
            state.triggered.push(Triggered { at_us: record.at_us, event: event.clone() });
        }
        state.next += 1;
        if let Err(error) = write_line(&mut state.out, &record) {
            state.failure = Some(error);
        }
    }

    /// Triggers that were recorded, in their order: who kept more than a history can hold chooses
    /// by them.
    pub fn triggered(&self) -> Vec<Triggered> {
        self.lock().triggered.clone()
    }

    /// Writes the last line and forces the file to disk.
    ///
    /// # Errors
    /// When any write failed since the history was opened (a full disk, for example).
    pub fn seal(&self) -> std::io::Result<()> {
        let records = self.lock().next;
        self.record(Event::Sealed { records });
        let mut state = self.lock();
        state.sealed = true;
        if let Some(error) = state.failure.take() {
            return Err(error);
        }
        state.out.get_mut().finish()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        // A panic in another task must not cost the evidence gathered so far.
        self.shared.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn write_line(out: &mut BufWriter<Sink>, record: &Record) -> std::io::Result<()> {
    let mut line = Vec::with_capacity(1024);
    serde_json::to_writer(&mut line, record)?;
    let line = hide_in_json(String::from_utf8(line).map_err(std::io::Error::other)?);
    out.write_all(line.as_bytes())?;
    out.write_all(b"\n")?;
    // A killed runner leaves everything up to the last global record, such as a fault or the seal.
    if event_of(record).is_none() { out.flush() } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;
    use crate::evidence::History;

    #[test]
    fn a_history_is_readable_only_once_it_is_sealed() {
        let dir = tempfile::tempdir().unwrap();
        for (name, start) in [("a.ndjson", b'{'), ("a.ndjson.zst", 0x28)] {
            let path = dir.path().join(name);
            let recorder = Recorder::create(&path, Instant::now()).unwrap();
            let ordered = Event::Ordered { event: "e-0001".into(), transaction: 7 };
            recorder.record(ordered.clone());
            recorder.record(Event::Phase { name: "password=abc".into() });
            assert_eq!(std::fs::read(&path).unwrap()[0], start);
            assert!(History::read(&path).is_err() && History::read_global(&path).is_err());
            recorder.seal().unwrap();
            let all = [
                ordered,
                Event::Phase { name: "password=***".into() },
                Event::Sealed { records: 2 },
            ];
            assert!(History::read(&path).unwrap().events().eq(&all));
            assert!(History::read_global(&path).unwrap().events().eq(&all[1..]));
        }
    }
}
