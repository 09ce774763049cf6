//! Gives the images that a run builds a second tag, which is that run's own.
//!
//! With the containerd image store, the default from Docker 29 on, even a cached build gets a new
//! id, and the engine drops an image when its last tag moves. Another run in the same checkout
//! would then delete the image that this one creates its containers from.

use std::collections::HashMap;
use std::path::Path;

use bollard::query_parameters::{ListImagesOptionsBuilder, RemoveImageOptions};

use super::engine::DockerEngine;
use crate::evidence::hashing::sha256_of;
use crate::host::env::run_lock::machine_id;
use crate::host::process::tool;

const REPOSITORY: &str = "ackproof/in-use";

/// Identifies the machine and namespace in which a process id has its meaning.
fn place() -> String {
    sha256_of((machine_id() + &tool::pid_namespace()).as_bytes())[..12].to_owned()
}

pub(super) fn name_for(image: &str) -> String {
    let hash = &sha256_of(image.as_bytes())[..12];
    format!("{REPOSITORY}:{}-{}-{hash}", place(), std::process::id())
}

fn has_ended_owner(name: &str) -> bool {
    let rest = name.strip_prefix(&format!("{REPOSITORY}:{}-", place()));
    let pid = rest.and_then(|rest| rest.split('-').next()?.parse::<u32>().ok());
    pid.is_some_and(|pid| !Path::new("/proc").join(pid.to_string()).exists())
}

/// A tag that cannot be removed, because a kept container uses its image, is tried again later.
pub(super) async fn remove_ended(engine: &DockerEngine) {
    let filter = HashMap::from([(String::from("reference"), vec![REPOSITORY.to_owned()])]);
    let options = ListImagesOptionsBuilder::new().filters(&filter).build();
    let images = engine.docker().list_images(Some(options)).await.unwrap_or_default();
    let names = images.iter().flat_map(|image| &image.repo_tags);
    for name in Vec::from_iter(names.filter(|name| has_ended_owner(name))) {
        let removal = engine.docker().remove_image(name, None::<RemoveImageOptions>, None);
        if let Err(error) = removal.await {
            tracing::debug!(%error, name, "cannot remove the tag of an ended run");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_tag_of_an_ended_process_of_this_machine_is_removed() {
        let own = name_for("ackproof/compose:1");
        let ended = own.replace(&format!("-{}-", std::process::id()), "-4999999-");
        assert!(!has_ended_owner(&own));
        assert!(has_ended_owner(&ended));
        assert!(!has_ended_owner(&ended.replace(&place(), "0123456789ab")));
        assert!(!has_ended_owner("ackproof/compose:1"));
    }
}
