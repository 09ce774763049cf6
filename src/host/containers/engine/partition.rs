//! Partitions one node from its cluster by moving its container to another Docker network.
//! Docker publishes its ports again on the network that remains, so clients still reach it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bollard::models::{NetworkConnectRequest, NetworkDisconnectRequest};
use futures_util::future::try_join_all;

use super::ServerContainer;
use crate::host::env::EnvError;
use crate::host::env::docker::queries::inspect;
use crate::host::wait::{self, PollOutcome};

/// Docker's default network, which has no route to a cluster's network.
const DEFAULT_NETWORK: &str = "bridge";
const ROUTE_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const KAFKA_BROKER_PORT: u16 = 9094;
/// Connects to the address `$0`.
const PROBE: &str = r#"if timeout 2 bash -c ": </dev/tcp/$0" 2>/dev/null; then echo open; fi"#;

/// A container, and the `IP/PORT` on which another one serves its peers.
type Route<'a> = (&'a ServerContainer, String);

impl ServerContainer {
    /// Cuts the node off from its peers and returns the proof. A failed attempt is undone.
    pub(crate) async fn isolate(&self, peers: &[Arc<Self>]) -> Result<String, EnvError> {
        let network = self.cluster_network()?;
        let routes = self.routes(peers).await?;
        // A probe that never works would confirm any partition.
        await_open(&routes, routes.len()).await?;
        self.switch_network(network, DEFAULT_NETWORK).await?;
        if let Err(error) = await_open(&routes, 0).await {
            self.switch_network(DEFAULT_NETWORK, network).await?;
            return Err(error);
        }
        Ok(format!("all {} TCP probes to and from the other nodes now fail", routes.len()))
    }

    /// Heals the partition and returns the proof.
    pub(crate) async fn rejoin(&self, peers: &[Arc<Self>]) -> Result<String, EnvError> {
        self.switch_network(DEFAULT_NETWORK, self.cluster_network()?).await?;
        let routes = self.routes(peers).await?;
        await_open(&routes, routes.len()).await?;
        Ok(format!("all {} TCP probes to and from the other nodes succeed", routes.len()))
    }

    fn cluster_network(&self) -> Result<&str, EnvError> {
        let network = self.spec.member.as_ref().map(|member| member.network.as_str());
        network.ok_or_else(|| failed("the broker is not in a cluster; set `topology.nodes`"))
    }

    async fn switch_network(&self, from: &str, to: &str) -> Result<(), EnvError> {
        let docker = &self.engine.docker;
        let join = NetworkConnectRequest { container: self.id.clone(), endpoint_config: None };
        docker.connect_network(to, join).await.map_err(failed)?;
        let leave = NetworkDisconnectRequest { container: self.id.clone(), force: None };
        docker.disconnect_network(from, leave).await.map_err(failed)
    }

    /// Both directions for each peer, by IP address: host names would stop resolving even if
    /// packets still passed.
    async fn routes<'a>(&'a self, peers: &'a [Arc<Self>]) -> Result<Vec<Route<'a>>, EnvError> {
        let address = self.cluster_address().await?;
        let mut routes = Vec::new();
        for peer in peers {
            routes.push((self, peer.cluster_address().await?));
            routes.push((peer.as_ref(), address.clone()));
        }
        Ok(routes)
    }

    async fn cluster_address(&self) -> Result<String, EnvError> {
        let network = self.cluster_network()?;
        let container = inspect(&self.engine.docker, self.id()).await.map_err(failed)?;
        let port = self.spec.pulsar_node().map_or(KAFKA_BROKER_PORT, |node| node.role.port());
        container
            .network_settings
            .and_then(|settings| settings.networks?.remove(network)?.ip_address)
            .filter(|address| !address.is_empty())
            .map(|address| format!("{address}/{port}"))
            .ok_or_else(|| failed(format!("a node has no address on the network {network}")))
    }
}

/// Waits until exactly `expected` routes are open.
async fn await_open(routes: &[Route<'_>], expected: usize) -> Result<(), EnvError> {
    let goal = format!("{expected} of {} routes between the nodes to be open", routes.len());
    wait::until(&goal, Instant::now() + ROUTE_TIMEOUT, POLL_INTERVAL, || async {
        let probes: Vec<_> = routes.iter().map(|(from, to)| is_open(from, to)).collect();
        let open_count = match try_join_all(probes).await {
            Ok(results) => results.iter().filter(|open| **open).count(),
            Err(error) => return PollOutcome::NotYet(error.to_string()),
        };
        PollOutcome::when(open_count == expected, || format!("{open_count} open"))
    })
    .await
    .map_err(failed)
}

async fn is_open(from: &ServerContainer, address: &str) -> Result<bool, EnvError> {
    let command = ["bash", "-c", PROBE, address].map(String::from);
    Ok(from.exec(&command).await?.lines().any(|line| line == "open"))
}

fn failed(reason: impl std::fmt::Display) -> EnvError {
    EnvError::new("cannot change the network between the nodes", reason)
}
