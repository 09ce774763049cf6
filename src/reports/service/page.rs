//! Lays out the report as headings and labelled fields in 120 columns, and escapes their text.

use std::path::Path;

use super::rehearsal::Rehearsal;
use super::result::{ServiceResult, scenario_names};
use super::rows::fit;
use super::sections::{Content, Detail, MAX_LIST_LINES, Section, UNLIMITED, verdict_section};
use crate::names::Outcome;
use crate::names::unique_names::UniqueNames;
use crate::reports::HTML_FILE;
use crate::reports::console::Style;
use crate::reports::text::{MAX_BLOCK_CHARS, escape_block, escape_line};
use crate::verdict::RunReport;

const PAGE_COLUMNS: usize = 120;
/// Labels are right-aligned in this many columns, including their colon.
const LABEL_COLUMNS: usize = 13;
pub(super) const TEXT_COLUMNS: usize = PAGE_COLUMNS - LABEL_COLUMNS - 1;
/// The limit for everything after the problems, and so for a pass. Only "Not tested" gives way.
const MAX_ENDING_LINES: usize = 15;

/// The whole report for the terminal.
pub(crate) fn render(
    result: &ServiceResult,
    report: &RunReport,
    output_dir: &Path,
    style: Style,
) -> String {
    let mut problems = Vec::from_iter(result.rehearsal.iter().map(Rehearsal::answer_section));
    problems.extend(result.problem_sections(Detail::Brief));
    for (_, content) in problems.iter_mut().flat_map(|section| &mut section.fields) {
        // The errors of a broker or a service quote the names that the user knows as placeholders.
        let texts = match content {
            Content::Text { text, .. } => std::slice::from_mut(text),
            Content::Preformatted(lines) => lines.as_mut_slice(),
            _ => continue,
        };
        for text in texts {
            *text = UniqueNames::quoted_in(text, &report.run.id).normalize(text);
        }
    }
    let ending = |max_gaps: usize| {
        let mut coverage = result.coverage_section(Detail::Brief, max_gaps);
        coverage.text("Root hash", &report.run.root_hash);
        let page = output_dir.join(HTML_FILE).display().to_string();
        coverage.fields.push(("Report", Content::Unwrapped(page)));
        coverage.fields.extend(result.suite_field().filter(|_| !result.findings.is_empty()));
        let sections = [Some(coverage), result.comparison_section(), Some(verdict_section(report))];
        lay_out(&Vec::from_iter(sections.into_iter().flatten()), Detail::Brief, style)
    };
    let max_lines = MAX_ENDING_LINES + result.upgrade_steps.len();
    let fits = |max_gaps: &usize| ending(*max_gaps).lines().count() <= max_lines;
    let max_gaps = (1..=result.not_tested.len()).rfind(fits).unwrap_or(1);
    let mut known_defects = Section::default();
    result.add_known_defects(&mut known_defects);
    problems.extend((!known_defects.fields.is_empty()).then_some(known_defects));
    if !result.server_config.is_empty() {
        let mut settings = Section::default();
        settings.text("Settings", &result.server_config.join("\n"));
        problems.push(settings);
    }
    lay_out(&problems, Detail::Brief, style) + &ending(max_gaps)
}

/// Each section starts with an empty line. The first one separates the text from that above it.
pub(in crate::reports) fn lay_out(sections: &[Section], detail: Detail, style: Style) -> String {
    let mut page = Page { style, lines: Vec::new() };
    for section in sections {
        page.lines.push(String::new());
        if let Some((outcome, heading)) = &section.heading {
            page.lines.push(style.paint(*outcome, &escape_line(heading)));
        }
        for (label, content) in &section.fields {
            page.add(label, content, detail);
        }
    }
    page.into_text()
}

struct Page {
    style: Style,
    lines: Vec<String>,
}

