//! Errors and warnings about input files, rendered like compiler diagnostics: the source line, a
//! caret under the token, and a suggested fix. Also suggests corrections for misspelt words.

use std::fmt;
use std::ops::Range;

use annotate_snippets::{AnnotationKind, Group, Level, Origin, Renderer, Snippet, Title};
use serde::Serialize;

use crate::evidence::secrets::SourceLine;
use crate::suite::loading::source::is_unprintable;
use crate::suite::validation::rule::{Rule, Severity};

/// An error or a warning in a file or an expression. An error prevents the run.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Problem {
    /// The path as given, or the name of the expression. Empty if there is no source text.
    pub file: String,
    /// From 1. It is 0 for a problem with the whole file, as are `column` and `end`.
    pub line: usize,
    /// In characters, from 1.
    pub column: usize,
    /// The column after the last character, on the same line.
    pub end: u32,
    pub rule: Rule,
    pub severity: Severity,
    pub message: String,
    /// The suggested fix, in one line.
    pub help: Box<str>,
    /// Background, such as the clause of the delivery contract that the rule comes from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<Box<str>>,
    /// The whole diagnostic as printed, without a final newline.
    #[serde(skip)]
    pub rendered: Box<str>,
}

/// For a longer source line, only the position is shown.
const MAX_LINE_BYTES: usize = 2_000;
/// Applies to each message, help and note.
const MAX_MESSAGE_CHARS: usize = 600;
const MAX_LISTED_WORDS: usize = 30;
/// A longer word gets no suggestion: its edit distance is expensive, and no known word is close.
const MAX_WORD_BYTES: usize = 100;

/// The most problems that are reported for one scenario or file. No hand-written file has more.
pub(in crate::suite) const MAX_PROBLEMS: usize = 1_000;

/// The message that replaces the first problem beyond `MAX_PROBLEMS`.
pub(in crate::suite) fn too_many_problems() -> String {
    format!("more than {MAX_PROBLEMS} problems: the rest are omitted")
}

/// The message of a problem, and the help and note below its source line.
#[derive(Debug, Clone, Default)]
pub struct ProblemDetails {
    message: String,
    help: Option<String>,
    note: Option<String>,
    is_warning: bool,
}

impl ProblemDetails {
    pub fn new(message: impl Into<String>) -> Self {
        Self { message: message.into(), ..Self::default() }
    }

    /// Replaces the rule's default help, unless it is `None`.
    pub fn help(self, help: impl Into<Option<String>>) -> Self {
        Self { help: help.into(), ..self }
    }

    pub fn note(self, note: impl Into<String>) -> Self {
        Self { note: Some(note.into()), ..self }
    }

    /// Makes the problem a warning, even if its rule is usually an error.
    pub(crate) fn warning(self) -> Self {
        Self { is_warning: true, ..self }
    }

    fn severity(&self, rule: Rule) -> Severity {
        if self.is_warning { Severity::Warning } else { rule.severity() }
    }

    /// Applies the rule's default help, and makes every text printable.
    fn finalize(self, rule: Rule) -> Self {
        Self {
            message: printable(&self.message),
            help: Some(printable(self.help.as_deref().unwrap_or(rule.help()))),
            note: self.note.as_deref().map(printable),
            is_warning: self.is_warning,
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.rendered)
    }
}

impl Problem {
    /// A problem at a byte range of `text`, which is shown under the name `file`.
    pub fn at(
        rule: Rule,
        file: &str,
        text: &str,
        range: Range<usize>,
        details: ProblemDetails,
    ) -> Self {
        Self::at_indexed(rule, file, text, &LineIndex::new(text), range, details)
    }

    /// Like `at`, but reuses a line index, because a file can have thousands of problems.
    pub(in crate::suite) fn at_indexed(
        rule: Rule,
        file: &str,
        text: &str,
        lines: &LineIndex,
        mut range: Range<usize>,
        mut details: ProblemDetails,
    ) -> Self {
        // A problem at the end of the file is shown after its last character.
        if range.start >= text.len() {
            let text_end = text.trim_end_matches('\n').len();
            range = text_end..text_end;
        }
        let (line, line_range) = lines.line_at(range.start);
        let range = clamp_to_line(text, line_range.end, range);
        let column = lines.count_chars(&text[line_range.start..range.start]) + 1;
        let end = column + lines.count_chars(&text[range.clone()]);
        let end = u32::try_from(end).unwrap_or(u32::MAX);
        // Searching a huge line for each of its problems would take quadratic time.
        let searched_end = line_range.end.min(line_range.start + MAX_LINE_BYTES);
        let searched = &text[line_range.start..text.floor_char_boundary(searched_end)];
        let source = SourceLine::new(&text[..line_range.start], searched);
        let redacted = source.redacted();
        details.message = source.redact_message(&details.message);
        details.help = details.help.map(|help| source.redact_message(&help));
        details.note = details.note.map(|note| source.redact_message(&note));
        let details = details.finalize(rule);
        let title = title(rule, details.severity(rule), &details.message);
        // The renderer gets only this line, because it would otherwise scan the whole file.
        let group = if line_range.len() > MAX_LINE_BYTES {
            title.element(Origin::path(file).line(line).char_column(column))
        } else {
            let mut range_in_line = range.start - line_range.start..range.end - line_range.start;
            if range_in_line.end > source.visible.len() {
                range_in_line = range_in_line.start.min(source.visible.len())..redacted.len();
            }
            let carets = AnnotationKind::Primary.span(range_in_line).label("");
            let snippet = Snippet::source(redacted.as_str()).line_start(line).path(file);
            title.element(snippet.annotation(carets))
        };
        let rendered = render(group, &details);
        Self { line, column, end, ..Self::without_position(rule, file, details, rendered) }
    }

