//! Writes the YAML and the comments of a drafted service file.

use crate::host::containers::compose::project::Service;
use crate::suite::loading::notation::boolean;
use crate::suite::loading::service_file::KIND;

const HEADER: &str = "\
# The options of `ackproof try` and `ackproof chaos`. Flags override them.
# `try` learns the topics, groups and databases from the service's traffic.
# Check each guess, and complete each TODO. `ackproof try --help` describes the keys.
";

pub(crate) struct Draft {
    pub text: String,
    /// The name and content of each script that a probe runs.
    pub scripts: Vec<(&'static str, &'static str)>,
    /// How many settings could not be guessed.
    pub tasks: usize,
    /// The other services that may be the consumer.
    pub alternatives: Vec<String>,
}

impl Draft {
    pub(super) fn new() -> Self {
        let text = format!("{HEADER}kind: {KIND}\n");
        Self { text, scripts: Vec::new(), tasks: 0, alternatives: Vec::new() }
    }

    pub(super) fn name_alternatives(&mut self, services: &[&Service]) {
        self.alternatives = services.iter().map(|service| service.name.clone()).collect();
        if !services.is_empty() {
            self.comment(&format!("Other candidates: {}.", self.alternatives.join(", ")));
        }
    }

    /// Starts a paragraph.
    pub(super) fn explain(&mut self, sentence: &str) {
        self.text.push('\n');
        self.comment(&format!("{sentence}."));
    }

    /// Starts a paragraph that says why the next key has its value.
    pub(super) fn guess(&mut self, reason: &str) {
        self.explain(&format!("Guess: {reason}"));
    }

    /// Starts a paragraph that the user must complete.
    pub(super) fn add_task(&mut self, task: &str) {
        self.tasks += 1;
        self.explain(&format!("TODO: {task}"));
    }

    /// A line break in a name from the project must not end the comment.
    pub(super) fn comment(&mut self, text: &str) {
        self.text += &format!("# {}\n", text.replace(char::is_control, " "));
    }

    /// Writes one value, or a list of several.
    pub(super) fn set(&mut self, key: &str, values: &[impl AsRef<str>]) {
        self.text += &format!("{key}: {}\n", value_or_list(values));
    }

    pub(super) fn enable(&mut self, key: &str) {
        self.text += &format!("{key}: true\n");
    }

    pub(super) fn set_mapping(&mut self, key: &str, entries: &[(String, Vec<String>)]) {
        self.text += &format!("{key}:\n");
        for (name, values) in entries {
            self.text += &format!("  {}: {}\n", scalar(name), value_or_list(values));
        }
    }

    /// Writes a key that has no effect until the user removes its `#`.
    pub(super) fn suggest(&mut self, key: &str, value: &str) {
        self.comment(&format!("{key}: {}", scalar(value)));
    }
}

fn value_or_list(values: &[impl AsRef<str>]) -> String {
    let scalars: Vec<String> = values.iter().map(|value| scalar(value.as_ref())).collect();
    match scalars.as_slice() {
        [single] => single.clone(),
        _ => format!("[{}]", scalars.join(", ")),
    }
}

/// Quotes a text unless every YAML parser reads it as that string.
fn scalar(text: &str) -> String {
    let is_plain_char = |c: char| c.is_ascii_alphanumeric() || "_-./".contains(c);
    let is_word =
        text.starts_with(|c: char| c.is_ascii_alphabetic()) && text.chars().all(is_plain_char);
    if is_word && boolean(text).is_none() && !text.eq_ignore_ascii_case("null") {
        text.to_owned()
    } else if text.contains(char::is_control) {
        serde_json::Value::from(text).to_string()
    } else {
        format!("'{}'", text.replace('\'', "''"))
    }
}
