//! Starts a PostgreSQL container for the live tests, and removes it on drop.

use std::collections::BTreeMap;

use ackproof::effects::postgres::{EffectsDatabase, server_spec, worker_url};

use super::{Container, free_addresses, wait_until_ready};

pub struct Database {
    _container: Container,
    /// The runner's access to the server.
    pub ledger: EffectsDatabase,
    pub url: String,
}

impl Database {
    /// Starts the server and waits until it is ready.
    pub async fn start(pin: &str) -> Self {
        let addresses = free_addresses();
        let port = addresses.link;
        let container = Container::start(&server_spec(pin, &BTreeMap::new(), addresses), port);
        let database = EffectsDatabase::connect_lazy(port);
        wait_until_ready("the database", async || database.probe_ready().await).await;
        Self { _container: container, ledger: database, url: worker_url(port) }
    }
}
