//! Makes the seed of a Compose project's PostgreSQL, once for all units: chooses between the
//! project's image and the pinned one, and runs the project's set-up in it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared};
use parking_lot::Mutex;

use super::{Launcher, NO_ADDRESSES, ServerPool, interrupted, resolve_images, server_spec};
use crate::host::containers::compose::database::seed::{self, SeedContainer, SeedOptions};
use crate::host::containers::compose::database::{DatabaseSettings, official_tag};
use crate::host::containers::compose::images;
use crate::host::containers::compose::project::Service;
use crate::host::containers::engine::DockerEngine;
use crate::host::containers::image::{self, ImageChoice, ResolvedImage};
use crate::host::env::EnvError;
use crate::host::env::run_lock::Keep;
use crate::plan::ServerKey;
use crate::reports::progress::ProgressEvent;
use crate::servers::pool::node::ImagesByPin;
use crate::suite::definition::compose::ComposeSpec;

/// The `source` of an image that a Compose file names.
pub(super) const FROM_COMPOSE: &str = "compose";
/// An init script can load a large dump.
const SET_UP_TIMEOUT: Duration = Duration::from_secs(600);

/// Equal requests get the same seed.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct SeedRequest {
    pub compose: ComposeSpec,
    pub pinned: ServerKey,
    pub options: SeedOptions,
    /// Whether the test creates the tables with a schema or a migration command.
    pub has_own_tables: bool,
}

pub(super) struct Seed {
    pub image: String,
    /// The image that it was made from.
    pub base: ResolvedImage,
    /// Has the version of that image.
    pub key: ServerKey,
    pub main_database: String,
}

impl Seed {
    /// The digest is that of the base, because the seed's own differs in each run.
    pub(super) fn images(&self) -> ImagesByPin {
        let image = ResolvedImage { name: self.image.clone(), ..self.base.clone() };
        Arc::new([(self.key.pin.clone(), image)].into())
    }
}

type SeedTask = Shared<BoxFuture<'static, Result<Arc<Seed>, EnvError>>>;

#[derive(Clone, Default)]
pub(super) struct Seeds(Arc<Mutex<Vec<(SeedRequest, SeedTask)>>>);

impl ServerPool {
    /// The work continues if a waiting unit is cancelled, so that its container is removed.
    pub(super) fn seed(&self, request: &SeedRequest, database: &DatabaseSettings) -> SeedTask {
        let mut tasks = self.seeds.0.lock();
        if let Some((_, task)) = tasks.iter().find(|(other, _)| other == request) {
            return task.clone();
        }
        let work = tokio::spawn(self.launcher.clone().make_seed(request.clone(), database.clone()));
        let task = async { work.await.map_err(|_| interrupted())?.map(Arc::new) }.boxed().shared();
        tasks.push((request.clone(), task.clone()));
        task
    }

    /// Why this seed cannot be made. An interruption does not count.
    pub(crate) async fn seed_error(
        &self,
        request: &SeedRequest,
        database: &DatabaseSettings,
    ) -> Option<EnvError> {
        let error = self.seed(request, database).await.err()?;
        (!*self.launcher.setup.cancel.borrow()).then_some(error)
    }

    /// Call this once the servers are removed.
    pub(crate) async fn remove_seeds(&self) {
        let setup = &self.launcher.setup;
        let tasks = self.seeds.0.lock().clone();
        for (_, task) in tasks {
            if let (Ok(made), Ok(engine)) = (task.await, &setup.engine)
                && setup.keep != Keep::Everything
            {
                seed::remove_image(engine, &made.image).await;
            }
        }
    }
}

impl Launcher {
    async fn make_seed(
        self,
        request: SeedRequest,
        database: DatabaseSettings,
    ) -> Result<Seed, EnvError> {
        let engine = self.setup.engine.clone()?;
        let service = database.first_service();
        let (container, base) = self.start_seed_container(&engine, &request, service).await?;
        let mut key = request.pinned.clone();
        key.images.clear();
        let mut defaults = Vec::new();
        if base.source == FROM_COMPOSE {
            key.pin = container.major_version.to_string();
        } else if official_tag(service).is_none() {
            // Images such as Debezium's have this built in, and it does no harm to others.
            defaults.push(String::from("wal_level = logical"));
        }
        let made = async {
            let set_up = container.initialise(&database, &request.options, &defaults);
            let set_up = tokio::time::timeout(SET_UP_TIMEOUT, self.unless_cancelled(set_up));
            let main_database = set_up.await.map_err(|_| {
                let problem = format!("did not finish in {} s", SET_UP_TIMEOUT.as_secs());
                EnvError::new(format!("the init scripts of `{}`", service.name), problem)
            })??;
            Ok(Seed { image: container.commit().await?, base, key, main_database })
        };
        let outcome = made.await;
        container.remove().await;
        outcome
    }

