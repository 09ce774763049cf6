//! Finds a service's own errors in what it printed after its first delivery.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use crate::run::service::log_lines::{is_error, last_lines, shape_of};

const MAX_READ_BYTES: u64 = 512 * 1024;
const SHOWN_LINES: usize = 3;
const STACK_FRAME_STARTS: [&str; 4] = ["at ", "File \"", "raise ", "throw "];

/// The lengths of a process's stdout and stderr at one moment.
#[derive(Debug, Clone)]
pub(super) struct LogOffsets([(PathBuf, u64); 2]);

/// What a process has printed since a mark.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct NewOutput {
    /// The last distinct errors or, without any, the last lines.
    pub excerpt: Option<String>,
    /// How often the most frequent error occurs. Errors from before the mark do not count.
    pub error_repeats: usize,
    /// Whether it quotes Kafka's error for a missing topic.
    pub has_unknown_topic: bool,
}

fn length_of(path: &Path) -> u64 {
    path.metadata().map_or(0, |metadata| metadata.len())
}

/// The end of this range of a file.
fn read_range(path: &Path, start: u64, end: u64) -> String {
    let length = end.saturating_sub(start).min(MAX_READ_BYTES);
    let mut bytes = vec![0; length as usize];
    match File::open(path).and_then(|file| file.read_exact_at(&mut bytes, end - length)) {
        Ok(()) => String::from_utf8_lossy(&bytes).into_owned() + "\n",
        Err(_) => String::new(),
    }
}

impl LogOffsets {
    pub(super) fn now(stderr: PathBuf) -> Self {
        Self([stderr.with_extension("stdout"), stderr].map(|path| {
            let length = length_of(&path);
            (path, length)
        }))
    }

    pub(super) fn new_output(&self) -> NewOutput {
        let mut before = String::new();
        let mut after = String::new();
        for (path, offset) in &self.0 {
            before.push_str(&read_range(path, 0, *offset));
            after.push_str(&read_range(path, *offset, length_of(path)));
        }
        NewOutput::of(&before, &after)
    }
}

impl NewOutput {
    fn of(before: &str, after: &str) -> Self {
        let earlier: BTreeSet<String> = before.lines().map(shape_of).collect();
        let is_frame = |line: &str| STACK_FRAME_STARTS.iter().any(|start| line.starts_with(start));
        let lines = after.lines().map(str::trim).filter(|line| !line.is_empty() && !is_frame(line));
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        let mut errors = Vec::new();
        let mut has_unknown_topic = false;
        for line in lines.clone() {
            let shape = shape_of(line);
            if earlier.contains(&shape) {
                continue;
            }
            has_unknown_topic |= shape.replace(' ', "").contains("unknowntopicorpart");
            if is_error(&shape) {
                let count = counts.entry(shape).or_default();
                *count += 1;
                errors.extend((*count == 1).then_some(line));
            }
        }
        let excerpt = last_lines(errors.iter(), SHOWN_LINES);
        Self {
            excerpt: excerpt.or_else(|| last_lines(lines, SHOWN_LINES)),
            error_repeats: counts.into_values().max().unwrap_or(0),
            has_unknown_topic,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_counts_once_for_each_attempt() {
        let after = "12:00:01 ERROR e-0001: no `grams`\n\tat Handler.fail(Handler.java:7)\n\
                     12:00:02 ERROR e-0002: no `grams`\npolling\n";
        let output = NewOutput::of("started", after);
        assert_eq!(output.excerpt.as_deref(), Some("12:00:01 ERROR e-0001: no `grams`"));
        assert_eq!((output.error_repeats, output.has_unknown_topic), (2, false));
        assert!(NewOutput::of("", "[3] Unknown Topic Or Partition").has_unknown_topic);
    }

    #[test]
    fn earlier_errors_and_routine_lines_are_no_evidence() {
        let after = "2 failed to export metrics\n3 INFO batch done, errors=0";
        let output = NewOutput::of("1 failed to export metrics", after);
        assert_eq!((output.excerpt.as_deref(), output.error_repeats), (Some(after), 0));
    }
}
