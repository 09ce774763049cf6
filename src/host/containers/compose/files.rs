//! Reads the files of a project with `docker compose config`, which needs no engine.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use super::error::ComposeError;
use super::project::{Project, invalid_output};
use crate::evidence::secrets::redact;
use crate::names::user_file::{self, FileKind};
use crate::suite::loading::parse::parse_document;

/// In the order in which Compose looks for them.
pub(crate) const DEFAULT_NAMES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDE_NAMES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];
/// The Docker plugin, and the stand-alone program.
const COMPOSE_COMMANDS: [&[&str]; 2] = [&["docker", "compose"], &["docker-compose"]];
const AS_JSON: &str = "--format=json";
const AS_YAML: &str = "--format=yaml";

impl Project {
    /// Reads the services of every profile that Compose can load. A later file overrides an earlier
    /// one.
    pub(crate) fn read(files: &[impl AsRef<Path>]) -> Result<Self, ComposeError> {
        let files: Vec<&Path> = files.iter().map(AsRef::as_ref).collect();
        for file in &files {
            if !file.exists() {
                return Err(ComposeError::NoFile(file.to_path_buf()));
            }
            // Compose reads it several times, and without a limit.
            user_file::read_bytes(file, FileKind::COMPOSE)?;
        }
        let mut project = match read_document(&files, &["*"]) {
            Ok(document) => project_of(document, &files)?,
            Err(_) => read_valid_profiles(&files)?,
        };
        if project.services.values().any(|service| !service.profiles.is_empty()) {
            // Compose knows the active profiles, which `.env` can set.
            let active = config(&files, &[], "--services").unwrap_or_default();
            for service in project.services.values_mut() {
                let is_listed = active.lines().any(|name| name == service.name);
                service.is_inactive = !service.profiles.is_empty() && !is_listed;
            }
        }
        Ok(project)
    }
}

/// An unused profile can need a file that a checkout lacks, such as a production `env_file`.
fn read_valid_profiles(files: &[&Path]) -> Result<Project, ComposeError> {
    let listed = config(files, &[], "--profiles")?;
    let mut pending: Vec<&str> = listed.lines().collect();
    let mut valid: Vec<&str> = Vec::new();
    loop {
        let mut errors = BTreeMap::new();
        for profile in &pending {
            valid.push(*profile);
            if let Err(error) = read_document(files, &valid) {
                valid.pop();
                errors.insert((*profile).to_owned(), error.to_string());
            }
        }
        if errors.len() == pending.len() {
            let project = project_of(read_document(files, &valid)?, files)?;
            return Ok(Project { invalid_profiles: errors, ..project });
        }
        // A profile can depend on a service of one that has just been added.
        pending.retain(|profile| errors.contains_key(*profile));
    }
}

/// Compose cannot print a project as JSON if a key in `build.ssh` has a path.
fn read_document(files: &[&Path], profiles: &[&str]) -> Result<Value, ComposeError> {
    match config(files, profiles, AS_JSON) {
        Ok(json) => serde_json::from_str(&json).map_err(invalid_output),
        Err(_) => parse_document(&config(files, profiles, AS_YAML)?).map_err(invalid_output),
    }
}

fn project_of(document: Value, files: &[&Path]) -> Result<Project, ComposeError> {
    let look_up = |name: &str| std::env::var(name).ok().or_else(|| project_variable(files, name));
    Project::from_document(document, &look_up)
}

/// Only Compose knows the syntax and the location of `.env`. So it gets a project in the same
/// folder, whose one service inherits the variable.
fn project_variable(files: &[&Path], name: &str) -> Option<String> {
    let first_file = std::path::absolute(files.first()?).ok()?;
    let service = json!({"image": "none", "environment": [name]});
    let definition = json!({"name": "variables", "services": {"reader": service}});
    let (reader, mut writer) = io::pipe().ok()?;
    writer.write_all(definition.to_string().as_bytes()).ok()?;
    drop(writer);
    let mut command = compose_command().ok()?;
    command.arg("--project-directory").arg(first_file.parent()?);
    command.args(["--file", "-", "config", AS_JSON]).stdin(reader);
    let project = Project::parse(&output_of(command).ok()?).ok()?;
    project.services.get("reader")?.owned_variables().remove(name)
}

fn config(files: &[&Path], profiles: &[&str], option: &str) -> Result<String, ComposeError> {
    let mut command = compose_command()?;
    for file in files {
        command.arg("--file").arg(file);
    }
    for profile in profiles {
        command.arg("--profile").arg(profile);
    }
    command.args(["config", option]).stdin(Stdio::null());
    output_of(command)
}

fn output_of(mut command: Command) -> Result<String, ComposeError> {
    let output = command.output()?;
    if !output.status.success() {
        let message = String::from_utf8_lossy(&output.stderr);
        return Err(ComposeError::Config(redact(message.trim()).into_owned()));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

pub(crate) fn compose_command() -> Result<Command, ComposeError> {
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
    Err(ComposeError::NotInstalled)
}

/// Adds the override file that a plain `docker compose up` merges into a lone default file.
pub(crate) fn with_override(files: &[String]) -> Vec<String> {
    files.iter().cloned().chain(missing_override(files)).collect()
}

pub(super) fn missing_override(files: &[String]) -> Option<String> {
    let [file] = files else { return None };
    let file = Path::new(file);
    if !DEFAULT_NAMES.iter().any(|name| file.ends_with(name)) {
        return None;
    }
    let mut candidates = OVERRIDE_NAMES.iter().map(|name| file.with_file_name(name));
    candidates.find(|path| path.is_file()).map(|path| path.display().to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_yaml_of_compose_gives_a_project_too() {
        let yaml = "
services:
  app:
    build:
      context: /app
      ssh:
        - 'key: /app/id'
    environment:
      DEBUG: 'on'
      UNSET: null
    ports:
      - target: 80
        published: \"8080\"
";
        let project = project_of(parse_document(yaml).expect("YAML"), &[]).expect("a project");
        let app = &project.services["app"];
        assert_eq!(app.variables().collect::<Vec<_>>(), [("DEBUG", "on")]);
        assert_eq!(app.published_ports().collect::<Vec<_>>(), [(8080, 80)]);
        assert_eq!(app.build.as_ref().expect("a build").ssh, ["key: /app/id"]);
    }

    #[test]
    fn only_a_lone_default_file_gets_the_override() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = |name: &str| folder.path().join(name).display().to_string();
        assert_eq!(missing_override(&[path("compose.yaml")]), None);
        std::fs::write(path("compose.override.yaml"), "").expect("written");
        let both = ["compose.yaml", "compose.override.yaml"].map(path);
        assert_eq!(with_override(&both[..1]), both);
        assert_eq!(with_override(&both), both);
        assert_eq!(missing_override(&[path("compose.test.yaml")]), None);
    }
}
