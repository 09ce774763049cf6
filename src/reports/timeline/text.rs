//! Renders a timeline as lines of text, in the style of a diff.

use super::EventTimeline;
use crate::checks::format_count;
use crate::reports::text::{escape_line, escape_short};
use crate::verdict::timeline::TimelineEntryKind::Fault;
use crate::verdict::timeline::comparison::Change;

/// The order in which lines are kept if not all of them fit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Importance {
    WorkOrFault,
    Context,
    Log,
}

struct Line {
    row: usize,
    importance: Importance,
    text: String,
}

impl EventTimeline {
    /// A caption, and then the escaped lines that are nearest to the first difference. They
    /// depend only on the histories, so they can be verified.
    pub(crate) fn lines(&self, max_lines: usize) -> Vec<String> {
        let mut lines = self.all_lines();
        lines.retain(|line| line.importance != Importance::Log);
        self.select(&lines, max_lines)
    }

    /// Like [`Self::lines`], with the log lines after each step.
    pub(crate) fn lines_with_logs(&self, max_lines: usize) -> Vec<String> {
        self.select(&self.all_lines(), max_lines)
    }

    fn select(&self, lines: &[Line], max_lines: usize) -> Vec<String> {
        let centre = self.first_difference.unwrap_or(0);
        let mut kept = Vec::from_iter(0..lines.len());
        kept.sort_by_key(|index| (lines[*index].importance, lines[*index].row.abs_diff(centre)));
        kept.truncate(max_lines.saturating_sub(1));
        kept.sort_unstable();

        let mut caption = escape_short(&self.event);
        if self.first_difference.is_some() {
            caption.push_str(" (> first difference, + extra, - missing)");
        }
        if kept.len() < lines.len() {
            let omitted = format_count((lines.len() - kept.len()) as u64, "more line");
            caption.push_str(&format!("; {omitted} in the HTML report"));
        }
        let texts = kept.into_iter().map(|index| lines[index].text.clone());
        std::iter::once(caption).chain(texts).collect()
    }

    fn all_lines(&self) -> Vec<Line> {
        let mut lines = Vec::new();
        for (index, (row, log)) in self.rows.iter().zip(&self.logs).enumerate() {
            let (step, sign, time) = match (&row.scenario, &row.fault_free, row.change) {
                (Some(step), _, None) => (step, ' ', self.time_of(step)),
                (Some(step), _, Some(_)) => (step, '+', self.time_of(step)),
                (None, Some(step), Some(Change::Moved)) => (step, '-', String::from("not here")),
                (None, Some(step), Some(_)) => (step, '-', String::from("missing")),
                (None, ..) => continue,
            };
            let marker = if self.first_difference == Some(index) { '>' } else { ' ' };
            let text = format!("{time:>8} {marker}{sign} {}", escape_line(&step.sentence()));
            let is_central = step.is_work || !step.target.is_empty() || step.entry.kind == Fault;
            let importance = if is_central { Importance::WorkOrFault } else { Importance::Context };
            lines.push(Line { row: index, importance, text });
            for printed in log {
                let text = format!("{:>8}    | {printed}", "log");
                lines.push(Line { row: index, importance: Importance::Log, text });
            }
        }
        lines
    }
}
