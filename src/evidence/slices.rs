//! Splits a large history by message key, so that only a few slices are parsed at a time.
//! Each slice has the per-event records of its keys and all global records.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use rayon::prelude::*;
use rustc_hash::FxHashMap;
use zstd::bulk::{Compressor, Decompressor};

use super::event::{PlannedEvent, Record};
use super::source::LoadError;
use super::store::{
    BUFFER_BYTES, COMPRESSION_LEVEL, RawRecord, lines, raw_field, read_error, scan_records,
};
use super::{History, HistoryError};
use crate::names::event_id::ordinal_of;

/// Bytes of the compressed file per slice. Reports state the number of slices, so a change to this
/// or to `MAX_SLICES` needs a new report revision.
const SLICE_BYTES: u64 = 256 * 1024;
/// Bounds the cost of copying the global records.
const MAX_SLICES: u64 = 128;
/// Bounds memory on a machine with many cores.
const MAX_PARALLEL_SLICES: usize = 4;

/// How a slice relates to the whole history.
#[derive(Debug, Clone)]
pub(super) struct SliceInfo {
    /// The ordinals of its planned events, ascending.
    ordinals: Vec<u32>,
    /// The number of planned events in the whole history.
    total_planned: u32,
    /// Events that a fault affected and that belong to another slice.
    pub(super) affected_elsewhere: BTreeSet<String>,
}

impl History {
    pub(crate) fn is_slice(&self) -> bool {
        self.slice.is_some()
    }

    /// The planned events with their ordinals in the workload, from 1.
    pub(crate) fn numbered_events(&self) -> impl Iterator<Item = (u32, &PlannedEvent)> {
        let slice = self.slice.as_ref();
        let ordinal_at = move |i: usize| slice.map_or(i as u32 + 1, |slice| slice.ordinals[i]);
        self.planned_events().enumerate().map(move |(i, planned)| (ordinal_at(i), planned))
    }

    /// The id of the planned event with this ordinal.
    pub(crate) fn event_id_at(&self, ordinal: u32) -> Option<&str> {
        let (_, planned) = self.numbered_events().find(|(candidate, _)| *candidate == ordinal)?;
        Some(planned.event.as_str())
    }

    /// The number of planned events, including those of other slices.
    pub(crate) fn planned_count(&self) -> usize {
        match &self.slice {
            Some(slice) => slice.total_planned as usize,
            None => self.planned_events().count(),
        }
    }

    pub(crate) fn is_in_other_slice(&self, ordinal: u32) -> bool {
        self.slice.as_ref().is_some_and(|slice| {
            ordinal <= slice.total_planned && slice.ordinals.binary_search(&ordinal).is_err()
        })
    }
}

/// The per-event lines of one slice.
#[derive(Default)]
struct Slice {
    /// Compressed blocks of lines, each with its original length.
    chunks: Vec<(Vec<u8>, usize)>,
    /// The lines after the last chunk, which are not compressed yet.
    tail: String,
    line_count: usize,
    ordinals: Vec<u32>,
}

impl Slice {
    fn push(&mut self, text: &str) {
        self.tail.extend([text, "\n"]);
        self.line_count += 1;
    }

    fn compress_tails(slices: &mut [Self]) -> io::Result<()> {
        let mut compressor = Compressor::new(COMPRESSION_LEVEL)?;
        let mut buffer = Vec::new();
        for Self { chunks, tail, .. } in slices.iter_mut().filter(|slice| !slice.tail.is_empty()) {
            buffer.reserve(zstd::zstd_safe::compress_bound(tail.len()));
            compressor.compress_to_buffer(tail.as_bytes(), &mut buffer)?;
            chunks.push((buffer.clone(), tail.len()));
            tail.clear();
            tail.shrink_to(2 * BUFFER_BYTES);
        }
        Ok(())
    }

    fn each_line(
        &self,
        mut visit: impl FnMut(&str) -> Result<(), LoadError>,
    ) -> Result<(), LoadError> {
        let mut decompressor = Decompressor::new()?;
        for (chunk, length) in &self.chunks {
            let bytes = decompressor.decompress(chunk, *length)?;
            let text = String::from_utf8(bytes)?;
            lines(&text).try_for_each(&mut visit)?;
        }
        lines(&self.tail).try_for_each(visit)
    }

    /// The records of these events, and the ordinals of those that are planned.
    fn records_of(&self, events: &BTreeSet<&str>) -> Result<(Vec<Record>, Vec<u32>), LoadError> {
        let mut records = Vec::new();
        let mut ordinals = Vec::new();
        let mut all_ordinals = self.ordinals.iter().copied();
        self.each_line(|text| {
            let Some(line) = RawRecord::from_text(text) else { return Ok(()) };
            let ordinal = if line.kind == "planned" { all_ordinals.next() } else { None };
            if line.event.is_some_and(|event| events.contains(event)) {
                records.push(parse_line(text)?);
                ordinals.extend(ordinal);
            }
            Ok(())
        })?;
        Ok((records, ordinals))
    }
}

/// A sealed history that takes about as much memory as its compressed file.
#[derive(Default)]
pub(crate) struct SlicedHistory {
    global: History,
    slices: Vec<Slice>,
    /// The slice index of each planned event, in order. Any other id belongs to the first slice.
    routes: Vec<usize>,
}

