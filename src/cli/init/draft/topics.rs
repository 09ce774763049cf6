//! Guesses a service's topics and group from its variables, or else from its source code.

use std::sync::LazyLock;

use regex::Regex;

use super::messages::TopicSchema;
use super::{Draft, Subject, has_word, is_credential, words};

const DLQ_WORDS: [&str; 4] = ["dlq", "dlt", "dead", "deadletter"];
const INPUT_WORDS: [&str; 6] = ["in", "input", "inbound", "source", "consume", "consumer"];
const OUTPUT_WORDS: [&str; 12] = [
    "out", "output", "outbound", "outbox", "reply", "response", "result", "produce", "producer",
    "publish", "sink", "target",
];
/// A variable with one of these is a setting of a topic or group, and not its name.
const SETTING_WORDS: [&str; 8] =
    ["prefix", "suffix", "pattern", "type", "protocol", "instance", "position", "strategy"];
/// Topics with such a name usually have the data that the events of another topic refer to.
const REFERENCE_WORDS: [&str; 6] = ["customer", "user", "account", "product", "profile", "catalog"];

/// The quoted names after `subscribe(`, `topics =` or `KafkaConsumer(`, as most clients write them.
static SUBSCRIPTION: LazyLock<Regex> = LazyLock::new(|| {
    let start = r"(?:subscribe\w*\s*\(|\btopics\s*[=:])[\w\s.:({\[\]]*?|KafkaConsumer\(\s*";
    let names = r#"((?:["'][\w./:-]+["'][\s,]*)+)"#;
    Regex::new(&format!("(?i)(?:{start}){names}")).expect("a constant pattern")
});
static GROUP: LazyLock<Regex> = LazyLock::new(|| {
    let name = r"(?i)(?:group[._-]?id(?:_config)?|subscription_?name)";
    Regex::new(&format!(r#"{name}["']?\s*[:=,(]\s*["']([\w.-]+)["']"#)).expect("a constant pattern")
});
/// A setting's default such as `topic_orders: str = "orders"`, without its closing quote.
static DEFAULT: LazyLock<Regex> = LazyLock::new(|| {
    let name = r"\w*(?:topic|group|subscription)\w*";
    let value = r#"(?:Field\(\s*(?:default\s*=\s*)?)?["'][\w./:-]+"#;
    Regex::new(&format!(r#"(?im)^\s*({name}: *str *= *{value})["']"#)).expect("a constant pattern")
});

/// A guessed name, and the variable or file that has it.
#[derive(Clone)]
pub(super) struct Name {
    pub(super) value: String,
    source: String,
}

#[derive(Default)]
pub(super) struct Topics {
    pub(super) inputs: Vec<Name>,
    pub(super) outputs: Vec<Name>,
    dead_letters: Vec<Name>,
    retries: Vec<Name>,
    groups: Vec<Name>,
}

impl Topics {
    pub(super) fn guess(subject: &Subject) -> Self {
        let mut topics = Self::default();
        for (variable, value) in subject.service.variables() {
            if let Some(names) = topics.names_for(variable, value) {
                add_names(names, value, variable);
            }
        }
        let in_source = [(&mut topics.inputs, &*SUBSCRIPTION), (&mut topics.groups, &*GROUP)];
        for (names, pattern) in in_source {
            if names.is_empty()
                && let Some((file, lists)) = subject.repository.search(pattern)
            {
                add_names(names, &lists.join(","), file);
            }
        }
        topics.fill_from_defaults(subject);
        topics
    }

    /// Fills the empty lists. A settings class names its fields like the variables that it reads.
    fn fill_from_defaults(&mut self, subject: &Subject) {
        let Some((file, settings)) = subject.repository.search(&DEFAULT) else { return };
        let mut defaults = Self::default();
        for setting in &settings {
            let variable = setting.split(':').next().unwrap_or_default();
            let value = setting.rsplit(['"', '\'']).next().unwrap_or_default();
            if let Some(names) = defaults.names_for(variable, value) {
                add_names(names, value, file);
            }
        }
        for (names, default_names) in [
            (&mut self.inputs, defaults.inputs),
            (&mut self.outputs, defaults.outputs),
            (&mut self.dead_letters, defaults.dead_letters),
            (&mut self.retries, defaults.retries),
            (&mut self.groups, defaults.groups),
        ] {
            if names.is_empty() {
                *names = default_names;
            }
        }
    }

    /// The list to which the value of a variable belongs.
    fn names_for(&mut self, variable: &str, value: &str) -> Option<&mut Vec<Name>> {
        let has = |wanted: &[&str]| has_word(variable, wanted);
        let is_topic = has(&["topic"]) || has(&["dlq", "dlt"]) && words(variable).len() <= 2;
        if has(&SETTING_WORDS) || is_credential(variable) {
            None
        } else if !is_topic {
            has(&["group", "groupid", "subscription"]).then_some(&mut self.groups)
        } else if has(&DLQ_WORDS) || has_word(value, &DLQ_WORDS) {
            Some(&mut self.dead_letters)
        } else if has(&["retry"]) {
            Some(&mut self.retries)
        } else if has(&OUTPUT_WORDS) && !has(&INPUT_WORDS) {
            Some(&mut self.outputs)
        } else {
            Some(&mut self.inputs)
        }
    }

    /// Messages go to the first topic, which should be the one with the events.
    pub(super) fn put_events_first(&mut self, schemas: &[TopicSchema]) {
        self.inputs.sort_by_key(|topic| {
            let has_schema = schemas.iter().any(|schema| schema.topic == topic.value);
            (has_word(&topic.value, &REFERENCE_WORDS), !has_schema)
        });
    }

    pub(super) fn add_to(&self, draft: &mut Draft) {
        if self.inputs.is_empty() {
            draft.add_task("name the input topics, unless the service reads the variable TOPIC");
            draft.suggest("topic", "orders");
        }
        add_key(draft, "topic", &self.inputs, "the service consumes these, events first");
        if self.groups.is_empty() {
            draft.add_task("name the group or subscription, unless the service reads GROUP");
            draft.suggest("group", "billing");
        }
        add_key(draft, "group", first(&self.groups), "its group or subscription");
        add_key(draft, "output", &self.outputs, "the service publishes to these");
        add_key(draft, "dlq", first(&self.dead_letters), "its DLQ topic");
        add_key(draft, "retry-topic", first(&self.retries), "its retry topic");
    }
}

fn first(names: &[Name]) -> &[Name] {
    &names[..names.len().min(1)]
}

/// Adds the new names in a list. A number or a boolean is another setting of a topic.
fn add_names(names: &mut Vec<Name>, list: &str, source: &str) {
    for value in list.split(|c: char| c.is_whitespace() || ",;[]\"'".contains(c)) {
        let is_name = value.contains(|c: char| c.is_ascii_alphabetic())
            && value.chars().all(|c| c.is_ascii_alphanumeric() || "._-/:".contains(c))
            && value.to_lowercase().parse::<bool>().is_err();
        if is_name && names.iter().all(|name| name.value != value) {
            names.push(Name { value: value.to_owned(), source: source.to_owned() });
        }
    }
}

fn add_key(draft: &mut Draft, key: &str, names: &[Name], meaning: &str) {
    if names.is_empty() {
        return;
    }
    let mut sources: Vec<&str> = names.iter().map(|name| name.source.as_str()).collect();
    sources.dedup();
    draft.guess(&format!("{meaning} (from {})", sources.join(", ")));
    let values: Vec<&str> = names.iter().map(|name| name.value.as_str()).collect();
    draft.set(key, &values);
}
