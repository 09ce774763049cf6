//! Recognises errors in a service's log, and chooses the lines that a message quotes.

use crate::checks::completion::limits::ERROR_WORDS;
use crate::evidence::secrets::without_labels;

/// A line with such a level may count errors, but does not report one.
const ROUTINE_LEVELS: [&str; 3] = ["info", "debug", "trace"];
const EXCERPT_LINES: usize = 4;
/// How far from the end of a log its error is sought.
const SHUTDOWN_LINES: usize = 500;
const MAX_LINE_CHARS: usize = 300;

/// The words of a line without its times, ids and counters, so that repetitions are equal.
pub(crate) fn shape_of(line: &str) -> String {
    crate::host::process::command_name::stable_words(&without_labels(line)).to_lowercase()
}

fn is_routine(shape: &str) -> bool {
    shape.split(' ').take(4).any(|word| ROUTINE_LEVELS.contains(&word))
}

pub(crate) fn is_error(shape: &str) -> bool {
    ERROR_WORDS.split(' ').any(|word| shape.contains(word)) && !is_routine(shape)
}

/// Joins the last `count` lines, and shortens each. `None` if there are no lines.
pub(crate) fn last_lines(
    lines: impl DoubleEndedIterator<Item = impl AsRef<str>>,
    count: usize,
) -> Option<String> {
    lines
        .rev()
        .take(count)
        .map(|line| line.as_ref().chars().take(MAX_LINE_CHARS).collect::<String>())
        .reduce(|later, earlier| format!("{earlier}\n{later}"))
}

/// The end of a log, without the indented lines of a stack trace. A framework can log each step of
/// its shutdown, which must not hide the error that caused it.
pub(crate) fn final_excerpt(log: &str) -> Option<String> {
    let is_flush_left = |line: &&str| line.starts_with(|first: char| !first.is_whitespace());
    let mut lines = Vec::from_iter(log.lines().rev().filter(is_flush_left).take(SHUTDOWN_LINES));
    lines.reverse();
    let last_notable = lines.iter().rposition(|line| !is_routine(&shape_of(line)));
    if let Some(index) = last_notable
        && index + EXCERPT_LINES < lines.len()
        && is_error(&shape_of(lines[index]))
    {
        return last_lines([lines[index], "…", lines.last()?].iter(), EXCERPT_LINES);
    }
    last_lines(lines.iter(), EXCERPT_LINES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_lines_are_shortened_and_keep_their_order() {
        let text = format!("first\n{}\nlast", "ä".repeat(301));
        assert_eq!(last_lines(text.lines(), 2), Some(format!("{}\nlast", "ä".repeat(300))));
        assert_eq!(last_lines("".lines(), 2), None);
    }

    #[test]
    fn the_steps_of_a_shutdown_do_not_hide_its_error() {
        let shutdown = "[INFO] stop a\n[INFO] stop b\n[INFO] stop c\n[INFO] closed";
        let excerpt = |start: &str| final_excerpt(&format!("{start}\n{shutdown}"));
        let expected = "ConnectionError: closed\n…\n[INFO] closed";
        assert_eq!(excerpt("ConnectionError: closed\n  at connect").as_deref(), Some(expected));
        assert_eq!(excerpt("Billing 1.0").as_deref(), Some(shutdown));
    }
}
