//! A Compose project, as `docker compose config --format json` prints it. Compose has then merged
//! the files, substituted the variables, read each `env_file` and made all paths absolute.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde::Deserialize;
use serde_json::Value;

use crate::evidence::secrets::redact;

/// The Docker plugin, and the stand-alone program.
const COMPOSE_COMMANDS: [&[&str]; 2] = [&["docker", "compose"], &["docker-compose"]];

/// These types have no `Debug`, because an environment can hold secrets.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Project {
    pub name: String,
    pub services: BTreeMap<String, Service>,
    pub secrets: BTreeMap<String, FileSource>,
    pub configs: BTreeMap<String, FileSource>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Service {
    #[serde(skip)]
    pub name: String,
    /// Every key that is set, including those without a field here. A key of `build` is listed as
    /// `build.KEY`.
    #[serde(skip)]
    pub keys: BTreeSet<String>,
    pub image: Option<String>,
    pub build: Option<Build>,
    pub entrypoint: Option<Vec<String>>,
    pub command: Option<Vec<String>>,
    /// A variable without a value is not set. See [`Service::variables`].
    pub environment: BTreeMap<String, Option<String>>,
    pub working_dir: Option<String>,
    pub user: Option<String>,
    pub init: Option<bool>,
    pub depends_on: BTreeMap<String, Dependency>,
    pub healthcheck: Option<HealthCheck>,
    pub hostname: Option<String>,
    pub container_name: Option<String>,
    pub networks: BTreeMap<String, Option<NetworkAttachment>>,
    /// `SERVICE` or `SERVICE:ALIAS`.
    pub links: Vec<String>,
    pub ports: Vec<Port>,
    /// `PORT` or `PORT/PROTOCOL`.
    pub expose: Vec<String>,
    pub volumes: Vec<Volume>,
    /// `PATH` or `PATH:OPTIONS`.
    pub tmpfs: Vec<String>,
    pub secrets: Vec<FileMount>,
    pub configs: Vec<FileMount>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Build {
    pub context: String,
    /// Relative to `context`.
    pub dockerfile: Option<String>,
    pub args: BTreeMap<String, Option<String>>,
    pub target: Option<String>,
    pub network: Option<String>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Dependency {
    pub condition: Condition,
}

/// What a service waits for before it starts, from the weakest condition to the strongest.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub(crate) enum Condition {
    #[default]
    #[serde(rename = "service_started")]
    Started,
    #[serde(rename = "service_healthy")]
    Healthy,
    #[serde(rename = "service_completed_successfully")]
    Completed,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct HealthCheck {
    /// Starts with `CMD`, `CMD-SHELL` or `NONE`.
    pub test: Vec<String>,
    pub disable: bool,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct NetworkAttachment {
    pub aliases: Vec<String>,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Port {
    /// The port inside the container.
    pub target: u16,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Volume {
    /// `bind`, `volume`, `tmpfs` or a rarer type.
    #[serde(rename = "type")]
    pub kind: String,
    /// An absolute path, a volume's name, or empty.
    pub source: String,
    pub target: String,
    pub read_only: bool,
}

/// A service's use of a secret or config.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct FileMount {
    pub source: String,
    pub target: Option<String>,
}

/// The definition of a secret or config. It has no `file` if it is inline or external.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct FileSource {
    pub file: Option<PathBuf>,
}

impl Project {
    /// Reads the services of all profiles. A later file overrides an earlier one. This needs
    /// Compose 2 or newer, but no engine.
    pub(crate) fn read(files: &[impl AsRef<Path>]) -> Result<Self, String> {
        let mut command = compose_command()?;
        for file in files {
            let file: &Path = file.as_ref();
            if !file.is_file() {
                return Err(format!("Compose file `{}` not found", file.display()));
            }
            command.arg("--file").arg(file);
        }
        command.args(["--profile", "*", "config", "--format", "json"]).stdin(Stdio::null());
        let output = command.output().map_err(|error| format!("cannot run Compose: {error}"))?;
        if !output.status.success() {
            let message = String::from_utf8_lossy(&output.stderr);
            return Err(format!("`docker compose config` failed: {}", redact(message.trim())));
        }
        Self::parse(&String::from_utf8_lossy(&output.stdout))
    }

    pub(crate) fn parse(json: &str) -> Result<Self, String> {
        let invalid = |error: serde_json::Error| {
            let reason = error.to_string();
            format!("cannot read the output of `docker compose config`: {}", redact(&reason))
        };
        let mut document: Value = serde_json::from_str(json).map_err(invalid)?;
        unescape_dollars(&mut document);
        let mut project = Self::deserialize(&document).map_err(invalid)?;
        for (name, service) in &mut project.services {
            let definition = &document["services"][name.as_str()];
            let build_keys = keys_of(&definition["build"]).map(|key| format!("build.{key}"));
            service.keys = keys_of(definition).cloned().chain(build_keys).collect();
            service.name.clone_from(name);
        }
        Ok(project)
    }

    /// The error lists the services that exist.
    pub(crate) fn service(&self, name: &str) -> Result<&Service, String> {
        self.services.get(name).ok_or_else(|| {
            let names: Vec<&str> = self.services.keys().map(String::as_str).collect();
            format!("the Compose file has no service `{name}`: use one of {}", names.join(", "))
        })
    }

    /// Every name under which other containers reach a service.
    pub(crate) fn host_names(&self, service: &Service) -> BTreeSet<String> {
        let mut names = BTreeSet::from([service.name.clone()]);
        names.extend(service.hostname.iter().chain(&service.container_name).cloned());
        for attachment in service.networks.values().flatten() {
            names.extend(attachment.aliases.iter().cloned());
        }
        let links = self.services.values().flat_map(|other| &other.links);
        for (target, alias) in links.filter_map(|link| link.split_once(':')) {
            if target == service.name {
                names.insert(alias.to_owned());
            }
        }
        names
    }
}

impl Service {
    /// The environment variables that have a value.
    pub(crate) fn variables(&self) -> impl Iterator<Item = (&str, &str)> {
        let entries = self.environment.iter();
        entries.filter_map(|(name, value)| Some((name.as_str(), value.as_deref()?)))
    }

    pub(crate) fn owned_variables(&self) -> BTreeMap<String, String> {
        self.variables().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
    }

    /// The value of a variable, unless it is empty.
    pub(crate) fn variable(&self, name: &str) -> Option<&str> {
        self.environment.get(name)?.as_deref().filter(|value| !value.is_empty())
    }

    /// The words of its entrypoint and its command.
    pub(crate) fn arguments(&self) -> impl Iterator<Item = &str> {
        self.entrypoint.iter().chain(&self.command).flatten().map(String::as_str)
    }
}

fn compose_command() -> Result<Command, String> {
    let command_of = |words: &[&str]| {
        let mut command = Command::new(words[0]);
        command.args(&words[1..]);
        command
    };
    for words in COMPOSE_COMMANDS {
        if command_of(words).arg("version").output().is_ok_and(|output| output.status.success()) {
            return Ok(command_of(words));
        }
    }
    Err(String::from(
        "neither `docker compose` nor `docker-compose` works: install Docker Compose 2 or newer",
    ))
}

fn keys_of(object: &Value) -> impl Iterator<Item = &String> {
    let entries = object.as_object().into_iter().flatten();
    entries.filter(|(_, value)| !value.is_null()).map(|(key, _)| key)
}

/// Compose doubles each `$`, so that its output is a valid Compose file again.
fn unescape_dollars(value: &mut Value) {
    match value {
        Value::String(text) => *text = text.replace("$$", "$"),
        Value::Array(items) => items.iter_mut().for_each(unescape_dollars),
        Value::Object(fields) => fields.values_mut().for_each(unescape_dollars),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONFIG: &str = r#"{"name": "shop", "services": {
        "app": {"build": {"context": "/app", "ssh": ["default"]}, "command": null,
            "environment": {"PRICE": "5$$", "UNSET": null}, "links": ["db:store"],
            "depends_on": {"db": {"condition": "service_healthy", "required": true}}},
        "db": {"image": "postgres:16", "hostname": "pg",
            "networks": {"default": null, "back": {"aliases": ["sql"]}}}}}"#;

    #[test]
    fn values_are_unescaped_and_keys_are_listed() {
        let project = Project::parse(CONFIG).expect("a project");
        let app = &project.services["app"];
        assert_eq!(app.variables().collect::<Vec<_>>(), [("PRICE", "5$")]);
        assert_eq!(app.depends_on["db"].condition, Condition::Healthy);
        assert!(app.keys.contains("build.ssh") && !app.keys.contains("command"));
    }

    #[test]
    fn a_service_has_all_of_its_host_names() {
        let project = Project::parse(CONFIG).expect("a project");
        let names = Vec::from_iter(project.host_names(&project.services["db"]));
        assert_eq!(names, ["db", "pg", "sql", "store"]);
        let error = project.service("ap").err().expect("an error");
        assert!(error.ends_with("use one of app, db"), "{error}");
    }
}
