//! Finds the warnings and errors that only the new version of a service logs.

use std::collections::BTreeMap;
use std::path::Path;

use super::{Change, VersionRuns};
use crate::evidence::History;
use crate::evidence::secrets::{redact, without_colours};
use crate::reports::logs;

/// The rest of a log is not compared.
const MAX_FILE_BYTES: u64 = 4 << 20;
const MAX_SHOWN: usize = 5;
/// A line with such a level may mention an error, but does not report one.
const ROUTINE_LEVELS: [&str; 7] = ["info", "inf", "information", "notice", "debug", "dbg", "trace"];
/// Levels, and words that mark a problem in a line without a level.
const PROBLEM_WORDS: [&str; 12] = [
    "warn",
    "wrn",
    "err",
    "fatal",
    "panic",
    "severe",
    "critical",
    "fail",
    "failed",
    "cannot",
    "unable",
    "deprecated",
];
/// These also end the names of types, such as `DeprecationWarning`.
const PROBLEM_ENDINGS: [&str; 3] = ["warning", "error", "exception"];
/// The numeric levels of librdkafka and pino.
const PROBLEM_MARKERS: [&str; 5] = ["%3|", "%4|", "\"level\":40", "\"level\":50", "\"level\":60"];

/// The first line of each shape in one run, by worker and shape.
type Lines = BTreeMap<(String, String), String>;

pub(super) fn compare(dir: &Path, old: &VersionRuns<'_>, new: &VersionRuns<'_>) -> Vec<Change> {
    let old_runs = read_runs(dir, old);
    let mut new_runs = read_runs(dir, new);
    // A service that is otherwise silent may warn in one run by chance.
    let min_runs = new_runs.len().min(2);
    new_runs.retain(|lines| !lines.is_empty());
    let Some(first_run) = new_runs.first() else { return Vec::new() };
    if old_runs.is_empty() || new_runs.len() < min_runs {
        return Vec::new();
    }
    let mut changes = Vec::new();
    for (key, line) in first_run {
        let (worker, shape) = key;
        let is_new = new_runs.iter().all(|lines| lines.contains_key(key))
            && !old_runs.iter().any(|lines| lines.contains_key(key));
        if is_new && is_problem(line, shape) {
            let line = redact(line).into_owned();
            changes.push(Change::Warning { worker: worker.clone(), line });
        }
    }
    let omitted = changes.len().saturating_sub(MAX_SHOWN);
    if omitted > 0 {
        changes.truncate(MAX_SHOWN);
        changes.push(Change::MoreWarnings(omitted));
    }
    changes
}

fn read_runs(dir: &Path, runs: &VersionRuns<'_>) -> Vec<Lines> {
    runs.fault_free.iter().filter_map(|(unit, history)| read_run(dir, unit, history)).collect()
}

/// `None` if the run started no service, or its logs are missing.
fn read_run(dir: &Path, unit: &str, history: &History) -> Option<Lines> {
    let mut lines: Option<Lines> = None;
    for process in history.processes() {
        let stem = format!("logs/{unit}/{}-{}", process.worker, process.incarnation);
        // A reference worker has no such file, because its stdout carries the worker protocol.
        let Some(stdout) = read_start(dir, &format!("{stem}.stdout")) else { continue };
        let stderr = read_start(dir, &format!("{stem}.stderr")).unwrap_or_default();
        let by_shape = lines.get_or_insert_default();
        for line in stdout.lines().chain(stderr.lines()).map(without_colours) {
            // An indented line continues another, as in a stack trace.
            if line.starts_with(|first: char| !first.is_whitespace()) {
                let key = (process.worker.clone(), shape_of(&line));
                by_shape.entry(key).or_insert(line);
            }
        }
    }
    lines
}

fn read_start(dir: &Path, path: &str) -> Option<String> {
    let bytes = logs::read_start(dir, path, MAX_FILE_BYTES)?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

/// The words of a line without times, numbers, ids and a unit's names, all of which have digits.
/// Paths are left out too, because the two versions may be in different directories.
fn shape_of(line: &str) -> String {
    let is_joiner = |character: char| "-_./".contains(character);
    let words = line.split(|character: char| !character.is_alphanumeric() && !is_joiner(character));
    let fixed = words.filter(|word| !word.contains(char::is_numeric) && !word.contains('/'));
    let trimmed = fixed.map(|word| word.trim_matches(is_joiner)).filter(|word| !word.is_empty());
    Vec::from_iter(trimmed).join(" ").to_lowercase()
}

/// The first word that is a level or names a problem decides.
fn is_problem(line: &str, shape: &str) -> bool {
    if PROBLEM_MARKERS.iter().any(|marker| line.contains(*marker)) {
        return true;
    }
    // In a structured line, the level can follow the message.
    let level = shape.split(' ').skip_while(|word| *word != "level").nth(1);
    for word in level.into_iter().chain(shape.split(' ')) {
        if ROUTINE_LEVELS.contains(&word) {
            return false;
        }
        if PROBLEM_WORDS.contains(&word) || PROBLEM_ENDINGS.iter().any(|end| word.ends_with(*end)) {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shape_has_no_time_id_unit_name_or_path() {
        let line = "12:00:01.5 \u{1b}[33mWARN\u{1b}[0m /srv/old/app.py:7 retrying e-0001-u7f9c6e6 \
                    of ap-2612-a-u056-orders.";
        assert_eq!(shape_of(&without_colours(line)), "warn retrying of");
    }

    #[test]
    fn the_level_decides_before_the_message() {
        for (line, expected) in [
            ("12:00:01 [WARN] slow poll", true),
            ("WARNING:kafka.conn:closing", true),
            ("app.py:7: DeprecationWarning: use start()", true),
            ("%4|1700000000.123|CONFWARN|rdkafka#consumer-1| ignored", true),
            ("commit failed, the next one covers it", true),
            (r#"{"level":40,"msg":"slow poll"}"#, true),
            ("12:00:01 INFO no error so far", false),
            (r#"{"msg":"retry failed","level":"debug"}"#, false),
            ("batch done, errors=0", false),
        ] {
            assert_eq!(is_problem(line, &shape_of(line)), expected, "{line}");
        }
    }
}
