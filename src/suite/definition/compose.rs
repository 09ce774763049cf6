//! The `compose` key of a program, which takes it from a service of a Compose file.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::program::ServiceSpec;

const CONTAINER_PLACEHOLDER_START: &str = "{container:";

/// A service of a Compose project. It supplies the program's image, command and environment.
/// Each unit starts its dependencies on an internal network, on which the host names of the
/// project's broker and PostgreSQL lead to those of the unit. In `probes` and `reset`,
/// `{container:NAME}` is the id of a dependency's container, for `docker exec`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ComposeService")]
pub(crate) struct ComposeSpec {
    /// Compose files, relative to the working directory. A later one overrides an earlier one.
    pub(crate) files: Vec<String>,
    /// The name of the service. Without it, the project supplies only the servers, and `command`
    /// runs on the host.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) service: String,
    /// Runs the service from this image, instead of the one that the files name or build.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) image: Option<String>,
    /// The project has no PostgreSQL, so a seeded `chaos` schedule aims at the broker instead.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) without_postgres: bool,
    /// Set by the planner: a pin replaces the project's PostgreSQL image.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[schemars(skip)]
    pub(crate) pinned_postgres: bool,
}

impl ServiceSpec {
    /// Whether its commands start on the host, as opposed to in a container.
    pub(crate) fn runs_on_host(&self) -> bool {
        self.image.is_none() && !self.is_compose_service()
    }

    pub(crate) fn is_compose_service(&self) -> bool {
        self.compose.as_ref().is_some_and(|compose| !compose.service.is_empty())
    }

    /// The services that its probes and its reset command name in `{container:NAME}`.
    pub(crate) fn probed_services(&self) -> Vec<&str> {
        self.store_commands().flat_map(|command| containers_in(command)).collect()
    }

    pub(crate) fn has_probe_of(&self, service: &str) -> bool {
        self.probes.values().any(|command| containers_in(command).contains(&service))
    }

    /// Whether a probe names no container, so that it may read any store.
    pub(crate) fn has_probe_on_host(&self) -> bool {
        self.probes.values().any(|command| containers_in(command).is_empty())
    }

    /// Whether each probe and the reset command address a container, which no other unit shares.
    pub(crate) fn has_stores_in_containers(&self) -> bool {
        let names_container = |word: &String| word.contains(CONTAINER_PLACEHOLDER_START);
        self.store_commands().all(|words| words.is_empty() || words.iter().any(names_container))
    }

    pub(super) fn compose_error(&self) -> Option<String> {
        let Some(compose) = &self.compose else {
            let name = self.probed_services().pop()?;
            return Some(format!("`{}` needs a Compose service", container_placeholder(name)));
        };
        let problem = if compose.files.is_empty() {
            "`compose` needs a file"
        } else if self.image.is_some() {
            "set `image` or `compose`, not both"
        } else if self.is_compose_service() && self.broker_port.or(self.database_port).is_some() {
            "`compose` takes the ports from its file: remove `broker_port` and `database_port`"
        } else {
            return None;
        };
        Some(problem.to_owned())
    }
}

/// The services that a command names in `{container:NAME}`.
pub(crate) fn containers_in(command: &[String]) -> Vec<&str> {
    let words = command.iter();
    let after_starts = words.flat_map(|word| word.split(CONTAINER_PLACEHOLDER_START).skip(1));
    after_starts.filter_map(|rest| Some(rest.split_once('}')?.0)).collect()
}

pub(crate) fn container_placeholder(service: &str) -> String {
    format!("{CONTAINER_PLACEHOLDER_START}{service}}}")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_probe_of_a_container_needs_compose_and_is_private_to_its_unit() {
        let keys = json!({"probes": {"cache": ["docker", "exec", "{container:valkey}", "dump"]}});
        let mut service: ServiceSpec = serde_json::from_value(keys).expect("a program");
        let error = service.compose_error().expect("an error");
        assert_eq!(error, "`{container:valkey}` needs a Compose service");
        assert!(service.has_stores_in_containers());
        service.reset = vec![String::from("flush")];
        assert!(!service.has_stores_in_containers());
    }
}
