//! Copies a process's output to its log file with secrets redacted, and keeps its last lines.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::io::{BufRead, BufReader, ErrorKind, Read};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::{mem, thread};

use parking_lot::Mutex;

use super::log_file::LogFile;
use crate::evidence::secrets::redact_log;
use crate::host::process::jvm;
use crate::run::worker::protocol::LINE_BYTES_MAX;

/// Lines of the log that are kept in memory for error messages.
const TAIL_LINES: usize = 20;
/// The end of a flood that is kept. It must be redacted within `PIPE_DRAIN_TIMEOUT` after an exit.
const BACKLOG_BYTES: usize = 512 * 1024;

/// What is kept in memory of a worker's log.
#[derive(Debug, Default)]
pub(super) struct LogTail {
    pub(super) lines: Mutex<VecDeque<String>>,
    pub(super) has_taken_jvm_options: AtomicBool,
}

/// Returns when the pipe has ended and the log is complete.
pub(super) fn copy_log(pipe: impl Read, mut log: LogFile, tail: &LogTail) {
    let mut chunks = chunks_of(pipe);
    while !log.has_gap() {
        let Some(chunk) = chunks.next() else { return };
        // A full disk must not stop the worker. Writing the history will report it.
        let _ = log.append(&redact_chunk(&chunk, tail));
    }
    copy_flood(chunks, log, tail);
}

/// Redaction is much slower than a process can print. Once the log loses its middle anyway, another
/// thread therefore redacts, and output that it cannot keep up with is left out.
fn copy_flood(chunks: impl Iterator<Item = Vec<u8>>, mut log: LogFile, tail: &LogTail) {
    let backlog = &Mutex::new(Backlog::default());
    let (wake_up, wake_ups) = mpsc::sync_channel(1);
    thread::scope(move |scope| {
        scope.spawn(move || {
            for () in wake_ups {
                let taken = mem::take(&mut *backlog.lock());
                let mut redacted = Vec::new();
                for chunk in &taken.chunks {
                    redacted.append(&mut redact_chunk(chunk, tail));
                }
                let _ = match taken.dropped_bytes {
                    0 => log.append(&redacted),
                    dropped_bytes => log.append_after_gap(dropped_bytes, &redacted),
                };
            }
        });
        for chunk in chunks {
            backlog.lock().push(chunk);
            // If the channel is full, the pending wake-up covers this chunk too.
            let _ = wake_up.try_send(());
        }
        drop(wake_up);
    });
}

/// The newest output that is not redacted yet.
#[derive(Default)]
struct Backlog {
    chunks: VecDeque<Vec<u8>>,
    bytes: usize,
    /// The length of the output that was left out before these chunks.
    dropped_bytes: u64,
}

impl Backlog {
    fn push(&mut self, chunk: Vec<u8>) {
        self.bytes += chunk.len();
        self.chunks.push_back(chunk);
        while self.bytes > BACKLOG_BYTES
            && let Some(oldest) = self.chunks.pop_front()
        {
            self.bytes -= oldest.len();
            self.dropped_bytes += oldest.len() as u64;
        }
    }
}

/// The output as soon as it is read, in chunks of whole lines or of a part of one long line.
fn chunks_of(pipe: impl Read) -> impl Iterator<Item = Vec<u8>> {
    let mut reader = BufReader::with_capacity(LINE_BYTES_MAX, pipe);
    let mut pending: Vec<u8> = Vec::new();
    std::iter::from_fn(move || {
        loop {
            let available = match reader.fill_buf() {
                Ok([]) => return (!pending.is_empty()).then(|| mem::take(&mut pending)),
                Ok(available) => available,
                Err(error) if error.kind() == ErrorKind::Interrupted => continue,
                Err(_) => return None,
            };
            let count = available.len().min(LINE_BYTES_MAX - pending.len());
            pending.extend_from_slice(&available[..count]);
            reader.consume(count);
            if let Some(end) = chunk_end(&pending) {
                let remainder = pending.split_off(end);
                return Some(mem::replace(&mut pending, remainder));
            }
        }
    })
}

/// Half a secret would not be recognised, so a chunk ends after a line or, in a long line, between
/// words. `None` if more output is needed.
fn chunk_end(pending: &[u8]) -> Option<usize> {
    if let Some(newline) = memchr::memrchr(b'\n', pending) {
        return Some(newline + 1);
    }
    if pending.len() < LINE_BYTES_MAX {
        return None;
    }
    Some(memchr::memrchr2(b' ', b',', pending).map_or(pending.len(), |separator| separator + 1))
}

