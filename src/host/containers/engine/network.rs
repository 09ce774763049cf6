//! Creates and removes the network of a cluster. Docker's default address pools hold only about 30
//! networks, so each one is removed as soon as its cluster has ended.

use std::collections::BTreeMap;

use bollard::models::{NetworkCreateRequest, NetworkDisconnectRequest};

use super::{DockerEngine, ServerContainer};
use crate::host::env::EnvError;
use crate::host::env::run_lock::Keep;

/// How old and new versions of Docker report that no subnet is left.
const POOLS_EXHAUSTED: [&str; 2] = ["non-overlapping IPv4 address pool", "fully subnetted"];

impl DockerEngine {
    /// Creates a labelled network for the containers of one cluster.
    pub(crate) async fn create_network(
        &self,
        network: &str,
        labels: &BTreeMap<String, String>,
    ) -> Result<(), EnvError> {
        let request = NetworkCreateRequest {
            name: network.to_owned(),
            labels: Some(labels.clone().into_iter().collect()),
            ..NetworkCreateRequest::default()
        };
        let created = self.docker.create_network(request).await;
        created.map(drop).map_err(|error| creation_error(error.to_string()))
    }

    /// The engine refuses this, harmlessly, while a container is on the network.
    pub(crate) async fn remove_unused_network(&self, network: &str) {
        let _ = self.docker.remove_network(network).await;
    }
}

impl ServerContainer {
    /// Takes a container that will not start again off its cluster's network, and removes the
    /// network after the last one. The log remains.
    pub(crate) async fn release_network(&self) {
        let Some(member) = &self.spec.member else { return };
        // A kept container cannot be started without its network.
        if self.keep == Keep::Everything {
            return;
        }
        // Podman counts stopped containers as users. A partitioned broker has already left.
        let request = NetworkDisconnectRequest { container: self.id.clone(), force: Some(true) };
        let _ = self.engine.docker.disconnect_network(&member.network, request).await;
        self.engine.remove_unused_network(&member.network).await;
    }
}

fn creation_error(mut reason: String) -> EnvError {
    if POOLS_EXHAUSTED.iter().any(|phrase| reason.contains(phrase)) {
        reason.push_str(
            "; remove networks that you no longer need (`docker network ls`), including those of \
             runs with --keep, or enlarge Docker's `default-address-pools`",
        );
    }
    EnvError::new("cannot create the cluster network", reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_exhausted_address_pools_get_advice() {
        for (reason, has_advice) in [
            ("could not find an available, non-overlapping IPv4 address pool among the", true),
            ("all predefined address pools have been fully subnetted", true),
            ("network with name k already exists", false),
        ] {
            let error = creation_error(reason.to_owned());
            assert_eq!(error.detail.contains("default-address-pools"), has_advice, "{error}");
        }
    }
}
