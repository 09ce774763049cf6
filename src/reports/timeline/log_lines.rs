//! Places the log lines of a unit's services between the steps of a timeline. A line has the time
//! at which the runner read it, so buffered output comes late.

use std::collections::BTreeSet;
use std::path::Path;

use crate::checks::format_count;
use crate::evidence::History;
use crate::evidence::event::trace::PrintedOutput;
use crate::evidence::event::{Event, Process};
use crate::evidence::secrets::{redact, without_colours};
use crate::names::event_id::{decode_event_id, ordinal_of};
use crate::names::serialized_name;
use crate::reports::logs;
use crate::reports::service_details::{is_stack_frame, shown_line};
use crate::verdict::timeline::TimelineEntryKind::{End, Fault};
use crate::verdict::timeline::comparison::Row;

/// Only this much of a log has times.
const MAX_FILE_BYTES: u64 = 4 << 20;
/// No further file is read once this many lines are in memory.
const MAX_LINES: usize = 200_000;
/// A stack trace has its message at one of its ends.
const LINES_AT_EACH_END: usize = 4;
/// Lines are shown for this long after the last step, and later only if they name the event.
const AFTERMATH_US: u64 = 1_000_000;

pub(super) struct LogLine<'a> {
    at_us: u64,
    process: &'a Process,
    text: String,
}

/// The lines from before the clean-up, in the order of their times.
pub(super) fn read<'a>(dir: &Path, folder: &str, history: &'a History) -> Vec<LogLine<'a>> {
    let mut lines = Vec::new();
    let clean_up_us = history.end_of_work_us().unwrap_or(u64::MAX);
    for record in history.global_records() {
        if let Event::Printed(output) = &record.event
            && lines.len() < MAX_LINES
        {
            lines.extend(read_file(dir, folder, output).unwrap_or_default());
        }
    }
    lines.retain(|line| line.at_us < clean_up_us);
    lines.sort_by_key(|line| line.at_us);
    lines
}

fn read_file<'a>(dir: &Path, folder: &str, output: &'a PrintedOutput) -> Option<Vec<LogLine<'a>>> {
    let PrintedOutput { process, stream, lengths } = output;
    let extension = serialized_name(stream);
    let path = format!("{folder}/{}-{}.{extension}", process.worker, process.incarnation);
    let bytes = logs::read_start(dir, &path, MAX_FILE_BYTES)?;
    let mut lines = Vec::new();
    let mut start = 0;
    for &(at_us, length) in lengths {
        // The times do not fit a file that has been shortened.
        let chunk = String::from_utf8_lossy(bytes.get(start..length as usize)?);
        let texts = chunk.lines().map(without_colours).filter(|text| !text.trim().is_empty());
        lines.extend(texts.map(|text| LogLine { at_us, process, text }));
        start = length as usize;
    }
    Some(lines)
}

/// For each row, the lines between its step and the next. Those of the start-up, and those that
/// name only other events, are left out.
pub(super) fn by_row(lines: &[LogLine<'_>], rows: &[Row], event: &str) -> Vec<Vec<String>> {
    let numbered = rows.iter().enumerate();
    let steps: Vec<_> = numbered
        .filter_map(|(index, row)| Some((index, row.scenario.as_ref()?)))
        .skip_while(|(_, step)| !step.is_work && step.entry.kind != Fault)
        .filter(|(_, step)| step.entry.kind != End)
        .collect();
    let end_us = steps.last().map_or(0, |(_, step)| step.entry.at_us.saturating_add(AFTERMATH_US));
    let mut lines_by_row = vec![Vec::new(); rows.len()];
    for line in lines {
        let Some((index, _)) = steps.iter().rfind(|(_, step)| step.entry.at_us <= line.at_us)
        else {
            continue;
        };
        let named = events_in(&line.text);
        if named.contains(event) || named.is_empty() && line.at_us <= end_us {
            lines_by_row[*index].push(line);
        }
    }
    lines_by_row.into_iter().map(excerpt).collect()
}

fn events_in(text: &str) -> BTreeSet<String> {
    let is_separator = |character: char| !character.is_ascii_alphanumeric() && character != '-';
    let words = text.split(is_separator);
    let mut ids = BTreeSet::from_iter(words.filter_map(|word| decode_event_id(word.as_bytes())));
    // A text id can be part of a word, as in `e-0007-u2e0cef5`.
    for (start, prefix) in text.match_indices("e-") {
        let digits = text[start + prefix.len()..].bytes().take_while(u8::is_ascii_digit).count();
        let id = &text[start..start + prefix.len() + digits];
        if ordinal_of(id).is_some() && !text[..start].ends_with(char::is_alphanumeric) {
            ids.insert(id.to_owned());
        }
    }
    ids
}

fn excerpt(mut lines: Vec<&LogLine<'_>>) -> Vec<String> {
    // The first frame of a stack trace shows where the error arose.
    lines.dedup_by(|line, previous| is_stack_frame(&line.text) && is_stack_frame(&previous.text));
    let mut seen = BTreeSet::new();
    lines.retain(|&line| seen.insert((line.process, &line.text)));
    let has_one_process = lines.iter().all(|line| line.process == lines[0].process);
    let show = |line: &&LogLine<'_>| {
        let prefix = if has_one_process { String::new() } else { format!("{}: ", line.process) };
        shown_line(&format!("{prefix}{}", redact(&line.text)))
    };
    let omitted = lines.len().saturating_sub(2 * LINES_AT_EACH_END);
    if omitted < 2 {
        return lines.iter().map(show).collect();
    }
    let mut shown = Vec::from_iter(lines[..LINES_AT_EACH_END].iter().map(show));
    shown.push(format!("… ({})", format_count(omitted as u64, "more line")));
    shown.extend(lines[LINES_AT_EACH_END + omitted..].iter().map(show));
    shown
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::timeline::TimelineEntry;

    /// The lines after steps at 10 and 20 µs.
    fn placed(printed: &[(u64, impl ToString)]) -> Vec<Vec<String>> {
        let process = &Process { worker: String::from("consumer"), incarnation: 1 };
        let rows = [10, 20].map(|at_us| {
            let (events, words) = (Vec::new(), String::new());
            let entry = TimelineEntry { at_us, kind: Fault, from: None, to: None, events, words };
            Row { fault_free: None, scenario: Some(entry.into()), change: None }
        });
        let lines = printed.iter().map(|(at_us, text)| LogLine {
            at_us: *at_us,
            process,
            text: text.to_string(),
        });
        by_row(&Vec::from_iter(lines), &rows, "e-0007")
    }

    #[test]
    fn a_step_gets_the_lines_of_its_moment_and_its_event() {
        let printed = [
            (5, "starting"),
            (11, "deadlock\u{1b}"),
            (12, "done: e-0006-u2e0cef5"),
            (21, "token=abc123xyz"),
            (5_000_000, "idle"),
            (6_000_000, "giving up on e-0007."),
        ];
        let expected = [vec!["deadlock\\u{1b}"], vec!["token=***", "giving up on e-0007."]];
        assert_eq!(placed(&printed), expected);
    }

    #[test]
    fn a_flood_keeps_both_ends() {
        let lines = placed(&Vec::from_iter((0..100).map(|number| (11, number))));
        assert_eq!(lines[0].join(" "), "0 1 2 3 … (92 more lines) 96 97 98 99");
    }
}