/// Redacts each line, and adds the last ones to `tail`.
fn redact_chunk(chunk: &[u8], tail: &LogTail) -> Vec<u8> {
    let is_newline = |byte: &u8| *byte == b'\n';
    let mut redacted = Vec::with_capacity(chunk.len());
    for line in chunk.split_inclusive(is_newline) {
        let text = String::from_utf8_lossy(line);
        // The runner causes this line, which would be quoted as the service's last error.
        if jvm::is_confirmation(&text) {
            tail.has_taken_jvm_options.store(true, Ordering::Relaxed);
            continue;
        }
        match redact_log(&text) {
            Cow::Owned(masked) => redacted.extend_from_slice(masked.as_bytes()),
            // A line without secrets keeps its original bytes, even if they are not UTF-8.
            Cow::Borrowed(_) => redacted.extend_from_slice(line),
        }
    }
    let newest_first = Vec::from_iter(redacted.split_inclusive(is_newline).rev().take(TAIL_LINES));
    let mut tail_lines = tail.lines.lock();
    for line in newest_first.into_iter().rev() {
        tail_lines.push_back(shorten(String::from_utf8_lossy(line).trim_end()));
        if tail_lines.len() > TAIL_LINES {
            tail_lines.pop_front();
        }
    }
    redacted
}

/// Keeps the start and the end of a long line, because the cause of a failure is often at its end.
fn shorten(line: &str) -> String {
    const HEAD: usize = 160;
    const END: usize = 300;
    let length = line.chars().count();
    if length <= HEAD + END {
        return line.to_owned();
    }
    let head = String::from_iter(line.chars().take(HEAD));
    let end = String::from_iter(line.chars().skip(length - END));
    format!("{head} … {end}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::secrets::register;

    /// The content of the log, and its lines in memory.
    fn copied(copy: impl FnOnce(LogFile, &LogTail)) -> (String, Vec<String>) {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let tail = LogTail::default();
        copy(LogFile::create(file.path()).expect("a log"), &tail);
        let log = std::fs::read_to_string(file.path()).expect("the log");
        (log, Vec::from(tail.lines.into_inner()))
    }

    #[test]
    fn a_secret_across_the_line_limit_is_redacted() {
        register("Zq7longLine1");
        let padding = "x".repeat(LINE_BYTES_MAX - 5);
        let line = format!("{padding} Zq7longLine1");
        let (log, _) = copied(|log, tail| copy_log(line.as_bytes(), log, tail));
        assert_eq!(log.strip_prefix(padding.as_str()), Some(" ***"));
    }

    #[test]
    fn a_secret_across_two_reads_is_redacted() {
        register("Zq7twoReads1");
        let output = "first\nä Zq7twoReads1\npassword=abc";
        for offset in 0..=output.len() {
            let (first, second) = output.as_bytes().split_at(offset);
            let (log, tail) = copied(|log, tail| copy_log(first.chain(second), log, tail));
            assert_eq!(log, "first\nä ***\npassword=***");
            assert_eq!(tail, ["first", "ä ***", "password=***"]);
        }
    }

    #[test]
    fn a_full_backlog_drops_its_oldest_chunks() {
        let mut backlog = Backlog::default();
        for byte in *b"abc" {
            backlog.push(vec![byte; BACKLOG_BYTES / 2]);
        }
        assert_eq!(Vec::from_iter(backlog.chunks.iter().map(|chunk| chunk[0])), b"bc");
        assert_eq!(backlog.dropped_bytes, BACKLOG_BYTES as u64 / 2);
    }

    #[test]
    fn a_flood_keeps_its_end_redacted_and_counts_the_gap() {
        let padding = ".".repeat(200);
        // The secret is as long as its mask.
        let output = String::from_iter((0..10_000).map(|n| format!("{n} token=abc {padding}\n")));
        let earlier = "\n".repeat(9 << 20);
        let (log, tail) = copied(|mut log, tail| {
            log.append(earlier.as_bytes()).expect("written");
            copy_log(output.as_bytes(), log, tail);
        });
        let (start, rest) = log.split_once("\n[ackproof: ").expect("a gap");
        let (omitted, end) =
            rest.split_once(" bytes of output were left out here]\n").expect("a gap");
        let omitted: usize = omitted.parse().expect("a number");

        let expected = [earlier, output.replace("abc", "***")].concat();
        assert!(expected.starts_with(start) && expected.ends_with(end));
        assert_eq!(start.len() + omitted + end.len(), expected.len());
        assert!(end.len() >= BACKLOG_BYTES - LINE_BYTES_MAX);
        assert_eq!(tail.len(), TAIL_LINES);
        assert_eq!(tail.last(), Some(&format!("9999 token=*** {padding}")));
    }
}
