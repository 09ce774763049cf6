//! Builds or pulls the images of a Compose project. A build gets a name of ackproof's own, so the
//! user's images keep theirs.

use std::collections::BTreeMap;
use std::io::{self, Write};

use bollard::models::HealthConfig;
use tokio::process::Command;
use tokio::sync::Mutex;

use super::project::{Build, Service};
use super::stack::Stack;
use crate::evidence::secrets::redact_log;
use crate::host::containers::engine::DockerEngine;
use crate::host::containers::image::{find, find_or_pull, is_foreign, unique_tag};
use crate::host::containers::run_tags;
use crate::host::env::docker::inspect_image;
use crate::host::env::{EnvError, round};
use crate::host::process::tool;
use crate::names::setup_failure::SetupFailure;

const SOURCE: &str = "compose";

/// The image of each started service, by the service's name.
pub(crate) type Images = BTreeMap<String, Image>;

#[derive(Debug, Clone)]
pub(crate) struct Image {
    /// The image's id. It stays valid if another run builds the same name, because this run has its
    /// own tag.
    pub id: String,
    /// Its `HEALTHCHECK`, or the default.
    pub(super) health_check: HealthConfig,
}

pub(crate) async fn obtain(engine: &DockerEngine, stack: &Stack) -> Result<Images, EnvError> {
    let mut images = Images::new();
    let old = stack.old.as_ref().map(|old| &old.service);
    let services: Vec<&Service> = stack.started().chain(old).collect();
    for service in services {
        images.insert(service.name.clone(), obtain_for(engine, service).await?);
    }
    Ok(images)
}

/// By round and name: the name under which this run keeps each image, or why it has none.
type Obtained = BTreeMap<(u64, String), Result<String, EnvError>>;

/// Each image is obtained once in a round, and so is a failure.
pub(crate) async fn obtain_for(
    engine: &DockerEngine,
    service: &Service,
) -> Result<Image, EnvError> {
    static OBTAINED: Mutex<Obtained> = Mutex::const_new(BTreeMap::new());
    let mut obtained = OBTAINED.lock().await;
    let context = format!("image of Compose service `{}`", service.name);
    let failed = |error: EnvError| {
        let failure = error.setup_failure.unwrap_or(SetupFailure::ComposeImage);
        EnvError::new(&context, redact_log(&error.to_string())).with_setup_failure(failure)
    };
    let builds = service.build.iter().flat_map(Build::with_bases).map(Some);
    let mut kept_name = String::new();
    for build in builds.chain(service.build.is_none().then_some(None)) {
        let name =
            build.map_or_else(|| service.image.clone().unwrap_or_default(), Build::image_name);
        let key = (round::current(), name.clone());
        if !obtained.contains_key(&key) {
            let outcome = match build {
                Some(build) => build_on_any_platform(engine, build).await,
                None => pull(engine, service, &name).await,
            };
            obtained.insert(key.clone(), outcome);
        }
        kept_name = obtained[&key].clone().map_err(failed)?;
    }
    let inspected = inspect_image(engine.docker(), &kept_name).await;
    let image = inspected.map_err(|error| {
        EnvError::new(&context, error).with_setup_failure(SetupFailure::ComposeImage)
    })?;
    let config = image.config.unwrap_or_default();
    Ok(Image {
        id: image.id.unwrap_or(kept_name),
        health_check: config.healthcheck.unwrap_or_default(),
    })
}

/// Returns the image's id, because the user may give its name to another image during the run.
async fn pull(engine: &DockerEngine, service: &Service, name: &str) -> Result<String, EnvError> {
    let platform = if_foreign(engine, service.platform.as_deref()).await;
    find_or_pull(engine, name, SOURCE, platform).await?;
    let inspected = inspect_image(engine.docker(), name).await;
    let image = inspected.map_err(|error| EnvError::new("inspect", error))?;
    Ok(image.id.unwrap_or_else(|| name.to_owned()))
}

async fn build_on_any_platform(engine: &DockerEngine, build: &Build) -> Result<String, EnvError> {
    let platform = if_foreign(engine, build.platform.as_deref()).await;
    if let Err(error) = build_for(engine, build, platform).await {
        // A file that was written on Apple silicon may name a platform that CI cannot emulate.
        if platform.is_none() || build_for(engine, build, None).await.is_err() {
            return Err(error);
        }
    }
    Ok(run_tags::name_for(&build.image_name()))
}

