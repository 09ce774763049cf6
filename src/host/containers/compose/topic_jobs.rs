//! Reads the topics that a project creates with a broker's own tools. Such a job is not run,
//! because it would start a JVM for each topic in each unit, or need an admin API.

use std::collections::BTreeMap;

use super::project::{Project, Service};
use super::shell;

/// The options of `rpk` and `pulsar-admin` that take no value.
const SWITCHES: [&str; 4] = ["--if-not-exists", "--compact", "--verbose", "-v"];
pub(super) const PULSAR_ADMIN_PATH: &str = "/admin/v2/";

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct DeclaredTopic {
    pub name: String,
    /// `None` for the broker's default, and 0 for a Pulsar topic without partitions.
    pub partitions: Option<u32>,
    pub configs: BTreeMap<String, String>,
}

/// What one service creates.
#[derive(Debug, Default)]
pub(super) struct Declarations {
    pub topics: Vec<DeclaredTopic>,
    /// Whether the service also creates a topic whose name only a run could tell.
    pub has_unknown_names: bool,
}

impl Declarations {
    pub(super) fn of(project: &Project, service: &Service) -> Self {
        let mut declared = Self::default();
        for words in shell::commands_of(service, &|path| project.mounted_text(service, path)) {
            // A folded YAML string turns a line continuation into an escaped space.
            let words = words.iter().map(|word| word.trim()).filter(|word| !word.is_empty());
            let before_redirection = words.take_while(|word| !word.contains(['<', '>']));
            declared.read_command(&before_redirection.collect::<Vec<_>>());
        }
        // Each entry is `NAME:PARTITIONS:REPLICAS:CLEANUP_POLICY`.
        let entries = service.variable("KAFKA_CREATE_TOPICS").unwrap_or_default();
        for entry in entries.split([',', ';', ' ', '\n', '"']).filter(|entry| !entry.is_empty()) {
            let fields: Vec<&str> = entry.split(':').collect();
            let policy = fields.get(3).map(|policy| format!("cleanup.policy={policy}"));
            declared.add(fields[0], fields.get(1).copied(), policy.as_deref().as_slice());
        }
        declared
    }

    fn read_command(&mut self, words: &[&str]) {
        if matches!(words.first(), Some(&("echo" | "printf"))) {
            return;
        }
        let partitions = values(words, &["--partitions", "-p"]).pop();
        let configs = values(words, &["--config", "--topic-config", "-c"]);
        let mut names = operands(words, ["topic", "create"]);
        names.extend(operands(words, ["topics", "create-partitioned-topic"]));
        if words.contains(&"--create") {
            names.extend(values(words, &["--topic"]));
        }
        for name in names {
            self.add(name, partitions, &configs);
        }
        for name in operands(words, ["topics", "create"]) {
            self.add(name, Some("0"), &[]);
        }
        if words.iter().any(|word| word.ends_with("PUT")) {
            self.read_admin_request(words);
        }
    }

    fn read_admin_request(&mut self, words: &[&str]) {
        let url = words.iter().find_map(|word| word.split_once(PULSAR_ADMIN_PATH));
        let Some((_, path)) = url else { return };
        match path.split('/').collect::<Vec<_>>()[..] {
            ["persistent", tenant, namespace, topic]
            | ["persistent", tenant, namespace, topic, "partitions"] => {
                let partitions = values(words, &["-d", "--data"]).pop().or(Some("0"));
                self.add(&format!("persistent://{tenant}/{namespace}/{topic}"), partitions, &[]);
            }
            _ => {}
        }
    }

    fn add(&mut self, name: &str, partitions: Option<&str>, configs: &[&str]) {
        if !is_literal(name) {
            self.has_unknown_names = true;
            return;
        }
        let known_configs = configs.iter().filter(|config| !config.contains(['$', '`']));
        let pairs = known_configs.filter_map(|config| config.split_once('='));
        self.topics.push(DeclaredTopic {
            name: name.to_owned(),
            partitions: partitions.and_then(|count| count.parse().ok()),
            configs: pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
        });
    }
}

fn is_literal(name: &str) -> bool {
    let path = name.trim_start_matches("persistent://");
    !path.is_empty() && path.chars().all(|c| c.is_ascii_alphanumeric() || "._-/".contains(c))
}

/// The values of an option, given as `--name value` or `--name=value`.
fn values<'a>(words: &[&'a str], names: &[&str]) -> Vec<&'a str> {
    let mut found = Vec::new();
    for (index, word) in words.iter().enumerate() {
        match word.split_once('=') {
            Some((name, value)) if names.contains(&name) => found.push(value),
            None if names.contains(word) => found.extend(words.get(index + 1).copied()),
            _ => {}
        }
    }
    found
}

/// The words after a subcommand that are neither options nor their values.
fn operands<'a>(words: &[&'a str], subcommand: [&str; 2]) -> Vec<&'a str> {
    let start = words.windows(2).position(|pair| pair == subcommand);
    let Some(start) = start else { return Vec::new() };
    let takes_value =
        |word: &str| word.starts_with('-') && !word.contains('=') && !SWITCHES.contains(&word);
    let pairs = words[start + 1..].windows(2);
    pairs
        .filter(|pair| !takes_value(pair[0]) && !pair[1].starts_with('-'))
        .map(|pair| pair[1])
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(script: &str) -> Declarations {
        let command = Some(["sh", "-c", script].map(String::from).to_vec());
        Declarations::of(&Project::default(), &Service { command, ..Service::default() })
    }

    #[test]
    fn each_tool_declares_its_topics() {
        let pulsar = "persistent://t/n/a";
        for (script, expected) in [
            ("kafka-topics.sh --create --topic a --partitions=6", vec![("a", Some(6))]),
            ("kafka-topics --describe --topic a; echo topic create failed", vec![]),
            ("rpk topic create a b -X brokers=k:1 -r 3 2>&1", vec![("a", None), ("b", None)]),
            ("pulsar-admin topics create-partitioned-topic -p 4 a", vec![("a", Some(4))]),
            ("pulsar-admin topics create persistent://t/n/a", vec![(pulsar, Some(0))]),
            ("curl -XPUT p/admin/v2/persistent/t/n/a/partitions -d 2", vec![(pulsar, Some(2))]),
        ] {
            let declared = read(script);
            let topics = declared.topics.iter().map(|topic| (&topic.name[..], topic.partitions));
            assert_eq!(topics.collect::<Vec<_>>(), expected, "{script}");
            assert!(!declared.has_unknown_names, "{script}");
        }
    }

    #[test]
    fn a_computed_name_is_unknown() {
        let declared = read("while read t; do kafka-topics --create --topic $t; done </topics");
        assert!(declared.topics.is_empty() && declared.has_unknown_names);
    }
}
