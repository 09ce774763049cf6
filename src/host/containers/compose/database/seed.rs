//! Runs a project's PostgreSQL set-up in a container without a network, and saves the result as an
//! image, the seed. Servers boot from that image, so the set-up runs only once.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::PathBuf;

use bollard::container::LogOutput;
use bollard::models::{ContainerConfig, ContainerCreateBody, ExecConfig, HealthConfig, HostConfig};
use bollard::query_parameters::{
    CommitContainerOptionsBuilder, KillContainerOptionsBuilder, RemoveImageOptions,
};

use super::{DatabaseSettings, PostgresService, settings};
use crate::evidence::secrets::redact_log;
use crate::host::containers::engine::{DockerEngine, ServerContainer};
use crate::host::containers::output;
use crate::host::env::EnvError;
use crate::host::env::docker::inspect_image;
use crate::host::process::container::upload::upload;

const SEED_SCRIPT: &str = include_str!("../../../../../fixtures/embedded/postgres/seed.sh");
const SERVE_SCRIPT: &str = include_str!("../../../../../fixtures/embedded/postgres/serve.sh");
const REPOSITORY: &str = "ackproof/postgres-seed";
const ROOT: &str = "0";
const SERVER_USER: &str = "postgres";
/// The audit triggers need this major version.
const OLDEST_VERSION: u32 = 14;
const QUOTED_LINES: usize = 6;

/// What the test changes in the project's set-up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SeedOptions {
    pub runs_init_scripts: bool,
    pub database_name: Option<String>,
}

pub(crate) struct SeedContainer {
    engine: DockerEngine,
    id: String,
    image_command: Vec<String>,
    pub major_version: u32,
}

impl SeedContainer {
    /// Fails if the runner cannot use the image. The seed inherits `labels`.
    pub(crate) async fn start(
        engine: &DockerEngine,
        image: &str,
        labels: &BTreeMap<String, String>,
    ) -> Result<Self, EnvError> {
        let docker = engine.docker();
        let config = inspect_image(docker, image).await.map_err(failed)?.config;
        let image_command = config.and_then(|config| config.cmd).unwrap_or_default();
        let no_test = Some(vec![String::from("NONE")]);
        let network_mode = Some(String::from("none"));
        let body = ContainerCreateBody {
            image: Some(image.to_owned()),
            // The waiting shell reaps a stopped server, which `pg_ctl` leaves as an orphan.
            entrypoint: Some(bash("trap exit INT; sleep 86400 & wait")),
            stop_signal: Some(String::from("SIGINT")),
            labels: Some(labels.clone().into_iter().collect()),
            healthcheck: Some(HealthConfig { test: no_test, ..HealthConfig::default() }),
            host_config: Some(HostConfig { network_mode, ..HostConfig::default() }),
            ..ContainerCreateBody::default()
        };
        let created = docker.create_container(None, body).await;
        let id = created.map_err(failed)?.id;
        let container = Self { engine: engine.clone(), id, image_command, major_version: 0 };
        match container.start_and_probe().await {
            Ok(major_version) => Ok(Self { major_version, ..container }),
            Err(error) => {
                container.remove().await;
                Err(error)
            }
        }
    }

    async fn start_and_probe(&self) -> Result<u32, EnvError> {
        let started = self.engine.docker().start_container(&self.id, None);
        started.await.map_err(failed)?;
        let output = self.run_step(ROOT, None, "probe", &[]).await?;
        let version: u32 = output.parse().map_err(failed)?;
        if version < OLDEST_VERSION {
            return Err(failed(format!("the image has version {version}, below {OLDEST_VERSION}")));
        }
        Ok(version)
    }

    /// Returns the name of the main database. `defaults` are lines of `postgresql.conf`.
    pub(crate) async fn initialise(
        &self,
        database: &DatabaseSettings,
        options: &SeedOptions,
        defaults: &[String],
    ) -> Result<String, EnvError> {
        let first = &database.servers[0];
        self.run_step(ROOT, Some(first), "prepare", &[]).await?;
        self.mount(first).await?;
        let mut lines = defaults.to_vec();
        for server in &database.servers {
            lines.extend(settings::configuration(&server.service, &self.image_command));
        }
        for rejected in self.run_step(SERVER_USER, Some(first), "start", &lines).await?.lines() {
            tracing::warn!("PostgreSQL rejects a setting of the project, left out: {rejected}");
        }
        let scripts = Vec::from_iter(options.runs_init_scripts.then(|| String::from("scripts")));
        let own_name = self.run_step(SERVER_USER, Some(first), "initialise", &scripts).await?;
        for server in &database.servers[1..] {
            self.mount(server).await?;
            self.run_step(SERVER_USER, Some(server), "initialise", &scripts).await?;
        }
        let name = options.database_name.clone().unwrap_or_else(|| own_name.clone());
        self.run_step(SERVER_USER, None, "finish", &[own_name, name.clone()]).await?;
        Ok(name)
    }

