//! History files: their names, their compression, and reading them one line at a time.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::Path;

use super::HistoryError;
use super::event::Record;
use super::history::{OrderValidator, parse_record};
use super::index::is_per_event;
use super::limits::{self, MAX_WINDOW_LOG, ReadTotals};

/// About the compressed size of 10,000 events.
const LARGE_FILE_BYTES: u64 = 2 * 1024 * 1024;
/// For histories, this level is both faster and smaller than the default.
pub(super) const COMPRESSION_LEVEL: i32 = 1;
pub(super) const BUFFER_BYTES: usize = 128 * 1024;
/// About this much is decompressed while the previous lines are visited.
const READ_AHEAD_BYTES: usize = 32 * BUFFER_BYTES;

/// The path of a unit's history, relative to the output directory.
pub(crate) fn history_path(unit: &str, is_compressed: bool) -> String {
    format!("histories/{unit}.ndjson{}", if is_compressed { ".zst" } else { "" })
}

/// The [`history_path`] of a unit that has run. Releases differ in the units that they compress.
pub(crate) fn find_history(out: &Path, unit: &str) -> String {
    history_path(unit, out.join(history_path(unit, true)).exists())
}

/// Whether a history takes too much memory to be loaded beside others.
pub(crate) fn is_large(path: &Path) -> bool {
    is_compressed(path) && !path.metadata().is_ok_and(|file| file.len() < LARGE_FILE_BYTES)
}

/// The unit that a file in `histories/` is named after.
pub(crate) fn unit_of_file(file: &str) -> Option<&str> {
    file.strip_suffix(".zst").unwrap_or(file).strip_suffix(".ndjson")
}

pub(crate) fn is_compressed(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "zst")
}

/// A history file that is being written.
pub(super) enum FileWriter {
    Plain(File),
    Compressed(zstd::Encoder<'static, File>),
}

impl FileWriter {
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        let file = File::create(path)?;
        if is_compressed(path) {
            return zstd::Encoder::new(file, COMPRESSION_LEVEL).map(Self::Compressed);
        }
        Ok(Self::Plain(file))
    }

    /// Completes the file and syncs it to disk.
    pub(super) fn finish(&mut self) -> io::Result<()> {
        match self {
            Self::Plain(file) => file.sync_all(),
            Self::Compressed(encoder) => {
                encoder.do_finish()?;
                encoder.get_ref().sync_all()
            }
        }
    }

    fn inner(&mut self) -> &mut dyn Write {
        match self {
            Self::Plain(file) => file,
            Self::Compressed(encoder) => encoder,
        }
    }
}

impl Write for FileWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.inner().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner().flush()
    }
}

impl std::fmt::Debug for FileWriter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("FileWriter").finish_non_exhaustive()
    }
}

/// A record of which only the first fields have been parsed.
pub(crate) struct RawRecord<'a> {
    pub seq: u64,
    pub at_us: u64,
    /// The name of the record's kind, such as `claim_at`.
    pub kind: &'a str,
    /// The event id of a per-event record, up to its first quote and with JSON escapes.
    pub event: Option<&'a str>,
    pub(super) text: &'a str,
}

