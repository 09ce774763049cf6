//! Renders the reports of a command that has no cells to show: it is still running, ended with an
//! error, or searched over many runs. There is no `report.json`, which always describes cells.

use std::collections::BTreeMap;
use std::io;

use super::ci_log::{Syntax, escape_commands};
use super::junit::{self, CaseResult, SimpleCase};
use super::text::{MAX_BLOCK_CHARS, escape_block};
use super::{HTML_FILE, JUNIT_FILE, SUMMARY_FILE, html};

/// Identifies such a `summary.md` as ackproof's.
pub(crate) const SUMMARY_SIGNATURE: &str = "<!-- The result of an ackproof command. -->";

pub(crate) struct CommandResult {
    pub(crate) is_success: bool,
    pub(crate) headline: &'static str,
    /// Already redacted. Its first line is the JUnit message.
    pub(crate) text: String,
}

impl CommandResult {
    /// What the reports say until the command ends, and therefore after it was killed.
    pub(crate) fn unfinished() -> Self {
        let text = String::from("the run is still in progress, or was killed");
        Self { is_success: false, headline: "no result", text }
    }

    /// The name and content of each report file. Equal results give the same bytes.
    pub(crate) fn files(&self) -> io::Result<[(&'static str, String); 3]> {
        let text = escape_block(&self.text, MAX_BLOCK_CHARS);
        Ok([
            (JUNIT_FILE, self.junit()?),
            (SUMMARY_FILE, self.markdown(&text)),
            (HTML_FILE, html::render_text(self.headline, &text)),
        ])
    }

    fn junit(&self) -> io::Result<String> {
        let result = if self.is_success {
            CaseResult::Success
        } else {
            CaseResult::Error(self.text.clone())
        };
        let case = SimpleCase { name: String::from("result"), result };
        let suites = BTreeMap::from([(String::from("ackproof"), vec![case])]);
        junit::render_cases("ackproof", suites, &[])
    }

    /// The text is indented as a code block, so that it cannot become markup.
    fn markdown(&self, text: &str) -> String {
        let block = text.replace('\n', "\n    ");
        let page = format!("# ackproof: {}\n\n{SUMMARY_SIGNATURE}\n\n    {block}\n", self.headline);
        escape_commands(&page, Syntax::Text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_stays_text_in_every_format() {
        let text = String::from("<b>\u{0}\n::error::a");
        let result = CommandResult { text, ..CommandResult::unfinished() };
        let [(_, junit), (_, summary), (_, page)] = result.files().expect("reports");
        assert!(junit.contains(r#"<error message="&lt;b&gt;\u{0}""#), "{junit}");
        assert!(summary.ends_with("\n\n    <b>\\u{0}\n    \\::error::a\n"), "{summary}");
        assert!(page.contains(r"&lt;b&gt;\u{0}"), "{page}");
    }
}
