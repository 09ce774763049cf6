//! The progress line that gives a cell's verdict while the run continues.

use super::console::Style;
use super::text::{escape_line_max, escape_short};
use super::wording::format_seconds;
use crate::evidence::secrets::redact;
use crate::names::Outcome;

const MAX_FINDING_CHARS: usize = 300;

/// The verdict of one cell, as soon as it is known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CellVerdict {
    /// The number of cells that have a verdict, including this one.
    pub(crate) ordinal: usize,
    pub(crate) total: usize,
    pub(crate) name: String,
    pub(crate) title: String,
    /// `None` if the cell is too large to judge during the run.
    pub(crate) outcome: Option<Outcome>,
    /// Why it has failed.
    pub(crate) finding: Option<String>,
    /// The duration of the cell's subject.
    pub(crate) took_ms: u64,
}

impl CellVerdict {
    /// `[ 3/30] PASS   8.5 s  sigterm: SIGTERM in mid-stream`. A finding follows on its own line.
    pub(super) fn line(&self, style: Style) -> String {
        let Self { ordinal, total, .. } = self;
        let digits = total.to_string().len();
        let label = match self.outcome {
            Some(outcome) => style.paint(outcome, &outcome.to_string().to_uppercase()),
            None => String::from("ENDED"),
        };
        let duration = format_seconds(self.took_ms);
        let name = escape_short(&redact(&self.name));
        let title = escape_short(&redact(&self.title));
        let line = format!("[{ordinal:>digits$}/{total}] {label} {duration:>7}  {name}: {title}");
        let Some(finding) = &self.finding else { return line };
        format!("{line}\n    {}", escape_line_max(&redact(finding), MAX_FINDING_CHARS))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_verdict_is_one_escaped_line() {
        let verdict = |outcome| CellVerdict {
            ordinal: 3,
            total: 30,
            name: String::from("sigterm"),
            title: String::from("a\nb"),
            outcome,
            finding: None,
            took_ms: 8500,
        };
        let failed = verdict(Some(Outcome::Fail));
        assert_eq!(failed.line(Style::Plain), "[ 3/30] FAIL   8.5 s  sigterm: a\\nb");
        assert!(failed.line(Style::Coloured).contains("\u{1b}[31mFAIL\u{1b}[0m"));
        let explained = CellVerdict { finding: Some(String::from("lost\n1")), ..failed };
        assert!(explained.line(Style::Plain).ends_with("b\n    lost\\n1"));
        assert_eq!(verdict(None).line(Style::Plain), "[ 3/30] ENDED   8.5 s  sigterm: a\\nb");
    }
}