impl SlicedHistory {
    /// Returns `None` if the file is small, or if its keys are not independent.
    pub(super) fn read(path: &Path) -> Result<Option<Self>, HistoryError> {
        let io_error = |source| read_error(path, source);
        let file_bytes = path.metadata().map_err(io_error)?.len();
        let slice_count = (file_bytes / SLICE_BYTES).min(MAX_SLICES) as usize;
        if slice_count < 2 {
            return Ok(None);
        }
        let mut sliced = Self::default();
        sliced.slices.resize_with(slice_count, Slice::default);
        let mut uncompressed_bytes = 0;
        let mut slice_by_key: FxHashMap<String, usize> = FxHashMap::default();
        let mut unplanned: BTreeSet<String> = BTreeSet::new();
        let mut global = Vec::new();
        let mut is_separable = true;
        scan_records::<HistoryError>(path, |line| {
            let Some(event) = line.event else {
                global.push(line.parse()?);
                return Ok(());
            };
            let index = if line.kind == "planned" {
                let key = raw_field(line.text, br#""key":"#);
                let round_robin = slice_by_key.len() % slice_count;
                let entry = slice_by_key.entry(key.unwrap_or_default().to_owned());
                let index = *entry.or_insert(round_robin);
                sliced.routes.push(index);
                let ordinal = sliced.routes.len() as u32;
                sliced.slices[index].ordinals.push(ordinal);
                is_separable &= key.is_some()
                    && ordinal_of(event) == Some(ordinal)
                    && !unplanned.contains(event);
                index
            } else if let Some(index) = sliced.planned_slice_of(event) {
                index
            } else {
                // `dead_letters` matches a dead letter with an unknown id against every payload.
                is_separable &= raw_field(line.text, br#""topic":"#) != Some("dead_letter");
                unplanned.insert(event.to_owned());
                0
            };
            sliced.slices[index].push(line.text);
            uncompressed_bytes += line.text.len();
            if uncompressed_bytes > slice_count * BUFFER_BYTES {
                uncompressed_bytes = 0;
                let groups = sliced.slices.par_chunks_mut(8);
                groups.try_for_each(Slice::compress_tails).map_err(io_error)?;
            }
            Ok(())
        })?;
        sliced.slices.truncate(slice_by_key.len().max(1));
        sliced.global = History::from_records(global);
        sliced.global.slice = Some(sliced.slice_info(Vec::new(), |_| false));
        Ok(is_separable.then_some(sliced))
    }

    /// A slice with only the global records.
    pub(super) fn global(&self) -> &History {
        &self.global
    }

    fn planned_slice_of(&self, event: &str) -> Option<usize> {
        self.routes.get(ordinal_of(event)? as usize - 1).copied()
    }

    fn slice_of(&self, event: &str) -> usize {
        self.planned_slice_of(event).unwrap_or(0)
    }

    fn slice_info(&self, ordinals: Vec<u32>, is_in_slice: impl Fn(&str) -> bool) -> SliceInfo {
        let affected = self.global.affected_events().into_keys();
        let affected_elsewhere = affected.filter(|event| !is_in_slice(event)).collect();
        SliceInfo { ordinals, total_planned: self.routes.len() as u32, affected_elsewhere }
    }

    /// Parses one slice, and merges the global records into it by sequence number.
    fn load(&self, index: usize) -> Result<History, LoadError> {
        let slice = &self.slices[index];
        let mut global = self.global.records().iter().peekable();
        let mut records: Vec<Record> = Vec::with_capacity(slice.line_count + global.len());
        slice.each_line(|text| {
            let record = parse_line(text)?;
            while let Some(earlier) = global.next_if(|next| next.seq < record.seq) {
                records.push(earlier.clone());
            }
            records.push(record);
            Ok(())
        })?;
        records.extend(global.cloned());
        let mut history = History::from_records(records);
        let info = self.slice_info(slice.ordinals.clone(), |id| self.slice_of(id) == index);
        history.slice = Some(info);
        Ok(history)
    }

    /// Applies `examine` to each slice, and returns the results in a fixed order.
    pub(super) fn map<T: Send>(
        &self,
        examine: impl Fn(&History) -> T + Sync,
    ) -> Result<Vec<T>, LoadError> {
        let indexes: Vec<usize> = (0..self.slices.len()).collect();
        let groups = indexes.par_chunks(indexes.len().div_ceil(MAX_PARALLEL_SLICES));
        let examine_slice = |index: &usize| self.load(*index).map(|history| examine(&history));
        let results: Vec<Vec<_>> =
            groups.map(|group| group.iter().map(examine_slice).collect()).collect();
        results.into_iter().flatten().collect()
    }

    /// The global records and the records of these events.
    pub(super) fn excerpt(&self, events: &BTreeSet<&str>) -> Result<History, LoadError> {
        let indexes: BTreeSet<usize> = events.iter().map(|event| self.slice_of(event)).collect();
        let parts: Vec<_> =
            indexes.into_par_iter().map(|index| self.slices[index].records_of(events)).collect();
        let mut records = self.global.records().to_vec();
        let mut ordinals: Vec<u32> = Vec::new();
        for part in parts {
            let (slice_records, slice_ordinals) = part?;
            records.extend(slice_records);
            ordinals.extend(slice_ordinals);
        }
        records.sort_by_key(|record| record.seq);
        ordinals.sort_unstable();
        let mut history = History::from_records(records);
        history.slice = Some(self.slice_info(ordinals, |id| events.contains(id)));
        Ok(history)
    }
}

fn parse_line(text: &str) -> Result<Record, LoadError> {
    serde_json::from_str(text).map_err(|source| {
        let line = RawRecord::from_text(text).map_or(0, |line| line.seq as usize + 1);
        HistoryError::Malformed { line, source }.into()
    })
}
