//! Hashes the files of a server's software in an image, without starting the server. Unlike an
//! image id, the hash is the same on every machine.

use std::collections::BTreeMap;

use bollard::models::ContainerCreateBody;
use bollard::query_parameters::{LogsOptionsBuilder, WaitContainerOptions};
use futures_util::{StreamExt, TryStreamExt};

use super::engine::DockerEngine;
use super::image::{PINNED, ResolvedImage};
use super::spec::ServerSpec;
use crate::host::env::EnvError;

/// A script that prints one SHA-256 over the files' base names and contents, sorted by their
/// hashes. It prints no hash if a file is unreadable or there are no files.
fn hash_script(files: &str) -> String {
    let names_only = "sed 's#  .*/#  #'";
    format!(
        "all=$(sha256sum {files}) && printf '%s\\n' \"$all\" | {names_only} | LC_ALL=C sort \
         | sha256sum | cut -c1-64"
    )
}

/// Hashes the files that `spec.contents` names, in a temporary container of the image.
pub(crate) async fn hash_server_files(
    engine: &DockerEngine,
    image: &ResolvedImage,
    spec: &ServerSpec,
    labels: &BTreeMap<String, String>,
) -> Result<String, EnvError> {
    // The layout of a pinned image is unknown, and its digest covers every file.
    if image.source == PINNED {
        return Ok(image.digest.rsplit(':').next().unwrap_or_default().to_owned());
    }
    let context = format!("cannot hash the contents of {}", image.name);
    let output = run_script(engine, &image.name, hash_script(spec.contents), labels).await;
    let output = output.map_err(|e| EnvError::new(&context, e))?;
    let hash = output.trim();
    let is_sha256 = hash.len() == 64 && hash.bytes().all(|byte| byte.is_ascii_hexdigit());
    if !is_sha256 {
        return Err(EnvError::new(&context, format!("expected a hash, got: {hash}")));
    }
    Ok(hash.to_owned())
}

/// Runs a shell script in a temporary container without a network, and returns all of its output.
pub(super) async fn run_script(
    engine: &DockerEngine,
    image: &str,
    script: String,
    labels: &BTreeMap<String, String>,
) -> Result<String, bollard::errors::Error> {
    let body = ContainerCreateBody {
        image: Some(image.to_owned()),
        entrypoint: Some(vec![String::from("sh"), String::from("-c")]),
        cmd: Some(vec![script]),
        labels: Some(labels.clone().into_iter().collect()),
        network_disabled: Some(true),
        ..ContainerCreateBody::default()
    };
    let docker = engine.docker();
    let container = docker.create_container(None, body).await?;
    let output = run_to_exit(engine, &container.id).await;
    // The output is already read, and `ackproof clean` removes a container that remains.
    let _ = engine.remove_container(&container.id).await;
    output
}

async fn run_to_exit(engine: &DockerEngine, id: &str) -> Result<String, bollard::errors::Error> {
    let docker = engine.docker();
    docker.start_container(id, None).await?;
    let mut exit = docker.wait_container(id, None::<WaitContainerOptions>);
    // A nonzero exit code arrives as an error. It is ignored, because the output explains more.
    while let Some(Ok(_)) = exit.next().await {}
    let options = LogsOptionsBuilder::new().stdout(true).stderr(true).build();
    let chunks: Vec<_> = docker.logs(id, Some(options)).try_collect().await?;
    Ok(chunks.iter().map(ToString::to_string).collect())
}