impl Page {
    fn add(&mut self, label: &str, content: &Content, detail: Detail) {
        match content {
            Content::Text { text, max_lines } => {
                let limit = if detail == Detail::Brief { *max_lines } else { UNLIMITED };
                self.field(label, text, limit);
            }
            Content::Scenarios(scenarios, suffix) => {
                let text = scenario_names(scenarios) + suffix.as_str();
                self.add(label, &Content::Text { text, max_lines: MAX_LIST_LINES }, detail);
            }
            Content::Unwrapped(text) => self.push(label, &escape_line(text)),
            Content::Diff(lines) => {
                lines.iter().for_each(|line| self.diff_line(&escape_line(line)))
            }
            Content::Preformatted(lines) => {
                for (index, line) in lines.iter().enumerate() {
                    let text =
                        if detail == Detail::Brief { fit(line, "") } else { escape_line(line) };
                    self.push(if index == 0 { label } else { "" }, &text);
                }
            }
        }
    }

    /// Adds wrapped text, or nothing if it is empty. Text that is too long loses its middle,
    /// because a stack trace names its error at either end.
    fn field(&mut self, label: &str, text: &str, max_lines: usize) {
        let escaped = escape_block(&text.replace('\t', " "), MAX_BLOCK_CHARS);
        let mut lines: Vec<String> = escaped.lines().flat_map(wrap).collect();
        if lines.len() > max_lines {
            let omitted = lines.len() - max_lines + 1;
            let start = max_lines / 2;
            lines.drain(start..start + omitted);
            lines.insert(start, format!("… ({omitted} more lines in the report)"));
        }
        for (index, line) in lines.iter().enumerate() {
            self.push(if index == 0 { label } else { "" }, line);
        }
    }

    /// Adds a line of a diff that is already escaped: red if it starts with `-`, green with `+`.
    fn diff_line(&mut self, line: &str) {
        let painted = match line.chars().next() {
            Some('-') => self.style.paint(Outcome::Fail, line),
            Some('+') => self.style.paint(Outcome::Pass, line),
            _ => line.to_owned(),
        };
        self.push("", &painted);
    }

    fn push(&mut self, label: &str, text: &str) {
        let label = if label.is_empty() { String::new() } else { format!("{label}:") };
        self.lines.push(format!("{label:>LABEL_COLUMNS$} {text}"));
    }

    fn into_text(self) -> String {
        self.lines.into_iter().map(|line| line + "\n").collect()
    }
}

/// Breaks a paragraph at spaces, and inside a word that is longer than a line.
fn wrap(paragraph: &str) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in paragraph.split_whitespace() {
        let characters: Vec<char> = word.chars().collect();
        for piece in characters.chunks(TEXT_COLUMNS) {
            match lines.last_mut() {
                Some(line) if line.chars().count() + piece.len() < TEXT_COLUMNS => {
                    line.push(' ');
                    line.extend(piece);
                }
                _ => lines.push(piece.iter().collect()),
            }
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn field(text: &str, max_lines: usize) -> String {
        let mut page = Page { style: Style::Plain, lines: Vec::new() };
        page.field("Reason", text, max_lines);
        page.into_text()
    }

    #[test]
    fn text_is_wrapped_at_the_edge_of_the_page() {
        let widths = |text: &str| -> Vec<usize> {
            field(text, UNLIMITED).lines().map(|line| line.chars().count()).collect()
        };
        assert_eq!(widths(&format!("{} b", "a".repeat(104))), [120]);
        assert_eq!(widths(&format!("{} b", "a".repeat(105))), [119, 15]);
        assert_eq!(widths(&"ß".repeat(110)), [120, 18]);
    }

    #[test]
    fn a_long_step_is_cut_only_in_the_terminal() {
        let step = format!("SELECT {}FROM t", "é, ".repeat(60));
        let shown = |detail: Detail| {
            let mut page = Page { style: Style::Plain, lines: Vec::new() };
            page.add("Timeline", &Content::Preformatted(vec![step.clone()]), detail);
            page.lines.concat()
        };
        let brief = shown(Detail::Brief);
        assert!(brief.contains("Timeline: SELECT é, ") && brief.ends_with('…'), "{brief}");
        assert_eq!(brief.chars().count(), PAGE_COLUMNS);
        assert!(shown(Detail::Full).ends_with(&step));
    }

    #[test]
    fn long_text_keeps_both_ends_and_is_escaped() {
        let text = field("a\nb\nc\nd\n\tFAIL\u{1b}[2J", 3);
        let lines: Vec<&str> = text.lines().collect();
        let expected = [
            "      Reason: a",
            "              … (3 more lines in the report)",
            "              FAIL\\u{1b}[2J",
        ];
        assert_eq!(lines, expected);
    }
}
