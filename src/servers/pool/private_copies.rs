//! Further copies of a shared server. A private one serves one unit at a time, so that units with
//! the same fixed database names run in parallel.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::select_all;
use tokio::sync::{Mutex, OwnedMutexGuard};

use super::seeds::{Seed, SeedRequest};
use super::{BootResult, BootTask, Launcher, Server, ServerPool};
use crate::host::containers::compose::database::{DatabaseSettings, seed};
use crate::host::env::EnvError;
use crate::host::env::health::cpu_count;
use crate::host::wait::{self, PollOutcome};
use crate::plan::ServerKey;

/// This also limits the networks of Compose units. Docker's default pools hold about 30.
const MAX_COMPOSE_COPIES: usize = 12;
/// A service on the host needs no network. Its units mostly wait, so a core serves several.
const HOST_COPIES_PER_CORE: usize = 4;
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// One lock for each copy.
#[derive(Clone)]
pub(super) struct Locks(Vec<Arc<Mutex<()>>>);

impl Default for Locks {
    fn default() -> Self {
        let count = MAX_COMPOSE_COPIES.max(cpu_count() * HOST_COPIES_PER_CORE);
        Self(std::iter::repeat_with(Arc::default).take(count).collect())
    }
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CopyId {
    key: ServerKey,
    seed_image: Option<String>,
    number: usize,
    is_second_attempt: bool,
}

/// The server is the caller's until the guard is dropped.
pub(crate) type PrivateCopy = (Arc<Server>, OwnedMutexGuard<()>);

impl ServerPool {
    /// Waits until another server with this key has booted. A failed boot is repeated once.
    pub(crate) async fn acquire_copy(
        &self,
        key: &ServerKey,
        number: usize,
    ) -> BootResult<Arc<Server>> {
        let (task, _) = self.boot_copy(key, None, number, false);
        if let Ok(server) = task.wait().await {
            return Ok(server);
        }
        let (task, _) = self.boot_copy(key, None, number, true);
        task.wait().await
    }

    pub(crate) async fn acquire_private_copy(&self, key: &ServerKey) -> BootResult<PrivateCopy> {
        let (number, guard) = self.claim_copy(MAX_COMPOSE_COPIES).await;
        Ok((self.acquire_copy(key, number).await?, guard))
    }

    /// Like [`Self::acquire_private_copy`], for a unit without a Compose project.
    pub(crate) async fn acquire_copy_for_host(&self, key: &ServerKey) -> BootResult<PrivateCopy> {
        let (number, guard) = self.claim_copy(usize::MAX).await;
        Ok((self.acquire_copy(key, number).await?, guard))
    }

    /// A PostgreSQL server as a Compose project's set-up has left it.
    pub(crate) async fn acquire_seeded_copy(
        &self,
        request: &SeedRequest,
        database: &DatabaseSettings,
    ) -> BootResult<PrivateCopy> {
        let seed = self.seed(request, database).await?;
        let (number, guard) = self.claim_copy(MAX_COMPOSE_COPIES).await;
        let (task, is_new) = self.boot_copy(&seed.key, Some(Arc::clone(&seed)), number, false);
        let server = task.wait().await?;
        if !is_new {
            self.reset(&server).await?;
        }
        server.effects_database()?.set_project_database(&seed.main_database);
        Ok((server, guard))
    }

    pub(super) fn unseeded_copies(&self) -> Vec<BootTask> {
        let copies = self.copies.lock();
        let unseeded = copies.iter().filter(|(id, _)| id.seed_image.is_none());
        unseeded.map(|(_, task)| task.clone()).collect()
    }

    /// Takes the first free copy, so that no more of them boot than run at once.
    async fn claim_copy(&self, limit: usize) -> (usize, OwnedMutexGuard<()>) {
        let mut claims = Vec::new();
        for lock in self.private_copies.0.iter().take(limit) {
            claims.push(Box::pin(Arc::clone(lock).lock_owned()));
        }
        let (guard, index, _) = select_all(claims).await;
        (index + 1, guard)
    }

    /// The boot of a private copy, and whether this call has started the boot.
    fn boot_copy(
        &self,
        key: &ServerKey,
        seed: Option<Arc<Seed>>,
        number: usize,
        is_second_attempt: bool,
    ) -> (BootTask, bool) {
        let seed_image = seed.as_ref().map(|seed| seed.image.clone());
        let mut copies = self.copies.lock();
        // A copy that has been upgraded cannot serve another unit.
        let number = if key.then.is_some() { copies.len() } else { number };
        let id = CopyId { key: key.clone(), seed_image, number, is_second_attempt };
        let is_new = !copies.contains_key(&id);
        let suffix = format!("copy-{}", copies.len());
        let boot = || Launcher { seed, ..self.launcher.clone() }.spawn(key.clone(), suffix);
        (copies.entry(id).or_insert_with(boot).clone(), is_new)
    }

    async fn reset(&self, server: &Server) -> Result<(), EnvError> {
        let setup = &self.launcher.setup;
        let database = server.effects_database()?;
        let previous_start = database.start_time().await?;
        seed::begin_reset(&setup.engine.clone()?, &server.first_node().container()).await?;
        let deadline = Instant::now() + setup.settings.boot_deadline;
        let restarted = wait::until("its restart", deadline, POLL_INTERVAL, || async {
            match database.start_time().await {
                Ok(start) => PollOutcome::when(start != previous_start, || "still running"),
                Err(error) => PollOutcome::NotYet(error.to_string()),
            }
        });
        restarted.await.map_err(|timeout| EnvError::new("cannot reset PostgreSQL", timeout))?;
        database.create_worker_role().await
    }
}
