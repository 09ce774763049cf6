//! Keeps the copy of the keyspace up to date. It reads all keys once, and then only those that
//! change. A read can be cancelled at any point without losing a change.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use redis::RedisResult;

use super::client::{Client, Endpoint, Status};
use super::keyspace::Keyspace;
use super::notifications::Notifications;
use crate::servers::stores::redis::keys::Key;
use crate::servers::stores::redis::usage::Login;

pub(super) struct Reader {
    pub keyspace: Keyspace,
    endpoint: Endpoint,
    /// The keys of a replica are compared on its primary.
    is_replica: bool,
    /// Without them, each read scans all keys.
    notifications: Option<Notifications>,
    has_scanned: bool,
}

async fn log_in(address: SocketAddr, login: Login) -> RedisResult<(Endpoint, Status)> {
    let endpoint = Endpoint { address, login };
    let status = Client::connect(&endpoint).await?.status().await?;
    Ok((endpoint, status))
}

impl Reader {
    /// If no login works, the error is that of connecting without one.
    pub(crate) async fn connect(address: SocketAddr, logins: Vec<Login>) -> RedisResult<Self> {
        let mut outcome = log_in(address, Login::default()).await;
        for login in logins {
            if outcome.is_err() {
                outcome = log_in(address, login).await.or(outcome);
            }
        }
        let (endpoint, Status { is_replica, .. }) = outcome?;
        // The server may lack RESP3, or forbid CONFIG.
        let notifications = match is_replica {
            true => None,
            false => Notifications::subscribe(&endpoint).await.ok().flatten(),
        };
        let keyspace = Keyspace::default();
        Ok(Self { keyspace, endpoint, is_replica, notifications, has_scanned: false })
    }

    pub(crate) async fn keep_initial_state(&mut self) -> RedisResult<()> {
        if self.is_replica {
            return Ok(());
        }
        let mut client = Client::connect(&self.endpoint).await?;
        let keys = client.all_keys().await?;
        for (key, entry) in client.read(keys).await? {
            if let Some(entry) = entry {
                self.keyspace.add_initial(key, entry);
            }
        }
        self.has_scanned = true;
        Ok(())
    }

    pub(crate) async fn refresh(&mut self, is_for_comparison: bool) -> RedisResult<()> {
        self.take_notifications().await;
        let mut needs_scan = self.notifications.is_none() || !self.has_scanned;
        let is_current = !needs_scan && !is_for_comparison && self.keyspace.stale.is_empty();
        if is_current || self.is_replica {
            return Ok(());
        }
        // A server with a `timeout` closes an idle connection, unless it has a subscription.
        let mut client = Client::connect(&self.endpoint).await?;
        self.read_keys(&mut client, self.keyspace.stale.clone()).await?;
        if is_for_comparison {
            // FLUSHDB has no notification.
            let key_count = client.status().await?.key_count;
            needs_scan |= key_count != self.keyspace.existing_keys().count();
        }
        if needs_scan {
            let mut keys = client.all_keys().await?;
            keys.extend(self.keyspace.existing_keys().cloned());
            self.read_keys(&mut client, keys).await?;
            self.has_scanned = true;
        }
        Ok(())
    }

    async fn take_notifications(&mut self) {
        let Some(notifications) = &mut self.notifications else { return };
        let are_complete = notifications.catch_up().await;
        for (key, change) in notifications.drain() {
            self.keyspace.note_notification(key, &change);
        }
        if !are_complete {
            self.notifications = None;
        }
    }

    async fn read_keys(&mut self, client: &mut Client, keys: BTreeSet<Key>) -> RedisResult<()> {
        for (key, entry) in client.read(keys).await? {
            self.keyspace.update(key, entry);
        }
        Ok(())
    }
}
