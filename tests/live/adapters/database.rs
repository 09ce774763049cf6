//! Starts a PostgreSQL container for the live tests, and removes it on drop.

use std::collections::BTreeMap;

use ackproof::internals::{EffectsDatabase, postgres_spec};

use super::{Container, docker, free_addresses, wait_until_ready};

pub struct DatabaseServer {
    container: Container,
    /// The runner's access to the server.
    pub effects_db: EffectsDatabase,
    pub worker_url: String,
}

impl DatabaseServer {
    /// Starts the PostgreSQL version that `pin` names, and waits until it is ready.
    pub async fn start(pin: &str) -> Self {
        let addresses = free_addresses();
        let port = addresses.link;
        let container = Container::start(&postgres_spec(pin, &BTreeMap::new(), addresses), port);
        let effects_db = EffectsDatabase::connect_lazy(port);
        wait_until_ready("the database", async || effects_db.probe_ready().await).await;
        let worker_url =
            format!("postgres://ackproof_worker:ackproof-worker@127.0.0.1:{port}/ackproof");
        Self { container, effects_db, worker_url }
    }

    /// Runs a shell script in the container, with `PGUSER` and `PGDATABASE` set.
    pub fn run_shell(&self, database: &str, script: &str) -> String {
        let script = format!("export PGUSER=ackproof PGDATABASE={database}\n{script}");
        docker(&["exec", &self.container.id, "sh", "-c", &script].map(str::to_owned))
    }
}
