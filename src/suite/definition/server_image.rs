//! The `images` section of a pins file: how an image differs from the upstream one.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::checks::spec::version::Version;
use crate::names::ServerKind;
use crate::names::syntax::is_image_reference;
use crate::suite::definition::pins::is_pin;
use crate::suite::loading::problem::Problem;
use crate::suite::validation::location::Location;
use crate::suite::validation::rule::Rule;

/// The image for one version of a server. Omitted keys have the values of the upstream image.
#[derive(
    Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(deny_unknown_fields)]
pub(crate) struct ServerImage {
    /// The server that the image provides.
    pub(crate) server: ServerKind,
    /// The pin that selects this image. Add a label, as in `4.3.1-acme`, to keep the upstream image
    /// available under the plain version.
    #[schemars(with = "Version")]
    pub(crate) version: String,
    /// The server's image reference, in `docker pull` syntax.
    pub(crate) image: String,
    /// Arguments for the image's entry point. `[]` uses the image's own command.
    pub(crate) command: Option<Vec<String>>,
    /// Additional variables for the server. In these values and in `command`, `{name}` is the value
    /// of a variable that ackproof sets for the upstream image, in lower case.
    #[serde(default)]
    pub(crate) env: BTreeMap<String, String>,
    /// Replaces `KAFKA_`, `PULSAR_PREFIX_` or `POSTGRES_` in the variables that carry settings.
    pub(crate) env_prefix: Option<String>,
    /// The ports inside the container.
    pub(crate) ports: Option<ImagePorts>,
    /// The absolute path at which the data volume is mounted.
    pub(crate) data_path: Option<String>,
    /// Kafka only: a command, run in the container, that prints the version on its last line.
    pub(crate) version_probe: Option<Vec<String>>,
}

/// The ports inside a server's container.
#[derive(
    Debug,
    Clone,
    Copy,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    JsonSchema,
)]
#[serde(deny_unknown_fields)]
pub(crate) struct ImagePorts {
    /// The port for workers. Defaults to 9092 (Kafka), 6650 (Pulsar) or 5432 (PostgreSQL).
    pub(crate) client: Option<u16>,
    /// The port for the runner: a second Kafka listener (9095), or Pulsar's admin API (8080).
    pub(crate) observer: Option<u16>,
}

impl ServerImage {
    /// An image with the upstream layout.
    pub(crate) fn with_upstream_layout(server: ServerKind, version: &str, image: &str) -> Self {
        Self {
            server,
            version: version.to_owned(),
            image: image.to_owned(),
            command: None,
            env: BTreeMap::new(),
            env_prefix: None,
            ports: None,
            data_path: None,
            version_probe: None,
        }
    }

    /// The offset and name of each `{name}`. `${name}` belongs to the container's shell.
    pub(crate) fn placeholders(text: &str) -> impl Iterator<Item = (usize, &str)> {
        text.match_indices('{').filter_map(move |(offset, _)| {
            let (name, _) = text[offset + 1..].split_once('}')?;
            let is_name =
                !name.is_empty() && name.chars().all(|c| c.is_ascii_alphabetic() || c == '_');
            (is_name && !text[..offset].ends_with('$')).then_some((offset, name))
        })
    }

    pub(super) fn validate(&self, location: &Location, problems: &mut Vec<Problem>) {
        let mut report = |key: &str, message: String, help: &str| {
            problems.push(location.key(key).problem_with_help(Rule::BadImage, message, help));
        };
        let Self { server, version, image, .. } = self;
        if !is_pin(version) {
            report("version", format!("invalid version `{version}`"), Rule::BadVersion.help());
        }
        if !is_image_reference(image) {
            report("image", format!("invalid image `{image}`"), Rule::BadImage.help());
        }
        if let Some(path) = self.data_path.as_ref().filter(|path| !path.starts_with('/')) {
            report("data_path", format!("invalid data path `{path}`"), "use an absolute path");
        }
        let prefix = self.env_prefix.iter().map(|name| ("env_prefix", name));
        for (key, name) in self.env.keys().map(|name| ("env", name)).chain(prefix) {
            if name.contains(['=', ' ']) {
                report(key, format!("invalid variable name `{name}`"), "remove `=` and spaces");
            }
        }
        let arguments = self.command.iter().flatten().map(|argument| ("command", argument));
        for (key, template) in arguments.chain(self.env.values().map(|value| ("env", value))) {
            for (_, name) in Self::placeholders(template).filter(|(_, name)| !may_be_set(name)) {
                let help = "use `{cluster_id}`, `{pgdata}`, or a variable that starts with \
                            `kafka_`, `pulsar_` or `postgres_`";
                report(key, format!("unknown placeholder `{{{name}}}`"), help);
            }
        }
        if let Some(probe) = &self.version_probe {
            if *server != ServerKind::Kafka {
                let message = format!("{server} reports its own version");
                report("version_probe", message, "remove `version_probe`");
            } else if probe.is_empty() {
                report("version_probe", "empty command".to_owned(), Rule::EmptyCommand.help());
            }
        }
        if let Some(help) = self.invalid_ports_help() {
            report("ports", format!("invalid ports for {server}"), help);
        }
    }

    fn invalid_ports_help(&self) -> Option<&'static str> {
        let ImagePorts { client, observer } = self.ports?;
        let uses = |port: u16| client == Some(port) || observer == Some(port);
        match self.server {
            ServerKind::Postgres if observer.is_some() => Some("remove `observer`"),
            ServerKind::Kafka if uses(9093) || uses(9094) => {
                Some("use other ports: 9093 and 9094 are the controller and inter-broker listeners")
            }
            _ => (uses(0) || (client.is_some() && client == observer))
                .then_some("use distinct ports from 1 to 65535"),
        }
    }
}

/// Scenarios add settings, so the exact variables are known only when a server starts.
fn may_be_set(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    matches!(name.as_str(), "cluster_id" | "pgdata")
        || matches!(name.split_once('_'), Some(("kafka" | "pulsar" | "postgres", _)))
}
