//! The settings of the replaced brokers that decide which topics exist.

use std::collections::BTreeMap;

use super::kind::ServiceKind;
use super::notes::Note;
use super::project::{Project, Service};
use super::topic_jobs::{Declarations, DeclaredTopic};

/// Kafka's, Redpanda's and Pulsar's names, as [`normalized`] spells them.
const AUTO_CREATION: [&str; 3] =
    ["autocreatetopicsenable", "autocreatetopicsenabled", "allowautotopiccreation"];
const PARTITIONS: [&str; 3] = ["numpartitions", "defaulttopicpartitions", "defaultnumpartitions"];
const KEY_PREFIXES: [&str; 4] = ["kafkacfg", "kafka", "redpanda", "pulsarprefix"];

#[derive(Debug, Clone)]
pub(crate) struct BrokerSettings {
    pub auto_creates_topics: bool,
    /// `None` if the project does not set it.
    pub default_partitions: Option<u32>,
    pub topics: Vec<DeclaredTopic>,
}

impl BrokerSettings {
    pub(super) fn of(project: &Project, notes: &mut Vec<Note>) -> Self {
        let (brokers, others): (Vec<&Service>, Vec<&Service>) =
            project.services.values().partition(|service| service.is_broker());
        let properties: BTreeMap<String, String> =
            brokers.iter().flat_map(|broker| properties_of(project, broker)).collect();
        let property = |names: [&str; 3]| names.iter().find_map(|name| properties.get(*name));
        let mut settings = Self {
            auto_creates_topics: property(AUTO_CREATION).is_none_or(|value| value != "false"),
            default_partitions: property(PARTITIONS).and_then(|count| count.parse().ok()),
            topics: Vec::new(),
        };
        let jobs = others.iter().filter(|service| service.kind() == ServiceKind::BrokerSupport);
        for service in brokers.iter().chain(jobs) {
            let declared = Declarations::of(project, service);
            let is_opaque = declared.topics.is_empty() && may_create_topics(service);
            if (declared.has_unknown_names || is_opaque) && !settings.auto_creates_topics {
                settings.auto_creates_topics = true;
                notes.push(Note::UnknownTopics { service: service.name.clone() });
            }
            for topic in declared.topics {
                if settings.topics.iter().all(|known| known.name != topic.name) {
                    settings.topics.push(topic);
                }
            }
        }
        settings
    }
}

fn may_create_topics(service: &Service) -> bool {
    service.job_kind().is_some() && !service.command_line().contains("initialize-cluster-metadata")
}

/// From its mounted configuration, its variables and its arguments. A later one wins.
fn properties_of(project: &Project, broker: &Service) -> Vec<(String, String)> {
    let mut lines = Vec::new();
    for volume in &broker.volumes {
        if [".properties", ".conf"].iter().any(|suffix| volume.target.ends_with(suffix)) {
            let text = project.mounted_text(broker, &volume.target).unwrap_or_default();
            lines.extend(text.lines().filter(|line| !line.starts_with('#')).map(String::from));
        }
    }
    lines.extend(broker.variables().map(|(name, value)| format!("{name}={value}")));
    lines.extend(broker.arguments().flat_map(str::split_whitespace).map(String::from));
    let pairs = lines.iter().filter_map(|line| line.trim_start_matches("--set=").split_once('='));
    pairs.map(|(key, value)| (normalized(key), value.trim().to_lowercase())).collect()
}

/// `KAFKA_CFG_NUM_PARTITIONS` and `num.partitions` both become `numpartitions`.
fn normalized(key: &str) -> String {
    let letters = key.to_lowercase().replace(['.', '_', ' '], "");
    let bare = KEY_PREFIXES.iter().find_map(|prefix| letters.strip_prefix(prefix));
    bare.unwrap_or(&letters).to_owned()
}
