//! A database for the live tests: gone at the end.
//! A pin comes in; a ledger and the URL of a worker come out.
//! It must never end a container that it did not start.

use std::collections::BTreeMap;

use ackproof::containers::spec::ServerAddresses;
use ackproof::effects::postgres::{EffectsDatabase, server_spec, worker_url};

use super::{Container, answers, free_ports};

pub struct Database {
    _container: Container,
    pub ledger: EffectsDatabase,
    /// As workers get it.
    pub url: String,
}

impl Database {
    /// Starts it and waits until it answers.
    pub async fn start(pin: &str) -> Self {
        let [link, observer] = free_ports();
        let addresses = ServerAddresses { link, behind_link: link, observer, seat: None };
        let container = Container::start(&server_spec(pin, &BTreeMap::new(), addresses), link);
        let ledger = EffectsDatabase::connect_lazy(link);
        answers("the database", async || ledger.probe_ready().await).await;
        Self { _container: container, ledger, url: worker_url(link) }
    }
}