impl<'a> RawRecord<'a> {
    /// Accepts only the layout that serialising a `Record` produces.
    pub(super) fn from_text(text: &'a str) -> Option<Self> {
        let (seq, rest) = split_at_byte(text.strip_prefix(r#"{"seq":"#)?, b',')?;
        let (at_us, rest) = split_at_byte(rest.strip_prefix(r#""at_us":"#)?, b',')?;
        let rest = rest.strip_prefix(r#""event":"#)?.trim_start_matches('{');
        let (kind, rest) = split_at_byte(rest.strip_prefix('"')?, b'"')?;
        let event = if is_per_event(kind) { Some(raw_field(rest, br#""event":"#)?) } else { None };
        Some(Self { seq: seq.parse().ok()?, at_us: at_us.parse().ok()?, kind, event, text })
    }

    pub(crate) fn parse(&self) -> Result<Record, HistoryError> {
        parse_record(self.text, self.seq as usize + 1)
    }
}

/// Splits at an ASCII byte. For short fields this is faster than `split_once`.
fn split_at_byte(text: &str, delimiter: u8) -> Option<(&str, &str)> {
    let index = text.bytes().position(|byte| byte == delimiter)?;
    Some((&text[..index], &text[index + 1..]))
}

/// The JSON string that follows the first `label`, with its escapes. It is empty for null.
pub(super) fn raw_field<'a, const N: usize>(text: &'a str, label: &[u8; N]) -> Option<&'a str> {
    // The label is near the start, where this is faster than setting up a string search.
    let start = text.as_bytes().windows(N).position(|bytes| bytes == label)?;
    let value = text.get(start + N..)?;
    match value.strip_prefix('"') {
        Some(value) => Some(split_at_byte(value, b'"')?.0),
        None => value.starts_with("null").then_some(""),
    }
}

pub(super) fn read_error(path: &Path, source: io::Error) -> HistoryError {
    HistoryError::Unreadable { path: path.display().to_string(), source }
}

/// Visits each line of a history. Fails as soon as the file exceeds one of the `limits`.
pub(super) fn for_each_line<E: From<HistoryError>>(
    path: &Path,
    mut visit: impl FnMut(&str) -> Result<(), E>,
) -> Result<(), E> {
    let io_error = |source| read_error(path, source);
    let file_bytes = limits::checked_file_size(path).map_err(io_error)?;
    let file = File::open(path).map_err(io_error)?;
    let mut visit_block =
        |block: io::Result<String>| lines(&block.map_err(io_error)?).try_for_each(&mut visit);
    if !is_compressed(path) {
        return read_blocks(file, file_bytes).try_for_each(visit_block);
    }
    let mut decoder = zstd::Decoder::new(file).map_err(io_error)?;
    decoder.window_log_max(MAX_WINDOW_LOG).map_err(io_error)?;
    let mut blocks =
        read_blocks(decoder, file_bytes).map(|block| block.map_err(limits::explain_decoder_error));
    let mut batch = Vec::from_iter(blocks.next());
    while !batch.is_empty() {
        let mut next_batch = Vec::new();
        rayon::in_place_scope(|scope| {
            scope.spawn(|_| next_batch = read_ahead(&mut blocks));
            batch.into_iter().try_for_each(&mut visit_block)
        })?;
        batch = next_batch;
    }
    Ok(())
}

fn read_ahead(blocks: &mut impl Iterator<Item = io::Result<String>>) -> Vec<io::Result<String>> {
    let mut batch = Vec::new();
    let mut batch_bytes = 0;
    while batch_bytes < READ_AHEAD_BYTES
        && let Some(block) = blocks.next()
    {
        batch_bytes += block.as_ref().map_or(0, String::len);
        batch.push(block);
    }
    batch
}

/// Reads blocks of about `BUFFER_BYTES`, each of which ends at the end of a line. An error is the
/// last item.
fn read_blocks(source: impl Read, file_bytes: u64) -> impl Iterator<Item = io::Result<String>> {
    let mut reader = BufReader::new(source);
    let mut totals = ReadTotals::for_file_size(file_bytes);
    let mut has_failed = false;
    std::iter::from_fn(move || {
        if has_failed {
            return None;
        }
        let block = read_block(&mut reader, &mut totals);
        has_failed = block.is_err();
        Some(block).filter(|block| !block.as_ref().is_ok_and(String::is_empty))
    })
}

fn read_block(reader: &mut impl BufRead, totals: &mut ReadTotals) -> io::Result<String> {
    let mut block = Vec::with_capacity(2 * BUFFER_BYTES);
    reader.by_ref().take(BUFFER_BYTES as u64).read_to_end(&mut block)?;
    let last_line_start = memchr::memrchr(b'\n', &block).map_or(0, |newline| newline + 1);
    while !block.ends_with(b"\n") {
        // `read_until` would abort the process if memory ran out.
        block.try_reserve(BUFFER_BYTES).map_err(|_| io::Error::from(io::ErrorKind::OutOfMemory))?;
        if reader.by_ref().take(BUFFER_BYTES as u64).read_until(b'\n', &mut block)? == 0 {
            break;
        }
        limits::check_line(&block[last_line_start..])?;
        totals.check_expansion(block.len())?;
    }
    totals.add(&block)?;
    let message = "stream did not contain valid UTF-8";
    String::from_utf8(block).map_err(|_| io::Error::new(io::ErrorKind::InvalidData, message))
}

/// Like [`str::lines`], with a vectorised search.
pub(super) fn lines(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let end = memchr::memchr(b'\n', text.as_bytes()).map_or(text.len(), |newline| newline + 1);
        let (line, rest) = text.split_at(end);
        text = rest;
        (end > 0).then(|| line.trim_end_matches(['\r', '\n']))
    })
}

/// Visits each record of a history in constant memory. Checks the order and the seal.
pub(crate) fn scan_records<E: From<HistoryError>>(
    path: &Path,
    mut visit: impl FnMut(&RawRecord<'_>) -> Result<(), E>,
) -> Result<(), E> {
    let mut validator = OrderValidator::default();
    let mut is_sealed = false;
    for_each_line(path, |text| {
        let number = validator.line_number();
        let reserialised;
        let line = match RawRecord::from_text(text) {
            Some(line) => line,
            // Redaction can change the order of the fields.
            None => {
                let malformed = |source| HistoryError::Malformed { line: number, source };
                let record = parse_record(text, number)?;
                reserialised = serde_json::to_string(&record).map_err(malformed)?;
                let unknown = || malformed(serde::de::Error::custom("unknown record layout"));
                RawRecord::from_text(&reserialised).ok_or_else(unknown)?
            }
        };
        validator.advance(line.seq, line.at_us)?;
        is_sealed = line.kind == "sealed";
        visit(&line)
    })?;
    if is_sealed { Ok(()) } else { Err(HistoryError::NotSealed.into()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::index::event_of;

    /// Checks every history at or below `path`, and returns the number of records.
    fn check_records(path: &Path) -> usize {
        if path.is_dir() {
            let entries = path.read_dir().unwrap();
            return entries.map(|entry| check_records(&entry.unwrap().path())).sum();
        }
        if unit_of_file(path.to_str().unwrap()).is_none() {
            return 0;
        }
        let text = std::fs::read_to_string(path).unwrap();
        for text in text.lines() {
            let line = RawRecord::from_text(text).unwrap();
            let record = line.parse().unwrap();
            let expected = (record.seq, record.at_us, event_of(&record));
            assert_eq!((line.seq, line.at_us, line.event), expected, "{text}");
        }
        text.lines().count()
    }

    #[test]
    fn the_first_fields_agree_with_the_parsed_record() {
        assert!(check_records(Path::new("fixtures/testdata/histories/records.ndjson")) > 50);
        assert!(check_records(Path::new("fixtures/testdata/replays")) > 1000);
    }

    #[test]
    fn lines_stay_whole_across_blocks() {
        let text = format!("a\r\n\n{}\n{}end", "é".repeat(BUFFER_BYTES), "€uro\n".repeat(99_999));
        let blocks: Vec<String> =
            read_blocks(text.as_bytes(), text.len() as u64).map(Result::unwrap).collect();
        assert!(blocks.len() > 2);
        assert!(blocks.iter().flat_map(|block| lines(block)).eq(text.lines()));
    }

    #[test]
    fn a_history_is_found_whether_or_not_it_is_compressed() {
        let out = tempfile::tempdir().unwrap();
        std::fs::create_dir(out.path().join("histories")).unwrap();
        File::create(out.path().join(history_path("a", true))).unwrap();
        assert_eq!(find_history(out.path(), "a.zst"), "histories/a.zst.ndjson");
        assert_eq!(find_history(out.path(), "a"), "histories/a.ndjson.zst");
        assert_eq!(
            ["a.ndjson", "a.ndjson.zst", "a.zst"].map(unit_of_file),
            [Some("a"), Some("a"), None]
        );
    }
}