    /// A problem with a whole file, for example that it cannot be read.
    pub(crate) fn in_file(rule: Rule, file: &str, details: ProblemDetails) -> Self {
        let details = details.finalize(rule);
        let message = &details.message;
        let heading = if file.is_empty() { message.clone() } else { format!("{file}: {message}") };
        let group = Group::with_title(title(rule, details.severity(rule), &heading));
        let rendered = render(group, &details);
        Self::without_position(rule, file, details, rendered)
    }

    /// A problem with a request, such as a command-line option, which has no source text.
    pub(crate) fn in_request(rule: Rule, details: ProblemDetails) -> Self {
        Self::in_file(rule, "", details)
    }

    /// Appends a note to a problem that is already rendered.
    pub(in crate::suite) fn with_note(mut self, note: &str) -> Self {
        let note = printable(note);
        // Align the note with the help line, which every problem has.
        let help_indent =
            |line: &str| line.find("= help: ").filter(|start| line[..*start].trim().is_empty());
        let indent = " ".repeat(self.rendered.lines().find_map(help_indent).unwrap_or_default());
        self.rendered = format!("{}\n{indent}= note: {note}", self.rendered).into();
        self.note = Some(match self.note {
            Some(earlier) => format!("{earlier}; {note}").into(),
            None => note.into(),
        });
        self
    }

    fn without_position(rule: Rule, file: &str, details: ProblemDetails, rendered: String) -> Self {
        Self {
            file: file.to_owned(),
            line: 0,
            column: 0,
            end: 0,
            rule,
            severity: details.severity(rule),
            message: details.message,
            help: details.help.unwrap_or_default().into(),
            note: details.note.map(Into::into),
            rendered: rendered.into(),
        }
    }

    pub(crate) fn is_error(&self) -> bool {
        self.severity == Severity::Error
    }
}

/// Returns the warnings if there is no error.
///
/// # Errors
/// All problems, including the warnings, so that the user can fix them together.
pub(crate) fn fail_on_errors(problems: Vec<Problem>) -> Result<Vec<Problem>, Vec<Problem>> {
    if problems.iter().any(Problem::is_error) { Err(problems) } else { Ok(problems) }
}

fn title(rule: Rule, severity: Severity, message: &str) -> Title<'_> {
    let level = match severity {
        Severity::Error => Level::ERROR,
        Severity::Warning => Level::WARNING,
    };
    level.primary_title(message).id(rule.name())
}

/// Messages quote user input, so this escapes unprintable characters and shortens a long text.
fn printable(text: &str) -> String {
    let length = text.chars().count();
    if length > MAX_MESSAGE_CHARS {
        let head: String = text.chars().take(MAX_MESSAGE_CHARS / 2).collect();
        let tail: String = text.chars().skip(length - MAX_MESSAGE_CHARS / 4).collect();
        return printable(&format!("{head} … {tail}"));
    }
    let escape = |c: char| {
        let needs_escape = is_unprintable(c) || matches!(c, '\n' | '\t');
        if needs_escape { c.escape_default().to_string() } else { c.to_string() }
    };
    text.chars().map(escape).collect()
}

fn render<'a>(mut group: Group<'a>, details: &'a ProblemDetails) -> String {
    if let Some(help) = &details.help {
        group = group.element(Level::HELP.message(help));
    }
    if let Some(note) = &details.note {
        group = group.element(Level::NOTE.message(note));
    }
    // An empty label leaves a trailing space, which editors would strip from golden files.
    let rendered = Renderer::plain().render(&[group]);
    let rendered = rendered.lines().map(str::trim_end).collect::<Vec<_>>().join("\n");
    // The renderer replaces only control characters below U+0020, but terminals obey others too.
    rendered.replace(is_unprintable, "\u{FFFD}")
}

/// Moves a range onto character boundaries within its line. An empty one gets the next character.
fn clamp_to_line(text: &str, line_end: usize, range: Range<usize>) -> Range<usize> {
    let start = text.floor_char_boundary(range.start);
    let end = text.floor_char_boundary(range.end).min(line_end);
    if end > start {
        return start..end;
    }
    let next_char = text[start..].chars().next().filter(|c| *c != '\n');
    start..start + next_char.map_or(0, char::len_utf8)
}

