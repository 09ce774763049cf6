//! Creates, configures and deletes namespaces.

use std::time::Instant;

use reqwest::Method;
use serde_json::{Value, json};

use super::admin::broker_error;
use super::{POLL_INTERVAL, PulsarObserver, SETTLE_TIMEOUT, namespace_path};
use crate::brokers::BrokerError;
use crate::wait::{self, PollOutcome};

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

    /// `policy` is a name in the admin API, such as `deduplication`. This is idempotent.
    pub(crate) async fn set_policy(
        &self,
        namespace: &str,
        policy: &str,
        json: &str,
    ) -> Result<(), BrokerError> {
        let operation = format!("set the namespace policy {policy} to {json}");
        let mut path = namespace_path(namespace);
        path.push(policy);
        let response = self.admin.request(Method::POST, &path, Some(json)).await?;
        response.require_success(&operation)
    }

    /// Returns the current JSON of a policy that was set to `configured`.
    pub(super) async fn read_policy(
        &self,
        namespace: &str,
        policy: &str,
        configured: &str,
    ) -> Result<String, BrokerError> {
        // A backlog quota is set alone, but read from a map of all quotas (Pulsar 4.0.7 and 4.2.4).
        let (endpoint, pointer) = match policy {
            "backlogQuota" => ("backlogQuotaMap", "/destination_storage"),
            _ => (policy, ""),
        };
        let mut path = namespace_path(namespace);
        path.push(endpoint);
        let body: Option<Value> = self.admin.get(&path, &[]).await?;
        let Some(current) = body.as_ref().and_then(|body| body.pointer(pointer)) else {
            let operation = format!("read the namespace policy {policy}");
            return Err(broker_error(&operation, "the broker returned no value"));
        };
        let configured: Value = serde_json::from_str(configured).unwrap_or_default();
        Ok(only_configured_fields(current.clone(), &configured).to_string())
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

/// A newer Pulsar can add fields to a policy, which must not count as a change.
fn only_configured_fields(mut current: Value, configured: &Value) -> Value {
    if let (Value::Object(current), Value::Object(configured)) = (&mut current, configured) {
        current.retain(|field, _| configured.contains_key(field));
    }
    current
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn policy_fields_that_were_not_configured_are_ignored() {
        let current = json!({"sizeMB": 5, "added": true});
        assert_eq!(only_configured_fields(current, &json!({"sizeMB": 4})), json!({"sizeMB": 5}));
        assert_eq!(only_configured_fields(json!(3), &json!(3)), json!(3));
    }
}
