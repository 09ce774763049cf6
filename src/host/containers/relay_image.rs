//! The image that has only the relay. It is made from the executable that ackproof embeds, so it
//! needs no registry.

use std::io;

use bollard::query_parameters::CreateImageOptionsBuilder;
use bollard::{Docker, body_full};
use futures_util::TryStreamExt;

use crate::evidence::hashing::sha256_of;
use crate::host::env::docker::inspect_image;
use crate::host::process::container::upload::{Entry, write_archive};
use crate::host::process::relay;

const REPOSITORY: &str = "ackproof/relay";

/// Returns the image's name. It stays as a cache.
pub(super) async fn import(docker: &Docker) -> io::Result<String> {
    let hash = sha256_of(relay::executable()?);
    let tag = &hash[..16];
    let name = format!("{REPOSITORY}:{tag}");
    if inspect_image(docker, &name).await.is_err() {
        let archive = write_archive(Entry::relay()?, Vec::<u8>::new()).await?;
        let options = CreateImageOptionsBuilder::new().from_src("-").repo(REPOSITORY).tag(tag);
        let body = body_full(archive.into());
        let progress = docker.create_image(Some(options.build()), Some(body), None);
        progress.try_collect::<Vec<_>>().await.map_err(io::Error::other)?;
    }
    Ok(name)
}