/// The offsets at which the lines of a text start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::suite) struct LineIndex {
    starts: Vec<usize>,
    text_length: usize,
    is_ascii: bool,
}

impl LineIndex {
    pub(in crate::suite) fn new(text: &str) -> Self {
        let mut starts = vec![0];
        starts.extend(text.match_indices('\n').map(|(newline, _)| newline + 1));
        Self { starts, text_length: text.len(), is_ascii: text.is_ascii() }
    }

    /// The number, from 1, and the range, without its newline, of the line at an offset.
    pub(in crate::suite) fn line_at(&self, offset: usize) -> (usize, Range<usize>) {
        let number = self.starts.partition_point(|start| *start <= offset);
        let start = self.starts.get(number.saturating_sub(1)).copied().unwrap_or_default();
        let end = self.starts.get(number).map_or(self.text_length, |next| next - 1);
        (number, start..end)
    }

    fn count_chars(&self, part: &str) -> usize {
        if self.is_ascii { part.len() } else { part.chars().count() }
    }
}

/// The known word that was probably meant.
pub(crate) fn closest_match<'a>(
    word: &str,
    known: impl IntoIterator<Item = &'a str>,
) -> Option<&'a str> {
    if word.len() > MAX_WORD_BYTES {
        return None;
    }
    let normalize = |text: &str| text.to_lowercase().replace('_', "-");
    let word = normalize(word);
    let matches = known.into_iter().filter_map(|candidate| {
        let distance = strsim::damerau_levenshtein(&word, &normalize(candidate));
        let is_close = distance * 3 <= candidate.chars().count().max(3);
        is_close.then_some((distance, candidate))
    });
    matches.min().map(|(_, candidate)| candidate)
}

/// Whether a word is one or two edits away from a known word. Related names that only share a
/// prefix are not typos.
pub(crate) fn is_typo<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> bool {
    let is_close = |candidate: &str| matches!(strsim::damerau_levenshtein(word, candidate), 1..=2);
    word.len() <= MAX_WORD_BYTES && known.into_iter().any(is_close)
}

/// A help text for an unknown word: "did you mean", or else the list of known words.
pub fn suggest<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let known: Vec<&str> = known.into_iter().collect();
    if known.is_empty() {
        return None;
    }
    if let Some(candidate) = closest_match(word, known.iter().copied()) {
        return Some(format!("did you mean `{candidate}`?"));
    }
    let listed = &known[..known.len().min(MAX_LISTED_WORDS)];
    let ellipsis = if known.len() > MAX_LISTED_WORDS { ", …" } else { "" };
    Some(format!("expected one of: {}{ellipsis}", listed.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_redacted_in_the_source_line_and_the_message() {
        let separators = [": ", ": \"", ": @", ": *", ": !", ": {", ": ü: ", ":", " ", ": |\n   "];
        for separator in separators {
            let text = format!("env:\n\tAPI_PASSWORD{separator}Zq7xPlant9");
            let details = ProblemDetails::new("found `Zq7xPlant9`");
            let problem =
                Problem::at(Rule::BadSyntax, "f", &text, text.len() - 2..text.len(), details);
            assert_eq!(problem.message, "found `***`");
            assert!(!problem.rendered.contains("Zq7x"), "{problem}");
        }
    }

    #[test]
    fn a_line_without_a_secret_is_quoted_in_full() {
        for text in ["PARTITION_KEY: order_id", "API_PASSWORD: '{env:OTHER}'"] {
            let problem = Problem::at(Rule::BadSyntax, "f", text, 0..1, ProblemDetails::new("m"));
            assert!(problem.rendered.contains(text), "{problem}");
        }
    }

    #[test]
    fn suggests_a_close_word_or_lists_all() {
        let known = ["effects", "deliveries"];
        assert_eq!(suggest("efects", known).as_deref(), Some("did you mean `effects`?"));
        assert_eq!(
            suggest("zebra", known).as_deref(),
            Some("expected one of: effects, deliveries")
        );
        assert_eq!(suggest("zebra", []), None);
    }

    #[test]
    fn invalid_ranges_and_long_lines_are_rendered() {
        let text = "a: ü\nb";
        for range in [0..1, 3..4, 4..5, 6..7, 99..120, 5..5] {
            let problem = Problem::at(Rule::BadName, "f", text, range, ProblemDetails::new("m"));
            assert!(problem.rendered.contains("error[bad-name]: m"), "{}", problem.rendered);
        }
        let long = format!("{}x", "long ".repeat(1000));
        let problem =
            Problem::at(Rule::BadName, "f", &long, 5000..5001, ProblemDetails::new(&long));
        assert!(problem.rendered.contains("--> f:1:5001"), "{problem}");
        assert!(problem.rendered.len() < 1000 && problem.message.ends_with("long x"), "{problem}");
        let problem = Problem::at(Rule::BadName, "f", text, 6..7, ProblemDetails::new("m"));
        assert_eq!((problem.line, problem.column, problem.end), (2, 1, 2));
    }
}
