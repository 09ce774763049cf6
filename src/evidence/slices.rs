//! Splits a large history by message key, so that only a few parts are parsed at a time.
//! Each slice has the per-event records of its keys and all global records.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use rayon::prelude::*;
use rustc_hash::FxHashMap;
use zstd::bulk::{Compressor, Decompressor};

use super::event::{PlannedEvent, Record};
use super::store::{BUFFER_BYTES, Line, field, lines, scan, unreadable};
use super::{History, HistoryError};
use crate::names::event_id::ordinal_of;

/// Bytes of the compressed file per slice. Reports name the number of slices, so a change to this
/// or to `MOST` needs a new report revision.
const SLICE_BYTES: u64 = 256 * 1024;
/// Bounds the cost of copying the global records.
const MOST: u64 = 128;
/// Slices that are parsed at the same time, which bounds memory on a machine with many cores.
const AT_ONCE: usize = 4;
const COMPRESSION_LEVEL: i32 = 1;

/// How a slice relates to the whole history.
#[derive(Debug, Clone)]
pub(super) struct Share {
    /// The ordinals of its planned events, ascending.
    ordinals: Vec<u32>,
    /// The number of planned events in the whole history.
    planned: u32,
    /// Events that a fault affected and that belong to another slice.
    pub(super) foreign: BTreeSet<String>,
}

impl History {
    pub(crate) fn is_slice(&self) -> bool {
        self.share.is_some()
    }

    /// The planned events with their ordinals in the workload, from 1.
    pub(crate) fn numbered(&self) -> impl Iterator<Item = (u32, &PlannedEvent)> {
        let share = self.share.as_ref();
        let ordinal = move |at: usize| share.map_or(at as u32 + 1, |share| share.ordinals[at]);
        self.planned().enumerate().map(move |(at, planned)| (ordinal(at), planned))
    }

    /// The id of the planned event with this ordinal.
    pub(crate) fn id_at(&self, ordinal: u32) -> Option<&str> {
        self.numbered().find(|(own, _)| *own == ordinal).map(|(_, own)| own.event.as_str())
    }

    /// The number of planned events, including those of other slices.
    pub(crate) fn planned_count(&self) -> usize {
        self.share.as_ref().map_or_else(|| self.planned().count(), |share| share.planned as usize)
    }

    pub(crate) fn is_in_other_slice(&self, ordinal: u32) -> bool {
        self.share.as_ref().is_some_and(|share| {
            ordinal <= share.planned && share.ordinals.binary_search(&ordinal).is_err()
        })
    }
}

/// The per-event lines of one slice.
#[derive(Default)]
struct Slice {
    /// Compressed runs of lines, each with its original length.
    chunks: Vec<(Vec<u8>, usize)>,
    tail: String,
    lines: usize,
    ordinals: Vec<u32>,
}

impl Slice {
    fn push(&mut self, text: &str) {
        self.tail.extend([text, "\n"]);
        self.lines += 1;
    }

    fn compress(slices: &mut [Self]) -> io::Result<()> {
        let (mut compressor, mut buffer) = (Compressor::new(COMPRESSION_LEVEL)?, Vec::new());
        for Self { chunks, tail, .. } in slices.iter_mut().filter(|own| !own.tail.is_empty()) {
            buffer.reserve(zstd::zstd_safe::compress_bound(tail.len()));
            compressor.compress_to_buffer(tail.as_bytes(), &mut buffer)?;
            chunks.push((buffer.clone(), tail.len()));
            tail.clear();
            tail.shrink_to(2 * BUFFER_BYTES);
        }
        Ok(())
    }

    fn each_line(&self, mut visit: impl FnMut(&str) -> Result<(), String>) -> Result<(), String> {
        let mut decompressor = Decompressor::new().map_err(|e| e.to_string())?;
        for (chunk, length) in &self.chunks {
            let bytes = decompressor.decompress(chunk, *length).map_err(|e| e.to_string())?;
            let text = String::from_utf8(bytes).map_err(|e| e.to_string())?;
            lines(&text).try_for_each(&mut visit)?;
        }
        lines(&self.tail).try_for_each(visit)
    }
}

/// A sealed history, held in about as much memory as its compressed file.
#[derive(Default)]
pub(crate) struct Slices {
    global: History,
    slices: Vec<Slice>,
    /// The slice of each planned event, in order. Any other id belongs to the first slice.
    routes: Vec<usize>,
}

