//! Groups the ERROR and FATAL lines of the saved broker logs, without those that the runner is
//! known to cause. They never affect a verdict.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;

use super::logs;
use crate::checks::format_count;
use crate::evidence::secrets::redact;
use crate::verdict::RunReport;

const MAX_LISTED_GROUPS: usize = 20;
/// Lines of further groups are only counted.
const MAX_GROUPS: usize = 1000;
const MAX_LINE_BYTES: u64 = 64 * 1024;
/// The rest of a log is not searched.
const MAX_LOG_BYTES: u64 = 256 * 1024 * 1024;
/// Lines are grouped by this many words without digits, starting at the log level.
const KEY_WORD_COUNT: usize = 10;
/// Parts of the errors that the runner causes itself, which say nothing about the broker.
const CAUSED_BY_THE_RUNNER: [&str; 7] = [
    // It starts new bookies, and restarts a standalone server on its data.
    "(this is okay if it is the first time starting this bookie",
    "Ledger root path: /ledgers already exists",
    // It deletes the namespace of each unit, with ledgers that are still open.
    "Failed to delete namespace",
    "Failed to read metadata from store",
    // It stops bookies.
    "Could not connect to bookie",
    "Bookie handle is not available",
    "(probably bookie is down)",
];
/// Kafka logs it on the line after an error, when the runner has stopped the active controller.
const CONTROLLER_MOVED: &str = "NotControllerException";

/// Similar log lines, with the first of them as the example.
#[derive(Debug)]
pub(super) struct ErrorGroup {
    pub(super) count: u64,
    pub(super) example: String,
    /// `logs/kafka-4.3.1.log:17`.
    pub(super) location: String,
}

#[derive(Debug, Default)]
pub(super) struct BrokerErrors {
    groups: BTreeMap<String, ErrorGroup>,
    total: u64,
}

impl BrokerErrors {
    pub(super) fn read(dir: &Path, report: &RunReport) -> Self {
        let prefixes: BTreeSet<_> = report
            .cells
            .iter()
            .map(|cell| (logs::shard_prefix(cell), format!("{}-", cell.broker)))
            .collect();
        let mut errors = Self::default();
        for (shard, broker_prefix) in prefixes {
            for name in logs::sorted_file_names(&dir.join(shard).join("logs")) {
                let path = format!("{shard}logs/{name}");
                let is_broker_log = name.starts_with(&broker_prefix) && name.ends_with(".log");
                if is_broker_log
                    && let Some(Ok(file)) = logs::file_inside(dir, &path).map(File::open)
                {
                    errors.scan(&path, BufReader::new(file.take(MAX_LOG_BYTES)));
                }
            }
        }
        errors
    }

    fn scan(&mut self, path: &str, mut log: impl BufRead) {
        let mut line = Vec::new();
        let mut line_number = 1_u64;
        let mut previous_error: Option<(String, String)> = None;
        while log.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut line).is_ok_and(|n| n > 0) {
            let text = String::from_utf8_lossy(&line);
            let error = error_message(&text);
            let is_controller_move = error.is_none() && text.contains(CONTROLLER_MOVED);
            if let Some((message, location)) = previous_error.filter(|_| !is_controller_move) {
                self.add(&message, location);
            }
            previous_error = error
                .map(|message| (redact(message).into_owned(), format!("{path}:{line_number}")));
            line_number += u64::from(line.ends_with(b"\n"));
            line.clear();
        }
        if let Some((message, location)) = previous_error {
            self.add(&message, location);
        }
    }

    fn add(&mut self, message: &str, location: String) {
        self.total += 1;
        let words = message.split(' ').filter(|word| !word.contains(|c: char| c.is_ascii_digit()));
        let key: String = words.take(KEY_WORD_COUNT).collect();
        if self.groups.len() < MAX_GROUPS || self.groups.contains_key(&key) {
            let new_group = || ErrorGroup { count: 0, example: message.to_owned(), location };
            self.groups.entry(key).or_insert_with(new_group).count += 1;
        }
    }

    /// The fatal groups, then the most frequent ones.
    pub(super) fn top_groups(&self) -> Vec<&ErrorGroup> {
        let mut groups: Vec<_> = self.groups.values().collect();
        groups.sort_by_key(|group| Reverse((group.example.starts_with("FATAL"), group.count)));
        groups.truncate(MAX_LISTED_GROUPS);
        groups
    }

    /// `None` if the brokers logged no errors.
    pub(super) fn summary(&self) -> Option<String> {
        let listed: u64 = self.top_groups().iter().map(|group| group.count).sum();
        let omitted = match self.total - listed {
            0 => String::new(),
            count => format!(" ({count} not listed)"),
        };
        let errors = format_count(self.total, "error");
        (self.total > 0).then(|| {
            format!(
                "The brokers logged {errors}{omitted}. Injected faults can cause such errors, and \
                 they do not affect any verdict."
            )
        })
    }
}

/// The line from its log level on, if the first level in it is ERROR or FATAL.
fn error_message(line: &str) -> Option<&str> {
    // Both brokers start a log line with a timestamp. Stack traces and configuration dumps do not.
    if !line.trim_start_matches('[').starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    let levels = ["TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"];
    let level = line.split(' ').find(|word| levels.contains(word))?;
    let is_expected = || CAUSED_BY_THE_RUNNER.iter().any(|part| line.contains(part));
    let is_listed = level == "FATAL" || (level == "ERROR" && !is_expected());
    is_listed.then_some(line[line.find(level)?..].trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_that_differ_only_in_ids_form_one_group() {
        let log = "[2026-01-02 03:04:05,006] INFO state is ERROR now\n\
            [2026-01-02 03:04:05,007] ERROR [Broker id=1] Cannot append to orders-0\n\
            \tlevel = ERROR \n\
            2026-01-02 ERROR Unexpected error handling request\n\
            org.apache.kafka.common.errors.NotControllerException: No controller\n\
            2026-01-02 ERROR No mark (this is okay if it is the first time starting this bookie\n\
            2026-01-02 ERROR v2.Namespaces - [null] Failed to delete namespace public/ap-7-u000\n\
            [2026-01-02 03:04:05,008] ERROR [Broker id=2] Cannot append to orders-13\n\
            2026-01-02T03:04:05,009 [main] FATAL a.Bookie - Shutting down";
        let mut errors = BrokerErrors::default();
        assert_eq!(errors.summary(), None);
        errors.scan("log", log.as_bytes());
        let groups = errors.top_groups().into_iter();
        let groups: Vec<_> =
            groups.map(|group| (group.count, &*group.location, &*group.example)).collect();
        let append = (2, "log:2", "ERROR [Broker id=1] Cannot append to orders-0");
        assert_eq!(groups, [(1, "log:9", "FATAL a.Bookie - Shutting down"), append]);
    }
}
