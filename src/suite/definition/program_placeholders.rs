//! The placeholders of a program's settings, and the check that each stands where it is replaced.

use super::program::ServiceSpec;
use super::request::RequestLine;
use super::template::{self, TIME_PLACEHOLDERS};
use super::template::{COMMAND_PLACEHOLDERS, MESSAGE_PLACEHOLDERS, REGISTRY};

const STATE_DIR: &str = "state_dir";

/// The placeholders that work in the same places.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Message,
    Command,
    Env,
    Http,
    Setup,
    Container,
}

impl Kind {
    fn of(name: &str) -> Option<Self> {
        match name.split_once(':').map(|(prefix, _)| prefix) {
            Some("env") => Some(Self::Env),
            Some("http") => Some(Self::Http),
            Some("setup") => Some(Self::Setup),
            Some("container") => Some(Self::Container),
            None if MESSAGE_PLACEHOLDERS.contains(&name) => Some(Self::Message),
            None if COMMAND_PLACEHOLDERS.contains(&name) || name == REGISTRY => Some(Self::Command),
            _ => None,
        }
    }

    fn places(self) -> &'static str {
        match self {
            Self::Message => "messages and requests",
            Self::Command => "commands, variables, and set-up and start requests",
            Self::Env | Self::Http => "commands, variables and HTTP requests",
            Self::Setup => "HTTP requests",
            Self::Container => "probes and the reset command",
        }
    }
}

/// Describes the first placeholder of a `refused` kind, which would stay in `place` as text.
pub(crate) fn misplaced(text: &str, place: &str, refused: &[Kind]) -> Option<String> {
    names_in_braces(text).find_map(|name| {
        let kind = Kind::of(name).filter(|kind| refused.contains(kind))?;
        Some(format!("`{{{name}}}` is not replaced in {place}: it works in {}", kind.places()))
    })
}

impl ServiceSpec {
    /// The arguments and variables of its own processes.
    pub(super) fn process_texts(&self) -> impl Iterator<Item = &String> {
        self.command.iter().chain(&self.migrate).chain(self.env.values())
    }

    /// The templates of its messages, as far as they are not in a `samples_file`.
    fn message_texts(&self) -> impl Iterator<Item = &String> {
        let of_samples = self.samples.iter().flat_map(|sample| sample.texts());
        self.message.iter().chain(&self.poison).chain(of_samples)
    }

    pub(super) fn request_texts(&self) -> impl Iterator<Item = &String> {
        self.request_lines().chain(self.request_headers.values())
    }

    pub(crate) fn fill_registry(&mut self) {
        let Some(url) = self.registry.clone() else { return };
        let fill = |text: &mut String| {
            *text = super::program::fill_placeholders(text, &[(REGISTRY, url.as_str())]);
        };
        self.command.iter_mut().chain(&mut self.migrate).for_each(fill);
        self.env.values_mut().chain(self.request_headers.values_mut()).for_each(fill);
        self.store_commands_mut().flatten().for_each(fill);
        self.request_lines_mut().for_each(fill);
    }

    pub(crate) fn uses_message_time(&self) -> bool {
        let texts = self.message_texts().chain(self.request_texts());
        texts.flat_map(|text| template::names(text)).any(|name| TIME_PLACEHOLDERS.contains(&name))
    }

    /// The engine may not see the runner's files, so no directory of the host is mounted.
    pub(crate) fn uses_state_dir(&self) -> bool {
        self.runs_on_host() && self.names_state_dir()
    }

    fn names_state_dir(&self) -> bool {
        let texts = self.process_texts().chain(self.request_texts());
        texts.flat_map(|text| placeholders(text)).any(|name| name == STATE_DIR)
    }

    /// Describes the first unknown placeholder, if `is_strict`.
    pub(super) fn placeholders_error(&self, is_strict: bool) -> Option<String> {
        let (name, known) = self.first_unknown_placeholder().filter(|_| is_strict)?;
        let known = known.join("}, {");
        Some(format!("unknown placeholder `{{{name}}}`: expected one of {{{known}}}"))
    }

    /// Describes placeholders that stay text. Misplaced ones count only if `is_strict`.
    pub(crate) fn placeholder_warnings(&self, is_strict: bool) -> Vec<String> {
        let mut warnings = Vec::from_iter(self.misplaced_placeholder().filter(|_| is_strict));
        if self.names_state_dir() && !self.uses_state_dir() {
            warnings.push(String::from(
                "`{state_dir}` is not replaced in a container: to keep its state, give it a \
                 volume in a Compose file",
            ));
        }
        warnings
    }

    fn misplaced_placeholder(&self) -> Option<String> {
        self.misplaced_in_settings().or_else(|| self.misplaced_in_requests())
    }

    fn misplaced_in_settings(&self) -> Option<String> {
        use Kind::{Command, Container, Env, Http, Message, Setup};
        let arguments = self.command.iter().chain(&self.migrate);
        let arguments = Vec::from_iter(arguments.chain(self.store_commands().flatten()));
        let names = self.database_name.iter().chain(&self.database_user).chain(&self.image);
        let places: [(Vec<&String>, &str, &[Kind]); 4] = [
            (arguments, "a command", &[Setup]),
            (self.env.values().collect(), "a variable", &[Setup, Container]),
            (self.topic_names().collect(), "a topic's name", &[Env, Http, Setup, Container]),
            (
                names.collect(),
                "the name of a database, user or image",
                &[Message, Command, Env, Http, Setup, Container],
            ),
        ];
        places.into_iter().find_map(|(texts, place, refused)| {
            texts.into_iter().find_map(|text| misplaced(text, place, refused))
        })
    }