impl Slices {
    /// Returns `None` if the file is small, or if its keys are not independent.
    pub(super) fn read(path: &Path) -> Result<Option<Self>, HistoryError> {
        let failed = |source| unreadable(path, source);
        let count = (path.metadata().map_err(failed)?.len() / SLICE_BYTES).min(MOST) as usize;
        if count < 2 {
            return Ok(None);
        }
        let mut all = Self::default();
        all.slices.resize_with(count, Slice::default);
        let mut uncompressed = 0;
        let mut keys: FxHashMap<String, usize> = FxHashMap::default();
        let mut unplanned: BTreeSet<String> = BTreeSet::new();
        let (mut global, mut is_separable) = (Vec::new(), true);
        scan::<HistoryError>(path, |line| {
            let Some(event) = line.event else {
                global.push(line.parse()?);
                return Ok(());
            };
            let route = if line.kind == "planned" {
                let (key, next) = (field(line.text, br#""key":"#), keys.len() % count);
                let route = *keys.entry(key.unwrap_or_default().to_owned()).or_insert(next);
                all.routes.push(route);
                let ordinal = all.routes.len() as u32;
                all.slices[route].ordinals.push(ordinal);
                is_separable &= key.is_some()
                    && ordinal_of(event) == Some(ordinal)
                    && !unplanned.contains(event);
                route
            } else if let Some(route) = all.planned_route(event) {
                route
            } else {
                // `dead_letters` matches a letter with an unknown id against every payload.
                is_separable &= field(line.text, br#""topic":"#) != Some("dead_letter");
                unplanned.insert(event.to_owned());
                0
            };
            all.slices[route].push(line.text);
            uncompressed += line.text.len();
            if uncompressed > count * BUFFER_BYTES {
                uncompressed = 0;
                all.slices.par_chunks_mut(8).try_for_each(Slice::compress).map_err(failed)?;
            }
            Ok(())
        })?;
        all.slices.truncate(keys.len().max(1));
        all.global = History::of(global);
        all.global.share = Some(all.share(Vec::new(), |_| false));
        Ok(is_separable.then_some(all))
    }

    /// The slice without any event.
    pub(super) fn global(&self) -> &History {
        &self.global
    }

    fn planned_route(&self, event: &str) -> Option<usize> {
        self.routes.get(ordinal_of(event)? as usize - 1).copied()
    }

    fn route(&self, event: &str) -> usize {
        self.planned_route(event).unwrap_or(0)
    }

    fn share(&self, ordinals: Vec<u32>, is_own: impl Fn(&str) -> bool) -> Share {
        let foreign = self.global.struck().into_keys().filter(|event| !is_own(event)).collect();
        Share { ordinals, planned: self.routes.len() as u32, foreign }
    }

    fn load(&self, nth: usize) -> Result<History, String> {
        let slice = &self.slices[nth];
        let mut global = self.global.records().iter().peekable();
        let mut records: Vec<Record> = Vec::with_capacity(slice.lines + global.len());
        slice.each_line(|text| {
            let record = parse(text)?;
            while let Some(earlier) = global.next_if(|own| own.seq < record.seq) {
                records.push(earlier.clone());
            }
            records.push(record);
            Ok(())
        })?;
        records.extend(global.cloned());
        let mut history = History::of(records);
        history.share = Some(self.share(slice.ordinals.clone(), |id| self.route(id) == nth));
        Ok(history)
    }

    /// Applies `examine` to each slice, and returns the results in a fixed order.
    pub(super) fn map<T: Send>(
        &self,
        examine: impl Fn(&History) -> T + Sync,
    ) -> Result<Vec<T>, String> {
        let all: Vec<usize> = (0..self.slices.len()).collect();
        let groups = all.par_chunks(all.len().div_ceil(AT_ONCE));
        let one = |nth: &usize| self.load(*nth).map(|history| examine(&history));
        let results: Vec<Vec<_>> = groups.map(|group| group.iter().map(one).collect()).collect();
        results.into_iter().flatten().collect()
    }

    /// The global records and the records of these events.
    pub(super) fn excerpt(&self, events: &BTreeSet<&str>) -> Result<History, String> {
        let routes: BTreeSet<usize> = events.iter().map(|event| self.route(event)).collect();
        let parts = routes.into_par_iter().map(|nth| {
            let (slice, mut records, mut ordinals) = (&self.slices[nth], Vec::new(), Vec::new());
            let mut planned = slice.ordinals.iter().copied();
            slice.each_line(|text| {
                let Some(line) = Line::of(text) else { return Ok(()) };
                let ordinal = if line.kind == "planned" { planned.next() } else { None };
                if line.event.is_some_and(|event| events.contains(event)) {
                    records.push(parse(text)?);
                    ordinals.extend(ordinal);
                }
                Ok(())
            })?;
            Ok((records, ordinals))
        });
        let (mut records, mut ordinals) = (self.global.records().to_vec(), Vec::<u32>::new());
        for part in parts.collect::<Vec<Result<(Vec<Record>, Vec<u32>), String>>>() {
            let (found, planned) = part?;
            records.extend(found);
            ordinals.extend(planned);
        }
        records.sort_by_key(|record| record.seq);
        ordinals.sort_unstable();
        let mut history = History::of(records);
        history.share = Some(self.share(ordinals, |id| events.contains(id)));
        Ok(history)
    }
}

fn parse(text: &str) -> Result<Record, String> {
    serde_json::from_str(text).map_err(|source| {
        let line = Line::of(text).map_or(0, |line| line.seq as usize + 1);
        HistoryError::Malformed { line, source }.to_string()
    })
}
