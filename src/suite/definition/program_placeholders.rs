//! The placeholders of a program's settings, and the check that each stands where it is replaced.

use super::program::ProgramSpec;
use super::template::{self, TIME_PLACEHOLDERS};

const STATE_DIR: &str = "state_dir";

/// Placeholders of commands and environment variables.
pub(crate) const COMMAND_PLACEHOLDERS: [&str; 17] = [
    "broker",
    "broker_host",
    "broker_port",
    "topic",
    "group",
    "dlq",
    "output",
    "worker",
    "port",
    "database",
    "jdbc_url",
    "database_host",
    "database_port",
    "database_name",
    "database_user",
    "database_password",
    STATE_DIR,
];

impl ProgramSpec {
    /// The arguments and variables of its own processes.
    fn process_texts(&self) -> impl Iterator<Item = &String> {
        self.command.iter().chain(&self.migrate).chain(self.env.values())
    }

    /// The templates of its messages, as far as they are not in a `samples_file`.
    fn message_texts(&self) -> impl Iterator<Item = &String> {
        let of_samples = self.samples.iter().flat_map(|sample| sample.texts());
        self.message.iter().chain(&self.poison).chain(of_samples)
    }

    fn request_texts(&self) -> impl Iterator<Item = &String> {
        self.request_lines().chain(self.request_headers.values())
    }

    pub(crate) fn uses_message_time(&self) -> bool {
        let texts = self.message_texts().chain(self.request_texts());
        texts.flat_map(|text| template::names(text)).any(|name| TIME_PLACEHOLDERS.contains(&name))
    }

    pub(crate) fn uses_state_dir(&self) -> bool {
        self.process_texts().flat_map(|text| placeholders(text)).any(|name| name == STATE_DIR)
    }

    /// Describes the first placeholder that would not work. Unknown ones count only if `is_strict`.
    pub(super) fn placeholders_error(&self, is_strict: bool) -> Option<String> {
        if is_strict && let Some((name, known)) = self.first_unknown_placeholder() {
            let known = known.join("}, {");
            return Some(format!("unknown placeholder `{{{name}}}`: expected one of {{{known}}}"));
        }
        // The engine may not see the runner's files, so no directory of the host is mounted.
        (!self.runs_on_host() && self.uses_state_dir()).then(|| {
            String::from(
                "`{state_dir}` needs a command on the host: give a container a volume in its \
                 Compose file",
            )
        })
    }

    /// The name of the first unknown placeholder, and the names that are valid in its place.
    fn first_unknown_placeholder(&self) -> Option<(&str, &'static [&'static str])> {
        // An argument with spaces can be a script, which has braces of its own.
        let arguments = self.command.iter().chain(&self.migrate);
        let arguments = arguments.chain(self.store_commands().flatten());
        let arguments = arguments.filter(|argument| !argument.contains(char::is_whitespace));
        // This one is replaced before the others, when a unit starts.
        let registry = self.registry.as_ref().map(|_| "registry");
        let names = self.topic_names().chain(&self.group);
        first_unknown(arguments.chain(self.env.values()), &COMMAND_PLACEHOLDERS, registry)
            .or_else(|| first_unknown(names, &["topic", "group"], None))
    }
}

fn first_unknown<'a>(
    templates: impl Iterator<Item = &'a String>,
    known: &'static [&'static str],
    also_known: Option<&str>,
) -> Option<(&'a str, &'static [&'static str])> {
    let mut names = templates.flat_map(|template| placeholders(template));
    names.find(|name| !known.contains(name) && also_known != Some(*name)).map(|name| (name, known))
}

/// The names in `{name}`, except in `${name}`, `%{name}` and `{{name}}`, which other tools expand.
fn placeholders(template: &str) -> impl Iterator<Item = &str> {
    template.match_indices('{').filter_map(|(offset, _)| {
        let (name, _) = template[offset + 1..].split_once('}')?;
        let is_name = name.starts_with(|c: char| c.is_ascii_alphabetic())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_' || c == '-');
        (is_name && !template[..offset].ends_with(['$', '%', '{'])).then_some(name)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn program(keys: Value) -> ProgramSpec {
        serde_json::from_value(keys).expect("a program")
    }

    #[test]
    fn only_a_command_on_the_host_has_a_state_directory() {
        let env = json!({"STATE": "{state_dir}/rocksdb"});
        let on_host = program(json!({"env": env, "compose": {"files": ["compose.yaml"]}}));
        assert!(on_host.uses_state_dir());
        assert_eq!(on_host.placeholders_error(true), None);
        let compose = json!({"files": ["compose.yaml"], "service": "app"});
        for keys in [json!({"env": env, "image": "app"}), json!({"env": env, "compose": compose})] {
            let error = program(keys).placeholders_error(false).expect("an error");
            assert!(error.starts_with("`{state_dir}` needs a command on the host"), "{error}");
        }
        assert!(!program(json!({"command": ["sh", "-c", "run ${state_dir}"]})).uses_state_dir());
    }
}
