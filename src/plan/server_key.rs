//! Describes the server that a unit needs, and converts it to and from its form in `plan.json`.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::server_config::ServerConfig;
use crate::names::ServerKind;
use crate::names::erased;
use crate::suite::definition::model::{is_one, one};
use crate::suite::definition::pins::ServerImage;

/// The entry of a saved key's `settings` that has the path of the cluster file.
pub(super) const CLUSTER_FILE_ENTRY: &str = "ackproof:cluster";
/// The entries that have an image or a configuration as JSON. The pin follows each prefix.
const IMAGE_PREFIX: &str = "ackproof:image:";
const CONFIG_PREFIX: &str = "ackproof:config:";

/// Describes the server that a unit needs. Units with the same key may share a server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "SavedKey", into = "SavedKey")]
pub struct ServerKey {
    pub kind: ServerKind,
    pub pin: String,
    /// Settings on top of the runner's fast defaults, under the server's native names.
    pub settings: BTreeMap<String, String>,
    /// The number of brokers in the cluster.
    pub nodes: u32,
    /// The version that the server is upgraded to, on the same data.
    pub then: Option<String>,
    /// Whether a fault cuts its power, so that it needs a special disk and upstream's syncing.
    pub(crate) loses_power: bool,
    /// The images that replace the default ones, by pin.
    pub(crate) images: BTreeMap<String, ServerImage>,
    /// What each version takes from the user's configuration files, by pin.
    pub(crate) configs: BTreeMap<String, ServerConfig>,
    /// The cluster file of a server that the runner does not start.
    pub(crate) cluster_file: Option<String>,
}

/// A key in `plan.json`, whose `settings` also hold the images, the configurations and the cluster
/// file. Their names are no valid settings, so a release that lacks one of these features rejects
/// the plan instead of testing another server.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct SavedKey {
    kind: ServerKind,
    pin: String,
    settings: BTreeMap<String, String>,
    #[serde(default = "one", skip_serializing_if = "is_one")]
    nodes: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    then: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    loses_power: bool,
}

impl ServerKey {
    /// One node of the default image, with the runner's own settings.
    pub fn new(kind: ServerKind, pin: &str) -> Self {
        Self {
            kind,
            pin: pin.to_owned(),
            settings: BTreeMap::new(),
            nodes: 1,
            then: None,
            loses_power: false,
            images: BTreeMap::new(),
            configs: BTreeMap::new(),
            cluster_file: None,
        }
    }

    pub(crate) fn is_pulsar_cluster(&self) -> bool {
        self.kind == ServerKind::Pulsar && self.nodes > 1
    }

    /// One key for each version that the server will run. Each needs an image.
    pub(crate) fn versions(&self) -> impl Iterator<Item = Self> {
        let pins = std::iter::once(&self.pin).chain(&self.then);
        pins.map(|pin| Self { pin: pin.clone(), then: None, ..self.clone() })
    }

    /// The image of its current version, unless that is the default one.
    pub(crate) fn custom_image(&self) -> Option<&ServerImage> {
        self.images.get(&self.pin)
    }
}

impl From<ServerKey> for SavedKey {
    fn from(key: ServerKey) -> Self {
        let ServerKey { kind, pin, mut settings, nodes, then, loses_power, .. } = key;
        for (pin, image) in key.images {
            settings.insert(format!("{IMAGE_PREFIX}{pin}"), json!(image).to_string());
        }
        for (pin, config) in key.configs {
            settings.insert(format!("{CONFIG_PREFIX}{pin}"), json!(config).to_string());
        }
        settings.extend(key.cluster_file.map(|file| (CLUSTER_FILE_ENTRY.to_owned(), file)));
        Self { kind, pin, settings, nodes, then, loses_power }
    }
}

impl From<SavedKey> for ServerKey {
    fn from(SavedKey { kind, pin, mut settings, nodes, then, loses_power }: SavedKey) -> Self {
        let images = take_entries(&mut settings, IMAGE_PREFIX);
        let configs = take_entries(&mut settings, CONFIG_PREFIX);
        let cluster_file = settings.remove(CLUSTER_FILE_ENTRY);
        Self { kind, pin, settings, nodes, then, loses_power, images, configs, cluster_file }
    }
}

/// Removes the entries with this prefix, and returns them by pin. One that redaction has made
/// unreadable stays a setting, so that the run still opens, but no server starts without it.
fn take_entries<T: DeserializeOwned>(
    settings: &mut BTreeMap<String, String>,
    prefix: &str,
) -> BTreeMap<String, T> {
    let mut by_pin = BTreeMap::new();
    settings.retain(|name, text| {
        let Some(pin) = name.strip_prefix(prefix) else { return true };
        let Ok(value) = erased::from_json(text) else { return true };
        by_pin.insert(pin.to_owned(), value);
        false
    });
    by_pin
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_entries_of_a_released_plan_become_fields_and_are_saved_unchanged() {
        let image = json!({
            "server": "kafka", "version": "4.3.1", "image": "acme/kafka:9", "command": null,
            "env": {}, "env_prefix": null, "ports": null, "data_path": null, "version_probe": null,
        });
        let config = json!({"file": "a.conf", "broker": "kafka", "applied": {}, "left_out": {}});
        let saved = json!({"kind": "kafka", "pin": "4.3.1", "settings": {
            "ackproof:image:4.3.1": image.to_string(),
            "ackproof:config:4.3.1": config.to_string(),
            "ackproof:cluster": "staging.yaml",
            "log.retention.ms": "5",
        }});
        let key: ServerKey = serde_json::from_value(saved.clone()).expect("a key");
        let image = ServerImage::with_upstream_layout(ServerKind::Kafka, "4.3.1", "acme/kafka:9");
        assert_eq!(key.custom_image(), Some(&image));
        assert_eq!(key.configs["4.3.1"].file, "a.conf");
        assert_eq!(key.cluster_file.as_deref(), Some("staging.yaml"));
        assert_eq!(Vec::from_iter(key.settings.keys()), ["log.retention.ms"]);
        assert_eq!(json!(key), saved);
    }
}
