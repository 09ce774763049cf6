//! Keeps copies of the files that a stack mounts in a volume. They are uploaded once. Each sandbox
//! has a further copy of the writable ones, which a relay restores between units.

mod listing;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use bollard::Docker;
use bollard::models::{Mount, MountType};
use tokio::sync::OnceCell;

use self::listing::ServiceMounts;
use super::images::Images;
use super::mounts::{self, PlannedMount, Source, bind};
use super::network::Anchor;
use super::owner::Owner;
use super::project::Service;
use super::relays::FILES_FOLDER;
use super::stack::Stack;
use crate::host::env::EnvError;
use crate::host::env::docker::inspect_image;
use crate::host::process::container::upload::upload;

pub(super) struct Copies {
    /// The volume's folder with the uploaded files.
    originals: String,
    mounts_by_service: BTreeMap<String, Vec<PlannedMount>>,
    /// The services under test, by name.
    subjects: BTreeMap<String, Subject>,
    /// The stored paths that some container may change.
    writable: BTreeSet<PathBuf>,
    uploaded: OnceCell<Result<(), EnvError>>,
}

struct Subject {
    image: String,
    user: Option<String>,
}

impl Copies {
    pub(crate) fn of(stack: &Stack, images: &Images, originals: String) -> Self {
        let mut mounts_by_service = BTreeMap::new();
        let mut writable = BTreeSet::new();
        let old = stack.old.as_ref().map(|old| (&old.project, &old.service));
        let mut under_test = stack.services.clone();
        under_test.extend(old.map(|(_, service)| service.clone()));
        for (project, service) in stack.started().map(|one| (&stack.project, one)).chain(old) {
            let mounts = mounts::of_service(project, service, &under_test);
            for mount in mounts.iter().filter(|mount| !mount.is_read_only) {
                if let Source::Stored { path, .. } = &mount.source {
                    writable.insert(path.clone());
                }
            }
            mounts_by_service.insert(service.name.clone(), mounts);
        }
        let mut subjects = BTreeMap::new();
        for service in &under_test {
            let image = images[&service.name].id.clone();
            subjects.insert(service.name.clone(), Subject { image, user: service.user.clone() });
        }
        Self { originals, mounts_by_service, subjects, writable, uploaded: OnceCell::new() }
    }

    /// Makes the files of the owner's containers equal to the user's at the time of the upload.
    pub(crate) async fn restore(&self, owner: &Owner, anchor: &Anchor) -> Result<(), EnvError> {
        let upload = || async { self.upload(owner.docker(), anchor).await.map_err(copy_error) };
        self.uploaded.get_or_init(upload).await.clone()?;
        for path in &self.writable {
            let original = format!("{FILES_FOLDER}/{}/{}", self.originals, path.display());
            let copy = format!("{FILES_FOLDER}/{}/{}", owner.name, path.display());
            anchor.relay.mirror(&original, &copy).await.map_err(copy_error)?;
        }
        Ok(())
    }

    /// `volume` is the engine's own path of the volume.
    pub(crate) fn mounts(&self, service: &Service, owner: &Owner, volume: &Path) -> Vec<Mount> {
        let mut mounts = Vec::new();
        for PlannedMount { source, target, is_read_only } in &self.mounts_by_service[&service.name]
        {
            let mount = match source {
                Source::Tmpfs => {
                    let target = Some(target.clone());
                    Mount { typ: Some(MountType::TMPFS), target, ..Mount::default() }
                }
                Source::Volume(name) => owner.volume(name, target),
                Source::System(path) => bind(path, target),
                Source::Stored { path, .. } => {
                    // A read-only mount shows what another container writes.
                    let can_change = self.writable.iter().any(|parent| path.starts_with(parent));
                    let folder = if can_change { &owner.name } else { &self.originals };
                    bind(&volume.join(folder).join(path), target)
                }
            };
            mounts.push(Mount { read_only: Some(*is_read_only), ..mount });
        }
        mounts
    }

    async fn upload(&self, docker: &Docker, anchor: &Anchor) -> io::Result<()> {
        let mut services = Vec::new();
        for (name, mounts) in &self.mounts_by_service {
            let needs_owner_rights = match self.subjects.get(name) {
                Some(subject) => !subject.runs_as_root(docker).await?,
                None => false,
            };
            services.push(ServiceMounts { mounts: mounts.clone(), needs_owner_rights });
        }
        let folder = PathBuf::from(&self.originals);
        let entries =
            tokio::task::spawn_blocking(move || listing::entries(&services, &folder)).await??;
        if entries.is_empty() {
            return Ok(());
        }
        Box::pin(upload(docker, &anchor.container, FILES_FOLDER, entries)).await
    }
}

impl Subject {
    async fn runs_as_root(&self, docker: &Docker) -> io::Result<bool> {
        let image = inspect_image(docker, &self.image).await.map_err(io::Error::other)?;
        let user = self.user.clone().or_else(|| image.config?.user).unwrap_or_default();
        Ok(matches!(user.split(':').next(), Some("" | "0" | "root")))
    }
}

fn copy_error(error: io::Error) -> EnvError {
    EnvError::new("cannot copy the files that the Compose file mounts", error)
}
