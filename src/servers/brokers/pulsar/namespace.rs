//! Creates and deletes namespaces.

use std::time::Instant;

use serde_json::json;

use super::admin::broker_error;
use super::{POLL_INTERVAL, PulsarObserver, SETTLE_TIMEOUT, namespace_path};
use crate::host::wait::{self, PollOutcome};
use crate::servers::brokers::BrokerError;

impl PulsarObserver {
    pub(crate) async fn create_namespace(&self, namespace: &str) -> Result<(), BrokerError> {
        // The tenants of an existing cluster belong to its administrator.
        if self.admin.external_cluster.is_none()
            && let Some((tenant, _)) = namespace.split_once('/')
            && tenant != "public"
        {
            self.create_tenant(tenant).await?;
        }
        let path = namespace_path(namespace);
        self.admin.create("create a namespace", &path, None).await.map(drop)
    }

    /// The broker rejects unknown cluster names, and a vendor's image can have any name.
    async fn create_tenant(&self, tenant: &str) -> Result<(), BrokerError> {
        let clusters: Option<Vec<String>> = self.admin.get(&["clusters"], &[]).await?;
        let body = json!({ "allowedClusters": clusters.unwrap_or_default() }).to_string();
        self.admin.create("create a tenant", &["tenants", tenant], Some(&body)).await.map(drop)
    }

    pub(super) async fn delete_namespace(&self, namespace: &str) -> Result<(), BrokerError> {
        let operation = "delete a namespace";
        wait::until(operation, Instant::now() + SETTLE_TIMEOUT, POLL_INTERVAL, || async {
            match self.request_deletion(namespace).await {
                Ok(response) if response.status == 404 => PollOutcome::Done(Ok(())),
                // One of its topics is being closed or loaded.
                Ok(response) if response.status == 409 || response.status >= 500 => {
                    PollOutcome::NotYet(response.summary())
                }
                Ok(response) => PollOutcome::Done(response.require_success(operation)),
                Err(error) => PollOutcome::Done(Err(error)),
            }
        })
        .await
        .map_err(|error| broker_error(operation, &error))?
    }
}
