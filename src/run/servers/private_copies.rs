//! Copies of a shared server that serve one unit at a time. Units with the same fixed database name
//! run in parallel on them.

use std::sync::Arc;

use futures_util::future::select_all;
use tokio::sync::{Mutex, OwnedMutexGuard};

use super::{BootResult, Server, ServerPool};
use crate::plan::ServerKey;

/// This also limits the networks of Compose units. Docker's default pools hold about 30.
const MAX_COPIES: usize = 12;

/// One lock for each copy.
#[derive(Clone, Default)]
pub(super) struct Locks([Arc<Mutex<()>>; MAX_COPIES]);

impl ServerPool {
    /// Takes the first free copy, so that no more of them boot than run at once. The copy is the
    /// caller's until the guard is dropped.
    pub(in crate::run) async fn acquire_private_copy(
        &self,
        key: &ServerKey,
    ) -> BootResult<(Arc<Server>, OwnedMutexGuard<()>)> {
        let mut claims = Vec::new();
        for lock in &self.private_copies.0 {
            claims.push(Box::pin(Arc::clone(lock).lock_owned()));
        }
        // The other claims must not wait in their queues while the copy boots.
        let (guard, index, other_claims) = select_all(claims).await;
        drop(other_claims);
        Ok((self.acquire_copy(key, index + 1).await?, guard))
    }
}
