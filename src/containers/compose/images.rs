//! Builds or pulls the images of a Compose project. A build gets a name of ackproof's own, so the
//! user's images keep theirs.

use std::collections::BTreeMap;
use std::path::Path;

use tokio::process::Command;
use tokio::sync::Mutex;

use super::project::{Build, Service};
use super::stack::Stack;
use crate::containers::engine::DockerEngine;
use crate::containers::image::{resolve_for_worker, unique_tag};
use crate::env::EnvError;
use crate::evidence::hashing::sha256_of;
use crate::evidence::secrets::redact_log;
use crate::process::tool;

/// The image of each started service, by the service's name.
pub(crate) type Images = BTreeMap<String, Image>;

#[derive(Debug, Clone)]
pub(crate) struct Image {
    /// An id stays valid if another run builds the same name.
    pub id: String,
    /// The test of its `HEALTHCHECK`, or empty.
    pub(super) health_test: Vec<String>,
}

/// Each image is obtained once by this process, and so is a failure.
pub(crate) async fn obtain(engine: &DockerEngine, stack: &Stack) -> Result<Images, EnvError> {
    static OBTAINED: Mutex<BTreeMap<String, Result<Image, EnvError>>> =
        Mutex::const_new(BTreeMap::new());
    let mut obtained = OBTAINED.lock().await;
    let mut images = Images::new();
    let services: Vec<&Service> = stack.started().collect();
    for service in services {
        let name = image_name(service);
        if !obtained.contains_key(&name) {
            obtained.insert(name.clone(), obtain_one(engine, service, &name).await);
        }
        images.insert(service.name.clone(), obtained[&name].clone()?);
    }
    Ok(images)
}

/// Services with the same build settings share an image.
fn image_name(service: &Service) -> String {
    let Some(Build { context, dockerfile, args, target, .. }) = &service.build else {
        return service.image.clone().unwrap_or_default();
    };
    let settings = format!("{context} {dockerfile:?} {args:?} {target:?}");
    format!("ackproof/compose:{}", &sha256_of(settings.as_bytes())[..16])
}

async fn obtain_one(
    engine: &DockerEngine,
    service: &Service,
    name: &str,
) -> Result<Image, EnvError> {
    let context = format!("image of Compose service `{}`", service.name);
    let obtained = match &service.build {
        Some(build) => tool::run("build", unique_tag("compose"), build_command(build, name)).await,
        None => resolve_for_worker(engine, name).await.map(drop),
    };
    obtained.map_err(|error| EnvError::new(&context, redact_log(&error.to_string())))?;
    let inspected = engine.docker().inspect_image(name).await;
    let image = inspected.map_err(|error| EnvError::new(&context, error))?;
    let health_test = image.config.and_then(|config| config.healthcheck?.test);
    Ok(Image {
        id: image.id.unwrap_or_else(|| name.to_owned()),
        health_test: health_test.unwrap_or_default(),
    })
}

fn build_command(build: &Build, name: &str) -> Command {
    let mut command = Command::new("docker");
    command.args(["build", "--force-rm", "--tag", name]);
    if let Some(dockerfile) = &build.dockerfile {
        command.arg("--file").arg(Path::new(&build.context).join(dockerfile));
    }
    for (option, value) in [("--target", &build.target), ("--network", &build.network)] {
        if let Some(value) = value {
            command.arg(option).arg(value);
        }
    }
    for (argument, value) in &build.args {
        // An error shows the command line, so the value goes through the environment.
        if let Some(value) = value {
            command.arg("--build-arg").arg(argument).env(argument, value);
        }
    }
    command.arg(&build.context);
    command
}
