//! Groups the ERROR and FATAL lines of the saved broker logs. They never affect a verdict.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read};
use std::path::Path;

use super::logs;
use crate::checks::counted;
use crate::evidence::secrets::hide;
use crate::verdict::RunReport;

const SHOWN: usize = 20;
/// Lines of further groups are only counted.
const GROUPS: usize = 1000;
const LINE_BYTES: u64 = 64 * 1024;
/// Lines are grouped by this many words without digits, from the level on.
const KEY_WORDS: usize = 10;

/// Similar lines, and the first of them.
#[derive(Debug)]
pub(super) struct Group {
    pub(super) count: u64,
    pub(super) example: String,
    /// `logs/kafka-4.3.1.log:17`.
    pub(super) place: String,
}

#[derive(Debug, Default)]
pub(super) struct BrokerErrors {
    groups: BTreeMap<String, Group>,
    lines: u64,
}

impl BrokerErrors {
    pub(super) fn read(dir: &Path, report: &RunReport) -> Self {
        let prefixes: BTreeSet<_> = report
            .cells
            .iter()
            .map(|cell| (logs::part(cell), format!("{}-", cell.broker)))
            .collect();
        let mut errors = Self::default();
        for (part, prefix) in prefixes {
            let entries = fs::read_dir(dir.join(part).join("logs")).into_iter().flatten().flatten();
            let names: BTreeSet<String> = entries
                .filter_map(|entry| entry.file_name().into_string().ok())
                .filter(|name| name.starts_with(&prefix) && name.ends_with(".log"))
                .collect();
            for path in names.iter().map(|name| format!("{part}logs/{name}")) {
                if let Some(Ok(file)) = logs::own_file(dir, &path).map(File::open) {
                    errors.scan(&path, BufReader::new(file));
                }
            }
        }
        errors
    }

    fn scan(&mut self, path: &str, mut log: impl BufRead) {
        let (mut line, mut number) = (Vec::new(), 1_u64);
        while log.by_ref().take(LINE_BYTES).read_until(b'\n', &mut line).is_ok_and(|n| n > 0) {
            if let Some(message) = error_in(&String::from_utf8_lossy(&line)) {
                self.add(&hide(message), format!("{path}:{number}"));
            }
            number += u64::from(line.ends_with(b"\n"));
            line.clear();
        }
    }

    fn add(&mut self, message: &str, place: String) {
        self.lines += 1;
        let words = message.split(' ').filter(|word| !word.contains(|c: char| c.is_ascii_digit()));
        let key: String = words.take(KEY_WORDS).collect();
        if self.groups.len() < GROUPS || self.groups.contains_key(&key) {
            let first = || Group { count: 0, example: message.to_owned(), place };
            self.groups.entry(key).or_insert_with(first).count += 1;
        }
    }

    /// The fatal groups, then the most frequent ones.
    pub(super) fn shown(&self) -> Vec<&Group> {
        let mut groups: Vec<_> = self.groups.values().collect();
        groups.sort_by_key(|group| Reverse((group.example.starts_with("FATAL"), group.count)));
        groups.truncate(SHOWN);
        groups
    }

    /// `None` if the brokers logged no errors.
    pub(super) fn summary(&self) -> Option<String> {
        let omitted = match self.lines - self.shown().iter().map(|own| own.count).sum::<u64>() {
            0 => String::new(),
            lines => format!(" ({lines} not listed)"),
        };
        let errors = counted(self.lines, "error");
        (self.lines > 0).then(|| {
            format!(
                "The brokers logged {errors}{omitted}. Injected faults can cause such errors, and \
                 they do not affect any verdict."
            )
        })
    }
}

/// The line from its level on, if the first level in it is ERROR or FATAL.
fn error_in(line: &str) -> Option<&str> {
    let levels = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"];
    // Both brokers start with a timestamp, unlike stack traces and configuration dumps.
    line.trim_start_matches('[').starts_with(|c: char| c.is_ascii_digit()).then_some(())?;
    let level = line.split(' ').find(|word| levels.contains(word))?;
    matches!(level, "ERROR" | "FATAL").then_some(line[line.find(level)?..].trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_that_differ_only_in_ids_form_one_group() {
        let log = "[2026-01-02 03:04:05,006] INFO state is ERROR now\n\
            [2026-01-02 03:04:05,007] ERROR [Broker id=1] Cannot append to orders-0\n\
            \tlevel = ERROR \n\
            [2026-01-02 03:04:05,008] ERROR [Broker id=2] Cannot append to orders-13\n\
            2026-01-02T03:04:05,009 [main] FATAL a.Bookie - Shutting down";
        let mut errors = BrokerErrors::default();
        assert_eq!(errors.summary(), None);
        errors.scan("log", log.as_bytes());
        let shown = errors.shown().into_iter();
        let shown: Vec<_> = shown.map(|own| (own.count, &*own.place, &*own.example)).collect();
        let append = (2, "log:2", "ERROR [Broker id=1] Cannot append to orders-0");
        assert_eq!(shown, [(1, "log:5", "FATAL a.Bookie - Shutting down"), append]);
    }
}
