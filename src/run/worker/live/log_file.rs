//! A log file of limited size, which keeps the start and the end of a process's output.
//! Nothing is buffered here, so the file has the real end even if the runner is killed.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Instant;

use super::log_times::LogTimes;

const MIB: u64 = 1024 * 1024;
/// A longer file loses its middle.
const MAX_BYTES: u64 = 8 * MIB;
const START_BYTES: u64 = 4 * MIB;
/// Bytes that are kept after the gap. The end then grows until the file is too long again.
const END_BYTES: u64 = MIB;

pub(super) struct LogFile {
    file: File,
    length: u64,
    /// The length of the lines before the gap.
    start_length: u64,
    /// Bytes of output so far, including those in the gap.
    total_bytes: u64,
    /// Only for the lines before the gap, because the others move.
    pub(super) times: LogTimes,
}

impl LogFile {
    pub(super) fn create(path: &Path) -> io::Result<Self> {
        let file = File::options().read(true).write(true).create(true).truncate(true).open(path)?;
        Ok(Self { file, length: 0, start_length: 0, total_bytes: 0, times: LogTimes::default() })
    }

    pub(super) fn has_gap(&self) -> bool {
        self.total_bytes > MAX_BYTES
    }

    /// Appends whole lines, or a part of a long one.
    pub(super) fn append(&mut self, lines: &[u8]) -> io::Result<()> {
        self.file.write_all_at(lines, self.length)?;
        self.length += lines.len() as u64;
        self.total_bytes += lines.len() as u64;
        if self.total_bytes <= START_BYTES {
            self.start_length = self.length;
            self.times.note(Instant::now(), self.length);
        }
        if self.length > MAX_BYTES { self.remove_middle() } else { Ok(()) }
    }

    /// Appends lines that follow output which was left out. The earlier end joins the gap.
    pub(super) fn append_after_gap(&mut self, gap_bytes: u64, lines: &[u8]) -> io::Result<()> {
        self.total_bytes += gap_bytes + lines.len() as u64;
        self.replace_end(lines)
    }

    fn remove_middle(&mut self) -> io::Result<()> {
        let mut last_bytes = vec![0; END_BYTES as usize];
        self.file.read_exact_at(&mut last_bytes, self.length - END_BYTES)?;
        // The first line is incomplete. It is dropped, unless it makes up much of the end.
        let first_line_end = memchr::memchr(b'\n', &last_bytes[..last_bytes.len() / 2]);
        self.replace_end(&last_bytes[first_line_end.map_or(0, |newline| newline + 1)..])
    }

    /// Writes the end before it truncates, so the file has the last line throughout.
    fn replace_end(&mut self, end: &[u8]) -> io::Result<()> {
        let omitted = self.total_bytes - self.start_length - end.len() as u64;
        let marker = format!("\n[ackproof: {omitted} bytes of output were left out here]\n");
        let after_start = [marker.as_bytes(), end].concat();
        self.file.write_all_at(&after_start, self.start_length)?;
        let length = self.start_length + after_start.len() as u64;
        self.file.set_len(length)?;
        self.length = length;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The content of the file while it is still open, as a killed runner would leave it.
    fn logged(lines: &[String]) -> String {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut log = LogFile::create(file.path()).unwrap();
        for line in lines {
            log.append(line.as_bytes()).unwrap();
        }
        std::fs::read_to_string(file.path()).unwrap()
    }

    /// Lines of 1 KiB.
    fn numbered_lines(count: u32, ending: char) -> Vec<String> {
        (0..count).map(|number| format!("{number:1023}{ending}")).collect()
    }

    #[test]
    fn a_log_at_the_limit_is_complete() {
        let lines = numbered_lines(8 * 1024, '\n');
        assert!(logged(&lines) == lines.concat());
    }

    #[test]
    fn a_longer_log_keeps_its_start_and_its_end_and_counts_the_gap() {
        for (count, ending) in [(8 * 1024 + 1, '\n'), (20_000, '\n'), (20_000, ' ')] {
            let lines = numbered_lines(count, ending);
            let output = lines.concat();
            let log = logged(&lines);
            let (start, rest) = log.split_once("\n[ackproof: ").unwrap();
            let (omitted, end) = rest.split_once(" bytes of output were left out here]\n").unwrap();

            assert!(output.starts_with(start) && output.ends_with(end));
            assert_eq!(start.len() + omitted.parse::<usize>().unwrap() + end.len(), output.len());
            assert_eq!((start.len() as u64, end.len() % 1024), (START_BYTES, 0));
            assert!(end.len() as u64 >= END_BYTES - 1024 && log.len() as u64 <= MAX_BYTES);
        }
    }
}
