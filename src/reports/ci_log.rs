//! Keeps printed text from acting as a command of a CI system, which reads its commands from the
//! log of a job. It applies everywhere, because a container or a wrapper hides the CI variables.

use std::fmt::Write;

use super::console::Style;
use crate::names::OUTCOMES;

/// What starts a command of GitHub Actions, or a heading of Buildkite, at the start of a line.
const LINE_COMMANDS: [&str; 5] = ["::", "--- ", "+++ ", "~~~ ", "^^^ "];

/// The language of a text, which decides how a character is escaped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Syntax {
    /// Plain text or Markdown.
    Text,
    /// JSON, or YAML with JSON's strings. The values stay the same.
    Json,
    /// The values stay the same.
    Xml,
    /// One of ackproof's own GitHub commands on each line.
    GithubAnnotations,
}

/// Escapes one character of each command. Escaping the result again changes nothing.
pub(crate) fn escape_commands(text: &str, syntax: Syntax) -> String {
    let mut escaped = String::with_capacity(text.len());
    for line in text.split_inclusive('\n') {
        let line_command = find_line_command(line).filter(|_| syntax != Syntax::GithubAnnotations);
        for (index, c) in line.char_indices() {
            let is_in_command = match c {
                '\n' | '\t' => false,
                // Alone, it starts a new line for the CI system.
                '\r' => &line[index..] != "\r\n",
                // GitLab, Jenkins and Buildkite have commands in escape sequences.
                '\u{1b}' => strip_colour(&line[index..]).is_none(),
                // `##[`, `##vso[` and `##teamcity[` count anywhere in a line.
                '[' => line[..index].trim_end_matches(char::is_alphabetic).ends_with("##"),
                _ => c.is_control() || line_command == Some(index),
            };
            if is_in_command {
                push_escaped(&mut escaped, c, syntax);
            } else {
                escaped.push(c);
            }
        }
    }
    escaped
}

/// The index of a line's command. CI systems skip spaces before it, and some skip colours and
/// invisible characters too.
fn find_line_command(line: &str) -> Option<usize> {
    let is_skipped = |c: char| c.is_whitespace() || !c.is_ascii();
    let mut rest = line.trim_start_matches(is_skipped);
    while let Some(after_colour) = strip_colour(rest) {
        rest = after_colour.trim_start_matches(is_skipped);
    }
    LINE_COMMANDS.iter().any(|start| rest.starts_with(*start)).then_some(line.len() - rest.len())
}

/// The text after a leading colour sequence that ackproof uses itself.
fn strip_colour(text: &str) -> Option<&str> {
    let (code, rest) = text.strip_prefix("\u{1b}[")?.split_once('m')?;
    (code == "0" || OUTCOMES.map(Style::colour_code).contains(&code)).then_some(rest)
}

fn push_escaped(text: &mut String, c: char, syntax: Syntax) {
    let _ = match syntax {
        Syntax::Json => write!(text, "\\u{:04x}", u32::from(c)),
        Syntax::Xml => write!(text, "&#{};", u32::from(c)),
        _ if c.is_control() => write!(text, "{}", c.escape_default()),
        _ => write!(text, "\\{c}"),
    };
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::Outcome;

    #[test]
    fn the_commands_of_each_ci_system_become_text() {
        for (text, expected) in [
            ("log:\n \t::error::a", "log:\n \t\\::error::a"),
            ("\u{a0}\u{200b}::add-mask::a", "\u{a0}\u{200b}\\::add-mask::a"),
            ("\u{1b}[0m ::error::a", "\u{1b}[0m \\::error::a"),
            ("50%\r::error::a\r\n::group::b", "50%\\r::error::a\r\n\\::group::b"),
            ("a ##[error]b ###[group]", r"a ##\[error]b ###\[group]"),
            ("a ##vso[task.complete]", r"a ##vso\[task.complete]"),
            ("a ##teamcity[buildStop]", r"a ##teamcity\[buildStop]"),
            ("section_start:1:a\r\u{1b}[0K", r"section_start:1:a\r\u{1b}[0K"),
            ("\u{1b}[8mha:AAAA", r"\u{1b}[8mha:AAAA"),
            ("--- a\n+++ b\n~~~ c\n^^^ +++", "\\--- a\n\\+++ b\n\\~~~ c\n\\^^^ +++"),
        ] {
            assert_eq!(escape_commands(text, Syntax::Text), expected);
            assert_eq!(escape_commands(expected, Syntax::Text), expected);
        }
    }

    #[test]
    fn other_text_and_our_own_colours_are_unchanged() {
        let coloured = Style::Coloured.paint(Outcome::Fail, "FAIL");
        for text in
            ["## Title [a]\n---\n", "std::io a[0]\tgröße", " --> a.yaml:1", coloured.as_str()]
        {
            assert_eq!(escape_commands(text, Syntax::Text), text);
        }
    }

    #[test]
    fn data_keeps_its_values() {
        let value = "\\##[a] ##vso[b]\n::error::c\u{85}";
        let json = serde_json::to_string(value).expect("JSON");
        let json = escape_commands(&json, Syntax::Json);
        assert!(!json.contains('['), "{json}");
        assert_eq!(serde_json::from_str::<String>(&json).expect("JSON"), value);

        let xml = escape_commands("<a>##[b]\n::c::</a>", Syntax::Xml);
        assert_eq!(xml, "<a>##&#91;b]\n&#58;:c::</a>");
    }

    #[test]
    fn an_annotation_keeps_only_its_own_command() {
        let annotation = escape_commands("::error file=a::##[b]", Syntax::GithubAnnotations);
        assert_eq!(annotation, r"::error file=a::##\[b]");
    }
}