    /// Returns the image's name.
    pub(crate) async fn commit(&self) -> Result<String, EnvError> {
        let tag: String = self.id.chars().take(12).collect();
        let options = CommitContainerOptionsBuilder::new().container(&self.id).pause(false);
        let options = options.repo(REPOSITORY).tag(&tag).build();
        let config = ContainerConfig {
            user: Some(SERVER_USER.to_owned()),
            entrypoint: Some(bash(SERVE_SCRIPT)),
            ..ContainerConfig::default()
        };
        self.engine.docker().commit_container(options, config).await.map_err(failed)?;
        Ok(format!("{REPOSITORY}:{tag}"))
    }

    pub(crate) async fn remove(&self) {
        self.engine.remove_container_or_warn(&self.id).await;
    }

    async fn mount(&self, server: &PostgresService) -> Result<(), EnvError> {
        let mut entries = Vec::new();
        let mut arguments = Vec::new();
        for (index, (target, source)) in server.files.iter().enumerate() {
            let path = format!("ackproof/mounts/{index}");
            let target = target.display().to_string();
            let added = source.add_entries(PathBuf::from(&path), &mut entries);
            added
                .map_err(|error| failed(format!("cannot read the source of {target}: {error}")))?;
            arguments.extend([format!("/{path}"), target]);
        }
        if !entries.is_empty() {
            upload(self.engine.docker(), &self.id, "/", entries).await.map_err(failed)?;
        }
        self.run_step(ROOT, None, "mount", &arguments).await.map(drop)
    }

    /// Returns the step's output. Only the step gets the variables of `server`, so that their
    /// secrets stay out of the image's configuration.
    async fn run_step(
        &self,
        user: &str,
        server: Option<&PostgresService>,
        step: &str,
        arguments: &[String],
    ) -> Result<String, EnvError> {
        let variables = server.map(|server| server.service.owned_variables()).unwrap_or_default();
        let config = ExecConfig {
            cmd: Some([bash(SEED_SCRIPT), vec![step.to_owned()], arguments.to_vec()].concat()),
            user: Some(user.to_owned()),
            env: Some(variables.iter().map(|(name, value)| format!("{name}={value}")).collect()),
            ..ExecConfig::default()
        };
        let (chunks, exit_code) =
            output::exec(self.engine.docker(), &self.id, config).await.map_err(failed)?;
        let mut stdout = String::new();
        let mut stderr = String::new();
        for chunk in chunks.map_err(failed)? {
            match chunk {
                LogOutput::StdErr { .. } => stderr.push_str(&chunk.to_string()),
                _ => stdout.push_str(&chunk.to_string()),
            }
        }
        if exit_code == Some(0) {
            return Ok(stdout.trim_end_matches('\n').to_owned());
        }
        // The engine reports on standard output that it cannot start a command.
        let lines: Vec<&str> = if stderr.is_empty() { &stdout } else { &stderr }.lines().collect();
        Err(failed(lines[lines.len().saturating_sub(QUOTED_LINES)..].join("; ")))
    }
}

/// Makes a server that has booted from a seed restart with the seed's data.
pub(crate) async fn begin_reset(
    engine: &DockerEngine,
    server: &ServerContainer,
) -> Result<(), EnvError> {
    let options = KillContainerOptionsBuilder::new().signal("SIGUSR1").build();
    let signalled = engine.docker().kill_container(server.id(), Some(options)).await;
    signalled.map_err(|error| EnvError::new("cannot reset PostgreSQL", error))
}

pub(crate) async fn remove_image(engine: &DockerEngine, image: &str) {
    // The image below it may be the user's.
    let options = RemoveImageOptions { noprune: true, ..RemoveImageOptions::default() };
    if let Err(error) = engine.docker().remove_image(image, Some(options), None).await {
        tracing::warn!(%error, image, "cannot remove an image; run `ackproof clean`");
    }
}

/// Further words become the script's arguments.
fn bash(script: &str) -> Vec<String> {
    ["bash", "-c", script, "ackproof"].map(String::from).into()
}

fn failed(error: impl Display) -> EnvError {
    EnvError::new("cannot set up the project's PostgreSQL", redact_log(&error.to_string()))
}