async fn if_foreign<'a>(engine: &DockerEngine, platform: Option<&'a str>) -> Option<&'a str> {
    let platform = platform?;
    is_foreign(engine, platform).await.then_some(platform)
}

/// Builds an image for a platform, and fails if the engine cannot execute the result.
async fn build_for(
    engine: &DockerEngine,
    build: &Build,
    platform: Option<&str>,
) -> Result<(), EnvError> {
    let command = build_command(build, platform).map_err(|error| EnvError::new("build", error))?;
    let built = tool::run("build", unique_tag("compose"), command).await;
    built.map_err(|error| error.with_setup_failure(SetupFailure::ImageBuild))?;
    if platform.is_some() {
        let found = find(engine, &build.image_name(), SOURCE).await;
        found.map_err(|reason| EnvError::new("build", reason))?;
    }
    Ok(())
}

fn build_command(build: &Build, platform: Option<&str>) -> io::Result<Command> {
    let mut command = Command::new("docker");
    command.args(["build", "--force-rm", "--tag"]).arg(build.image_name());
    command.arg("--tag").arg(run_tags::name_for(&build.image_name()));
    // Another builder would neither see the engine's images, nor put the result among them.
    command.env_remove("BUILDX_BUILDER");
    if let Some(platform) = platform {
        command.arg("--platform").arg(platform);
    }
    if let Some(dockerfile) = build.dockerfile_inline.clone() {
        let (reader, mut writer) = io::pipe()?;
        // A long Dockerfile does not fit in the pipe.
        std::thread::spawn(move || writer.write_all(dockerfile.as_bytes()));
        command.args(["--file", "-"]).stdin(reader);
    } else if let Some(path) = build.dockerfile_path() {
        command.arg("--file").arg(path);
    } else if let Some(path_in_repository) = &build.dockerfile {
        command.arg("--file").arg(path_in_repository);
    }
    for (option, value) in [("--target", &build.target), ("--network", &build.network)] {
        if let Some(value) = value {
            command.arg(option).arg(value);
        }
    }
    for (argument, value) in build.arguments() {
        // An error shows the command line, so the value goes through the environment.
        command.arg("--build-arg").arg(&argument).env(&argument, value);
    }
    for (name, context) in &build.additional_contexts {
        command.arg("--build-context").arg(format!("{name}={context}"));
    }
    for agent in &build.ssh {
        // Compose prints `ID=PATH` as `ID: PATH`.
        command.arg("--ssh").arg(agent.replacen(": ", "=", 1));
    }
    for (id, secret) in &build.secret_sources {
        let source = match &secret.file {
            Some(file) => format!("src={}", file.display()),
            None => format!("env={}", secret.environment.as_ref().unwrap_or(id)),
        };
        if let (Some(variable), Some(value)) = (&secret.environment, &secret.content) {
            // Docker does not read `.env`.
            command.env(variable, value);
        }
        command.arg("--secret").arg(format!("id={id},{source}"));
    }
    command.arg(&build.context);
    Ok(command)
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;

    use super::*;
    use crate::host::containers::compose::project::FileSource;

    #[test]
    fn a_build_gets_its_platform_its_keys_and_its_secrets() {
        let secret = FileSource {
            file: None,
            content: Some(String::from("private")),
            environment: Some(String::from("TOKEN")),
        };
        let build = Build {
            context: String::from("/app"),
            ssh: ["default", "key: /app/id"].map(String::from).into(),
            secret_sources: BTreeMap::from([(String::from("token"), secret)]),
            ..Build::default()
        };
        let command = build_command(&build, Some("linux/amd64")).expect("a command");
        let arguments = Vec::from_iter(command.as_std().get_args().filter_map(OsStr::to_str));
        let line = arguments.join(" ");
        assert!(line.contains(" --platform linux/amd64 "), "{line}");
        let end = "--ssh default --ssh key=/app/id --secret id=token,env=TOKEN /app";
        assert!(line.ends_with(end), "{line}");
        let variables = Vec::from_iter(command.as_std().get_envs());
        let token = (OsStr::new("TOKEN"), Some(OsStr::new("private")));
        assert_eq!(variables, [(OsStr::new("BUILDX_BUILDER"), None), token]);
    }
}
