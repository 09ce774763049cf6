//! The source map of an expanded text. It maps every byte back to a file as its author wrote it,
//! so that problems are shown there.

use std::ops::Range;
use std::sync::Arc;

use crate::suite::loading::problem::{LineIndex, Problem, ProblemDetails};
use crate::suite::validation::rule::Rule;

/// A file as its author wrote it.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct OriginalFile {
    /// The path that problems show.
    pub(super) display: String,
    pub(super) text: String,
    lines: LineIndex,
}

impl OriginalFile {
    pub(super) fn new(display: &str, text: &str) -> Self {
        Self { display: display.to_owned(), text: text.to_owned(), lines: LineIndex::new(text) }
    }

    pub(super) fn problem(
        &self,
        rule: Rule,
        range: &Range<usize>,
        message: &str,
        help: Option<&str>,
    ) -> Problem {
        let details = ProblemDetails::new(message).help(help.map(str::to_owned));
        Problem::at_indexed(rule, &self.display, &self.text, &self.lines, range.clone(), details)
    }

    fn file_and_line(&self, offset: usize) -> String {
        format!("{}:{}", self.display, self.lines.line_at(offset).0)
    }
}

/// A text to parse, with the origin of each of its parts.
#[derive(Debug, Clone)]
pub(in crate::suite) struct MappedText {
    text: String,
    segments: Vec<Segment>,
    /// The text that this one was rewritten from. It replaces `segments`.
    base: Option<(Box<MappedText>, Vec<TokenMapping>)>,
}

/// Maps a token of a rewritten text to the base text.
#[derive(Debug, Clone)]
pub(in crate::suite) struct TokenMapping {
    pub(in crate::suite) start: usize,
    pub(in crate::suite) base_range: Range<usize>,
    /// The alias or merge key that refers to the token in the base text.
    pub(in crate::suite) alias_offset: Option<usize>,
}

#[derive(Debug, Clone)]
struct Segment {
    /// The offset in the expanded text.
    start: usize,
    file: Arc<OriginalFile>,
    /// The range of `file` that the segment copies or replaces.
    range: Range<usize>,
    origin: Origin,
}

#[derive(Debug, Clone)]
pub(super) enum Origin {
    Verbatim,
    /// Text that the expansion adds, such as the dash between two copies of a scenario.
    Generated,
    /// A variable's value, with a note for the problems on its line.
    Value(String),
}

impl MappedText {
    pub(super) fn new() -> Self {
        Self { text: String::new(), segments: Vec::new(), base: None }
    }

    /// A file that is parsed as written.
    pub(in crate::suite) fn unchanged(display: &str, text: &str) -> Self {
        Self::masked(display, text, text.to_owned())
    }

    /// A file that is parsed as `masked`, which has the same length as `text`.
    pub(super) fn masked(display: &str, text: &str, masked: String) -> Self {
        let file = Arc::new(OriginalFile::new(display, text));
        let segment = Segment { start: 0, file, range: 0..text.len(), origin: Origin::Verbatim };
        Self { text: masked, segments: vec![segment], base: None }
    }

    /// Another text whose problems are reported at the positions of this one.
    pub(in crate::suite) fn rewritten(&self, text: String, tokens: Vec<TokenMapping>) -> Self {
        Self { text, segments: Vec::new(), base: Some((Box::new(self.clone()), tokens)) }
    }

    pub(in crate::suite) fn text(&self) -> &str {
        &self.text
    }

    pub(super) fn push_verbatim(&mut self, file: &Arc<OriginalFile>, range: Range<usize>) {
        let Some(text) = file.text.get(range.clone()) else { return };
        self.push(file, range, text, Origin::Verbatim);
    }

    /// Appends a text whose problems are shown at `range`.
    pub(super) fn push(
        &mut self,
        file: &Arc<OriginalFile>,
        range: Range<usize>,
        text: &str,
        origin: Origin,
    ) {
        if !text.is_empty() {
            let start = self.text.len();
            self.segments.push(Segment { start, file: Arc::clone(file), range, origin });
            self.text.push_str(text);
        }
    }

