//! Finds the up sections of a migration file, and splits them into statements.

use super::files::{SqlFile, comments};
use super::tools::Tool;
use super::warning::{Fallback, Warning};
use super::{Problem, pattern};
use crate::servers::effects::postgres::sql_script::{Statement, split};

/// A comment that some tool may take as the start of a down section: a few words, one of which
/// means "down". A remark in parentheses may follow.
const POSSIBLE_DOWN_MARKER: &str = r"(?ix)^--[\s-]*down\s+migration
    |^(?:--|/\*)[\W_]*(?:[a-z0-9]+[\W_]+){0,3}(?:[0-9]+|migrat[a-z]+)?
    (?:downs?|downgrade|undo|rollback|revert)(?:[\W_]+[a-z0-9]+){0,2}[\W_]*(?:\(.*)?$";
/// Such a comment may also describe a forward change, as in `-- Revert the index`.
const PROSE: &str = r"(?i)^--\s*[a-z]\w*(?: \w+){2,}\.?$";
const NAMES_SECTION: &str = r"(?i)migrat|script|section|changes|above|below|here";
/// Statements that can come before the first `DROP` of a down section.
const PREPARES: &str = r"(?i)^(?:BEGIN|START|SET|LOCK|SELECT|INSERT|UPDATE|REVOKE|COMMENT|DO)\b";
const UNDOES: &str = r"(?is)^(?:DROP|DELETE|TRUNCATE|ALTER\s.*\s(?:DROP|RENAME))\s";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// The text before the first marker.
    Leading,
    Up,
    Down,
}

struct Section<'a> {
    kind: Kind,
    first_line: usize,
    text: &'a str,
}

/// The statements of each section that the tool runs when it migrates forward.
pub(super) fn up_sections(
    tool: &Tool,
    file: &SqlFile,
    warnings: &mut Vec<Warning>,
) -> Result<Vec<Vec<Statement>>, Problem> {
    let path = &file.path;
    let rewritten = tool.rewrite.map(|rewrite| rewrite(&file.text)).transpose();
    let rewritten = rewritten.map_err(|problem| problem.in_file(path))?;
    let text = rewritten.as_deref().unwrap_or(&file.text);
    for (line, comment) in comments(text) {
        if let Some(directive) = tool.unsupported.and_then(|source| pattern(source).find(comment)) {
            let name = directive.as_str().to_owned();
            let problem = Problem::Directive { path: path.clone(), line, tool: tool.name, name };
            warnings.push(Fallback::ApplyAsWritten.because(problem));
        }
    }
    let sections = cut_at_markers(tool, text);
    let has_up_marker = sections.iter().any(|section| section.kind == Kind::Up);
    let mut forward = Vec::new();
    for Section { kind, first_line, text } in sections {
        if kind == Kind::Down && (has_up_marker || tool.up.is_none()) {
            continue;
        }
        let statements = split(path, text, first_line)?;
        let Some(line) = statements.first().map(|statement| statement.line) else { continue };
        // Depending on the tool, such statements run, are ignored or are an error.
        if kind == Kind::Down {
            let problem = Problem::NoUpSection { path: path.clone(), line };
            warnings.push(Fallback::LeaveOut.because(problem));
            continue;
        }
        if kind == Kind::Leading && has_up_marker {
            let problem = Problem::BeforeFirstSection { path: path.clone(), line, tool: tool.name };
            warnings.push(Fallback::ApplyAsWritten.because(problem));
        }
        if tool.is_generic {
            warnings.extend(check_down_markers(path, text, first_line, &statements)?);
        }
        forward.push(statements);
    }
    Ok(forward)
}

/// Like the tools, this goes by lines and ignores quotes.
fn cut_at_markers<'a>(tool: &Tool, text: &'a str) -> Vec<Section<'a>> {
    let mut sections = Vec::new();
    let mut kind = Kind::Leading;
    let mut first_line = 1;
    let mut start = 0;
    let mut offset = 0;
    for (index, line) in text.split_inclusive('\n').enumerate() {
        if let Some(next_kind) = marker(tool, line.trim()) {
            sections.push(Section { kind, first_line, text: &text[start..offset] });
            kind = next_kind;
            first_line = index + 2;
            start = offset + line.len();
        }
        offset += line.len();
    }
    sections.push(Section { kind, first_line, text: &text[start..] });
    sections
}

fn marker(tool: &Tool, line: &str) -> Option<Kind> {
    let is_match = |source: &'static str| pattern(source).is_match(line);
    if tool.up.is_some_and(is_match) {
        return Some(Kind::Up);
    }
    tool.down.is_some_and(is_match).then_some(Kind::Down)
}

/// Refuses a comment such as `-- down` between statements, if the statements after it undo
/// something or the text has the same comment with "up". Prose only gets a warning.
fn check_down_markers(
    path: &str,
    text: &str,
    first_line: usize,
    statements: &[Statement],
) -> Result<Vec<Warning>, Problem> {
    let lines = || text.lines().map(str::trim);
    let has_up_twin = |marker: &str| {
        let twin = marker.to_ascii_lowercase().replace("down", "up");
        !twin.eq_ignore_ascii_case(marker) && lines().any(|line| line.eq_ignore_ascii_case(&twin))
    };
    let possible_marker = pattern(POSSIBLE_DOWN_MARKER);
    let markers = (first_line..).zip(lines()).filter(|(_, line)| possible_marker.is_match(line));
    let mut warnings = Vec::new();
    for (line, marker) in markers {
        let (before, after) = statements.split_at(statements.partition_point(|s| s.line < line));
        let is_inside = before.last().is_some_and(|s| s.line + s.sql.matches('\n').count() >= line);
        if is_inside || after.is_empty() {
            continue;
        }
        let next = after.iter().find(|statement| !pattern(PREPARES).is_match(&statement.sql));
        let undoes = next.is_some_and(|statement| pattern(UNDOES).is_match(&statement.sql));
        if (undoes && !before.is_empty()) || has_up_twin(marker) {
            let problem = Problem::PossibleDownSection { path: path.to_owned(), line };
            let is_prose =
                pattern(PROSE).is_match(marker) && !pattern(NAMES_SECTION).is_match(marker);
            if !is_prose || has_up_twin(marker) {
                return Err(problem);
            }
            warnings.push(Fallback::ApplyAsWritten.because(problem));
        }
    }
    Ok(warnings)
}
