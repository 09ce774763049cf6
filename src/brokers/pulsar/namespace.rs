//! Creates, configures and deletes namespaces.

use std::time::Instant;

use reqwest::Method;
use serde_json::json;

use super::admin::{self, trouble};
use super::{LOOK_EVERY, PulsarObserver, SETTLE_LIMIT, made, namespace_path};
use crate::brokers::BrokerError;
use crate::wait::{self, Seen};

impl PulsarObserver {
    pub(super) async fn create_namespace(&self, namespace: &str) -> Result<(), BrokerError> {
        // The tenants of an existing cluster belong to its administrator.
        if self.admin.remote.is_none()
            && let Some((tenant, _)) = namespace.split_once('/')
            && tenant != "public"
        {
            self.create_tenant(tenant).await?;
        }
        let path = namespace_path(namespace);
        made("create a namespace", self.admin.call(Method::PUT, &path, None).await?).map(drop)
    }

    /// The broker rejects unknown cluster names, and a vendor's image can have any name.
    async fn create_tenant(&self, tenant: &str) -> Result<(), BrokerError> {
        let clusters: Option<Vec<String>> = self.admin.get(&["clusters"], &[]).await?;
        let body = json!({ "allowedClusters": clusters.unwrap_or_default() }).to_string();
        let reply = self.admin.call(Method::PUT, &["tenants", tenant], Some(&body)).await?;
        made("create a tenant", reply).map(drop)
    }

    /// A policy of a namespace by its name in the admin API, for example `deduplication` with
    /// `true`. Setting it again is harmless.
    pub(super) async fn set_policy(
        &self,
        namespace: &str,
        policy: &str,
        json: &str,
    ) -> Result<(), BrokerError> {
        let what = format!("set the namespace policy {policy} to {json}");
        let mut path = namespace_path(namespace);
        path.push(policy);
        let reply = self.admin.call(Method::POST, &path, Some(json)).await?;
        if reply.is_success() { Ok(()) } else { Err(trouble(&what, &reply.shown())) }
    }

    pub(super) async fn delete_namespace(&self, namespace: &str) -> Result<(), BrokerError> {
        let what = "delete a namespace";
        let delete = async || {
            let response = self.request_deletion(namespace).await?;
            admin::reply(response).await
        };
        wait::until(what, Instant::now() + SETTLE_LIMIT, LOOK_EVERY, || async {
            match delete().await {
                Ok(reply) if reply.is_success() || reply.status == 404 => Seen::Done(Ok(())),
                // Something in it is just being closed or loaded.
                Ok(reply) if reply.status == 409 || reply.status >= 500 => {
                    Seen::NotYet(reply.shown())
                }
                Ok(reply) => Seen::Done(Err(trouble(what, &reply.shown()))),
                Err(error) => Seen::Done(Err(error)),
            }
        })
        .await
        .map_err(|e| trouble(what, &e.to_string()))?
    }
}