    async fn start_seed_container(
        &self,
        engine: &DockerEngine,
        request: &SeedRequest,
        service: &Service,
    ) -> Result<(SeedContainer, ResolvedImage), EnvError> {
        if prefers_project_image(request, service, self.setup.images) {
            let error = match self.start_project_image(engine, service).await {
                Ok(started) => return Ok(started),
                Err(error) => error,
            };
            // A build often adds init scripts, without which the tables would be wrong.
            if *self.setup.cancel.borrow() || service.build.is_some() && !request.has_own_tables {
                return Err(error);
            }
            let text = format!(
                "postgres {} replaces the image of `{}`: {}",
                request.pinned.pin, service.name, error.detail
            );
            if official_tag(service).is_some() {
                let _ = self.progress.send(ProgressEvent::Note { text });
            } else {
                tracing::warn!("{text}");
            }
        }
        self.start_pinned_image(engine, &request.pinned).await
    }

    async fn start_project_image(
        &self,
        engine: &DockerEngine,
        service: &Service,
    ) -> Result<(SeedContainer, ResolvedImage), EnvError> {
        let image = self.unless_cancelled(images::obtain_for(engine, service)).await?;
        let container = SeedContainer::start(engine, &image.id, &self.setup.labels).await?;
        let name = service.image.clone().unwrap_or_else(|| format!("build of {}", service.name));
        Ok((container, ResolvedImage { name, digest: image.id, source: FROM_COMPOSE }))
    }

    async fn start_pinned_image(
        &self,
        engine: &DockerEngine,
        key: &ServerKey,
    ) -> Result<(SeedContainer, ResolvedImage), EnvError> {
        let setup = &self.setup;
        let spec = server_spec(key, NO_ADDRESSES)?;
        let mut may_rebuild = true;
        loop {
            let images = self.unless_cancelled(resolve_images(key, engine, setup)).await?;
            let base = images[&key.pin].clone();
            match SeedContainer::start(engine, &base.name, &setup.labels).await {
                // An image that an earlier release has built lacks `psql`.
                Err(error) if may_rebuild && base.source == "local" => {
                    tracing::warn!("building {} again: {}", base.name, error.detail);
                    self.unless_cancelled(image::build(&spec, setup.recipes.as_deref())).await?;
                    may_rebuild = false;
                }
                started => return Ok((started?, base)),
            }
        }
    }
}

fn prefers_project_image(request: &SeedRequest, service: &Service, choice: ImageChoice) -> bool {
    let pinned = &request.pinned;
    let has_pinned_image = !pinned.images.is_empty();
    let is_covered_by_pin =
        official_tag(service).is_some_and(|tag| tag == pinned.pin || choice == ImageChoice::Local);
    !(request.compose.pinned_postgres || has_pinned_image || is_covered_by_pin)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::names::ServerKind;

    #[test]
    fn the_image_of_the_project_runs_unless_a_pin_replaces_it() {
        for (image, pinned_postgres, choice, expected) in [
            ("postgis/postgis:17-3.5", false, ImageChoice::Local, true),
            ("postgis/postgis:17-3.5", true, ImageChoice::Auto, false),
            ("postgres:16-alpine", false, ImageChoice::Auto, true),
            ("postgres:16-alpine", false, ImageChoice::Local, false),
            ("postgres:17", false, ImageChoice::Auto, false),
        ] {
            let pin = String::from("17");
            let settings = Default::default();
            let request = SeedRequest {
                compose: ComposeSpec { pinned_postgres, ..ComposeSpec::default() },
                pinned: ServerKey { settings, ..ServerKey::new(ServerKind::Postgres, &pin) },
                options: SeedOptions { runs_init_scripts: true, database_name: None },
                has_own_tables: false,
            };
            let service = Service { image: Some(image.to_owned()), ..Service::default() };
            assert_eq!(prefers_project_image(&request, &service, choice), expected, "{image}");
        }
    }
}
