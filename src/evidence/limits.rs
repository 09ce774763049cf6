//! The limits on reading a history, which may come from anyone. They bound memory and time by the
//! size of the file, and are far above what a run writes.

use std::io;
use std::path::Path;

use memchr::memmem;

use super::store::is_compressed;

const MIB: u64 = 1024 * 1024;
/// The size of `plan.json`, `run.json` or `merged.json`.
pub(crate) const MAX_DOCUMENT_MIB: u64 = 1024;
const MAX_PLAIN_FILE_MIB: u64 = 2 * 1024;
/// The largest workload takes about 2 GB.
const MAX_COMPRESSED_FILE_MIB: u64 = 8 * 1024;
/// Limits the decoder's window to 8 MiB, as `zstd -19` needs. Runs write with 512 KiB.
pub(super) const MAX_WINDOW_LOG: u32 = 23;

const MAX_LINE_MIB: u64 = 64;
/// A `table` record has up to 100,000 rows.
const MAX_TABLE_LINE_MIB: u64 = 512;
/// A record's kind is within this many bytes of the start of its line.
const LINE_HEAD_BYTES: usize = 96;

/// A history expands about tenfold. Large rows that repeat in every event expand more.
const USUAL_EXPANSION: u64 = 16;
const MAX_EXPANSION: u64 = 500;
const BASE_EXPANDED_MIB: u64 = 64;

/// A run writes about five records per event.
const RECORDS_PER_EVENT: u64 = 100;
const BASE_RECORDS: u64 = 1_000_000;

/// A run writes about one JSON value per two compressed bytes.
const VALUES_PER_FILE_BYTE: u64 = 4;
const BASE_VALUES: u64 = 1_000_000;

fn exceeded(problem: &str) -> io::Error {
    let fix = "if the file is unchanged, run a smaller workload";
    io::Error::new(io::ErrorKind::InvalidData, format!("too large: {problem}; {fix}"))
}

/// The size of a history file. Fails if the file is too large to be read or hashed.
pub(crate) fn checked_file_size(path: &Path) -> io::Result<u64> {
    let size = path.metadata()?.len();
    let max_mib = if is_compressed(path) { MAX_COMPRESSED_FILE_MIB } else { MAX_PLAIN_FILE_MIB };
    if size > max_mib * MIB {
        return Err(exceeded(&format!("{size} bytes exceeds the limit of {max_mib} MiB")));
    }
    Ok(size)
}