    /// A problem at a range of this text, shown in the original file. `alias_offset` is the
    /// position of an alias or merge key that refers to the range.
    pub(in crate::suite) fn problem(
        &self,
        rule: Rule,
        range: Range<usize>,
        alias_offset: Option<usize>,
        details: ProblemDetails,
    ) -> Problem {
        if let Some((base, tokens)) = &self.base
            && let Some(token) = tokens.iter().rfind(|token| token.start <= range.start)
        {
            return base.problem(rule, token.base_range.clone(), token.alias_offset, details);
        }
        let Some((file, file_range)) = self.original_range(&range) else {
            return Problem::at(rule, "", &self.text, range, details);
        };
        let mut notes = self.value_notes_on_line(range.start);
        if let Some(alias_line) = alias_offset.and_then(|offset| self.file_and_line(offset))
            && alias_line != file.file_and_line(file_range.start)
        {
            notes.push(format!("used at {alias_line}"));
        }
        let problem =
            Problem::at_indexed(rule, &file.display, &file.text, &file.lines, file_range, details);
        notes.iter().fold(problem, |problem, note| problem.with_note(note))
    }

    /// The original `file:line` of an offset in this text.
    pub(in crate::suite) fn file_and_line(&self, offset: usize) -> Option<String> {
        let (file, range) = self.original_range(&(offset..offset))?;
        Some(file.file_and_line(range.start))
    }

    fn original_range(&self, range: &Range<usize>) -> Option<(&Arc<OriginalFile>, Range<usize>)> {
        let (first, start) = self.original_offset(range.start)?;
        let start = match first.origin {
            Origin::Verbatim => start,
            Origin::Generated | Origin::Value(_) => first.range.start,
        };
        if range.end <= range.start {
            return Some((&first.file, start..start));
        }
        let (last, end) = self.original_offset(range.end - 1)?;
        let end = match last.origin {
            Origin::Verbatim => end + 1,
            Origin::Generated | Origin::Value(_) => last.range.end,
        };
        // A range across two copies or two files is cut at the end of its first segment.
        let is_contiguous = Arc::ptr_eq(&first.file, &last.file) && end >= start;
        Some((&first.file, start..if is_contiguous { end } else { first.range.end }))
    }

    /// The segment at an offset, and the corresponding offset in its file.
    fn original_offset(&self, offset: usize) -> Option<(&Segment, usize)> {
        let started = self.segments.partition_point(|segment| segment.start <= offset);
        let segment = self.segments.get(started.checked_sub(1)?)?;
        let file_offset = segment.range.start + (offset - segment.start);
        Some((segment, file_offset.min(segment.range.end)))
    }

    fn value_notes_on_line(&self, offset: usize) -> Vec<String> {
        let offset = offset.min(self.text.len());
        let previous_break = self.text.get(..offset).and_then(|before| before.rfind('\n'));
        let next_break = self.text.get(offset..).and_then(|after| after.find('\n'));
        let line_start = previous_break.map_or(0, |newline| newline + 1);
        let line_end = next_break.map_or(self.text.len(), |distance| offset + distance);
        let first = self.segments.partition_point(|segment| segment.start < line_start);
        let mut notes: Vec<String> = Vec::new();
        for segment in self.segments[first..].iter().take_while(|next| next.start < line_end) {
            if let Origin::Value(note) = &segment.origin
                && !notes.contains(note)
            {
                notes.push(note.clone());
            }
        }
        notes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_byte_maps_back_to_its_file() {
        let file_a = Arc::new(OriginalFile::new("a", "x: ${n} y\nz"));
        let file_b = Arc::new(OriginalFile::new("b", "- ü"));
        let mut mapped = MappedText::new();
        mapped.push_verbatim(&file_a, 0..3);
        mapped.push(&file_a, 3..7, "12345", Origin::Value("`${n}` is `12345`".to_owned()));
        mapped.push_verbatim(&file_a, 7..10);
        mapped.push(&file_a, 0..1, "- ", Origin::Generated);
        mapped.push_verbatim(&file_b, 2..4);
        assert_eq!(mapped.text(), "x: 12345 y\n- ü");
        let original = |range: Range<usize>| {
            let (file, range) = mapped.original_range(&range).unwrap();
            (file.display.as_str(), range)
        };
        assert_eq!(original(0..1), ("a", 0..1));
        assert_eq!(original(3..8), ("a", 3..7));
        assert_eq!(original(5..6), ("a", 3..7));
        assert_eq!(original(3..10), ("a", 3..9));
        assert_eq!(original(9..10), ("a", 8..9));
        assert_eq!(original(13..15), ("b", 2..4));
        assert_eq!(original(15..15), ("b", 4..4));
        assert_eq!(original(9..15), ("a", 8..10), "a range stays in its first file");
        let shown =
            mapped.problem(Rule::BadName, 9..10, Some(13), ProblemDetails::new("m")).rendered;
        assert!(shown.contains("--> a:1:9\n") && shown.contains("x: ${n} y"), "{shown}");
        assert!(shown.contains("= note: `${n}` is `12345`"), "{shown}");
        assert!(shown.contains("= note: used at b:1"), "{shown}");
    }
}