    /// An event can go to any instance, so it has no placeholder of a process.
    fn misplaced_in_requests(&self) -> Option<String> {
        let mut texts: Vec<(&str, bool)> = Vec::new();
        for text in self.request_lines() {
            let Ok(line) = RequestLine::parse(text) else { continue };
            if let Some(name) = placeholders(line.path()).find(|name| Kind::of(name).is_none()) {
                return Some(format!("unknown placeholder `{{{name}}}` in the path of a request"));
            }
            let is_event = self.request.as_ref() == Some(text);
            texts.extend([(line.target, is_event), (line.body, is_event)]);
        }
        for value in self.request_headers.values() {
            texts.push((value.as_str(), self.request.is_some()));
        }
        texts.into_iter().find_map(|(text, is_event)| {
            if is_event {
                misplaced(text, "the request of an event", &[Kind::Command, Kind::Container])
            } else if self.registry.is_none() && placeholders(text).any(|name| name == REGISTRY) {
                Some(String::from("a request has `{registry}`, but no registry is set"))
            } else {
                misplaced(text, "a request", &[Kind::Container])
            }
        })
    }

    /// The name of the first unknown placeholder, and the names that are valid in its place.
    fn first_unknown_placeholder(&self) -> Option<(&str, &'static [&'static str])> {
        // An argument with spaces can be a script, which has braces of its own.
        let arguments = self.command.iter().chain(&self.migrate);
        let arguments = arguments.chain(self.store_commands().flatten());
        let arguments = arguments.filter(|argument| !argument.contains(char::is_whitespace));
        // This one is replaced before the others, when a unit starts.
        let registry = self.registry.as_ref().map(|_| REGISTRY);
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

/// The names in `{name}` and `{kind:NAME}`, except in `${…}`, `%{…}` and `{{…}}`, which other tools
/// expand.
fn names_in_braces(template: &str) -> impl Iterator<Item = &str> {
    template.match_indices('{').filter_map(|(offset, _)| {
        let (name, _) = template[offset + 1..].split_once('}')?;
        (is_name(name) && !template[..offset].ends_with(['$', '%', '{'])).then_some(name)
    })
}

/// Whether a placeholder can have this text between its braces.
pub(crate) fn is_name(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphabetic())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "_-:.".contains(c))
}

/// Only the names in `{name}`.
fn placeholders(template: &str) -> impl Iterator<Item = &str> {
    names_in_braces(template).filter(|name| !name.contains([':', '.']))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::suite::definition::program::tests::program;

    #[test]
    fn a_placeholder_that_would_stay_text_is_found_but_is_no_error() {
        let event = "POST http://localhost:{port}/orders";
        for (keys, expected) in [
            (json!({"command": ["run", "{setup:data.id}"]}), "not replaced in a command"),
            (json!({"env": {"ID": "{container:db}"}}), "not replaced in a variable"),
            (json!({"outputs": ["{env:OUT}"]}), "not replaced in a topic's name"),
            (json!({"database_name": "{topic}"}), "not replaced in the name of a database"),
            (json!({"request": format!("{event}?to={{topic}}")}), "in the request of an event"),
            (json!({"request": event, "request_headers": {"a": "{group}"}}), "of an event"),
            (json!({"start_requests": [format!("{event}/{{id}}")]}), "unknown placeholder `{id}`"),
            (json!({"setup_requests": [format!("{event} {{registry}}")]}), "no registry is set"),
        ] {
            let program = program(keys);
            let problem = program.misplaced_placeholder().expect(expected);
            assert!(problem.contains(expected), "{problem}");
            assert_eq!(program.placeholders_error(true), None);
        }
    }

    #[test]
    fn a_set_up_request_takes_the_placeholders_of_a_command_beside_text() {
        let body = r#"{"topics":"{topic}","url":"{jdbc_url}","table":"${topic}","hi":"{name}"}"#;
        let keys = json!({
            "request": "POST http://localhost:{port}/orders/{key}?at={now}&to={http:pay}",
            "setup_requests": [format!("PUT http://localhost:{{port}}/{{group}} {body}")],
        });
        assert_eq!(program(keys).misplaced_placeholder(), None);
    }

    #[test]
    fn only_a_command_on_the_host_has_a_state_directory() {
        let env = json!({"STATE": "{state_dir}/rocksdb"});
        let on_host = program(json!({"env": env, "compose": {"files": ["compose.yaml"]}}));
        assert!(on_host.uses_state_dir());
        assert!(on_host.placeholder_warnings(true).is_empty());
        let compose = json!({"files": ["compose.yaml"], "service": "app"});
        for keys in [json!({"env": env, "image": "app"}), json!({"env": env, "compose": compose})] {
            let in_container = program(keys);
            assert!(!in_container.uses_state_dir());
            assert_eq!(in_container.placeholders_error(true), None);
            assert_eq!(in_container.placeholder_warnings(false).len(), 1);
        }
        assert!(!program(json!({"command": ["sh", "-c", "run ${state_dir}"]})).uses_state_dir());
    }
}