/// Fails if a line, which may still be incomplete, is too long.
pub(super) fn check_line(line: &[u8]) -> io::Result<()> {
    let length = line.len() as u64;
    if length <= MAX_LINE_MIB * MIB {
        return Ok(());
    }
    let is_table = memmem::find(&line[..LINE_HEAD_BYTES], br#""event":{"table":"#).is_some();
    let max_mib = if is_table { MAX_TABLE_LINE_MIB } else { MAX_LINE_MIB };
    if length > max_mib * MIB {
        return Err(exceeded(&format!("a line exceeds the limit of {max_mib} MiB")));
    }
    Ok(())
}

/// Replaces the decoder's message for a window above the limit, which names no limit.
pub(super) fn explain_decoder_error(error: io::Error) -> io::Error {
    if !error.to_string().contains("too much memory") {
        return error;
    }
    let max_mib = (1_u64 << MAX_WINDOW_LOG) / MIB;
    exceeded(&format!("the Zstandard window exceeds the limit of {max_mib} MiB"))
}

/// How much of one history has been read.
#[derive(Default)]
pub(super) struct ReadTotals {
    file_bytes: u64,
    expanded_bytes: u64,
    records: u64,
    planned_events: u64,
    values: u64,
}

impl ReadTotals {
    pub(super) fn for_file_size(file_bytes: u64) -> Self {
        Self { file_bytes, ..Self::default() }
    }

    /// Fails if this many further bytes are more than the file may expand to.
    pub(super) fn check_expansion(&self, further_bytes: usize) -> io::Result<()> {
        let max_bytes = BASE_EXPANDED_MIB * MIB + MAX_EXPANSION * self.file_bytes;
        if self.expanded_bytes + further_bytes as u64 > max_bytes {
            return Err(exceeded(&format!(
                "it expands beyond the limit of {BASE_EXPANDED_MIB} MiB plus {MAX_EXPANSION} \
                 times its size"
            )));
        }
        Ok(())
    }

    /// Counts a block of whole lines before they are parsed. Fails if a limit is exceeded.
    pub(super) fn add(&mut self, block: &[u8]) -> io::Result<()> {
        self.check_expansion(block.len())?;
        self.expanded_bytes += block.len() as u64;
        self.records += memchr::memchr_iter(b'\n', block).count() as u64;
        self.planned_events += memmem::find_iter(block, br#"{"planned":"#).count() as u64;
        if self.records > BASE_RECORDS + RECORDS_PER_EVENT * self.planned_events {
            return Err(exceeded(&format!(
                "it exceeds the limit of {BASE_RECORDS} records plus {RECORDS_PER_EVENT} per \
                 planned event"
            )));
        }
        // A parsed value takes many times its length. Counting is slow, so usual files skip it.
        if self.expanded_bytes > USUAL_EXPANSION * self.file_bytes {
            self.values += count_json_values(block);
        }
        if self.values > BASE_VALUES + VALUES_PER_FILE_BYTE * self.file_bytes {
            return Err(exceeded(&format!(
                "it exceeds the limit of {BASE_VALUES} JSON values plus {VALUES_PER_FILE_BYTE} \
                 per byte of the file"
            )));
        }
        Ok(())
    }
}

/// Counts the items of arrays and objects without parsing them. An empty one counts as one item.
pub(crate) fn count_json_values(json: &[u8]) -> u64 {
    let mut count = 0;
    let mut is_in_string = false;
    let mut is_escaped = false;
    for &byte in json {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => is_in_string = !is_in_string,
            b',' | b'[' | b'{' if !is_in_string => count += 1,
            _ => {}
        }
    }
    count
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_counted_outside_strings() {
        assert_eq!(count_json_values(br#"{"a":[1,2,3],"b":"[\",{\\","c":null}"#), 6);
    }

    #[test]
    fn only_a_table_may_exceed_the_usual_line_limit() {
        let line = |head: &str, length: u64| {
            let mut line = vec![0; length as usize];
            line[..head.len()].copy_from_slice(head.as_bytes());
            check_line(&line)
        };
        let table = r#"{"seq":123456789,"at_us":86400000000,"event":{"table":"#;
        assert!(line("", 64 * MIB).is_ok() && line(table, 512 * MIB).is_ok());
        assert!(line("", 64 * MIB + 1).is_err() && line(table, 512 * MIB + 1).is_err());
    }

    #[test]
    fn the_largest_workload_is_within_the_limits() {
        // Per event, a chaos run has 186 compressed bytes, 1,740 expanded ones and five records.
        let events = 9_999_999;
        let mut totals = ReadTotals {
            file_bytes: 186 * events,
            expanded_bytes: 1740 * events,
            records: 5 * events,
            planned_events: events,
            values: 80 * events,
        };
        assert!(totals.file_bytes < MAX_COMPRESSED_FILE_MIB * MIB);
        totals.add(b"{}\n").unwrap();
    }

    #[test]
    fn each_planned_event_allows_more_records() {
        let mut totals = ReadTotals { records: BASE_RECORDS, ..ReadTotals::for_file_size(MIB) };
        totals.add(b"{\"event\":{\"planned\":{}}}\n").unwrap();
        totals.add(&[b'\n'; 99]).unwrap();
        assert!(totals.add(b"\n").is_err());
    }

    #[test]
    fn a_larger_file_may_expand_further() {
        let totals = ReadTotals::for_file_size(1000);
        let max_bytes = 64 * 1024 * 1024 + 500_000;
        assert!(totals.check_expansion(max_bytes).is_ok());
        assert!(totals.check_expansion(max_bytes + 1).is_err());
    }
}
