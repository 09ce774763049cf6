//! Applies a scenario's `settings` and reads them back: policies of the unit's namespace and, with
//! the prefix `topic/`, the policies and the schema of its source topic.

use std::collections::BTreeMap;
use std::time::Instant;

use reqwest::Method;
use serde_json::Value;

use super::admin::broker_error;
use super::{POLL_INTERVAL, PulsarObserver, SETTLE_TIMEOUT, namespace_of, namespace_path};
use crate::host::wait::{self, PollOutcome};
use crate::names::BrokerKind;
use crate::servers::brokers::{BrokerError, UnitNames};
use crate::suite::definition::model::Topology;

const TOPIC_PREFIX: &str = "topic/";

impl PulsarObserver {
    pub(super) async fn set_namespace_policies(
        &self,
        names: &UnitNames,
        topology: &Topology,
    ) -> Result<(), BrokerError> {
        for (name, json) in topology.settings_of(BrokerKind::Pulsar) {
            if !name.starts_with(TOPIC_PREFIX) {
                self.set_policy(namespace_of(names), name, json).await?;
            }
        }
        Ok(())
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

    /// The source topic must exist.
    pub(super) async fn set_topic_policies(
        &self,
        names: &UnitNames,
        topology: &Topology,
    ) -> Result<(), BrokerError> {
        for (name, json) in topology.settings_of(BrokerKind::Pulsar) {
            if !name.starts_with(TOPIC_PREFIX) {
                continue;
            }
            let operation = format!("set {name} to {json}");
            let response = self.admin.request(Method::POST, &path(names, name), Some(json)).await?;
            response.require_success(&operation)?;
            // The broker applies a topic's policy when it has read it from a system topic.
            let deadline = Instant::now() + SETTLE_TIMEOUT;
            let applied = wait::until(name, deadline, POLL_INTERVAL, || async {
                match self.read_policy(names, name, json).await {
                    Ok(value) => PollOutcome::when(value.is_some(), || "no value"),
                    Err(error) => PollOutcome::NotYet(error.to_string()),
                }
            });
            applied.await.map_err(|timeout| broker_error(&operation, &timeout))?;
        }
        Ok(())
    }

    /// The current JSON of each setting. A topic's setting that the broker has lost is left out.
    pub(super) async fn read_policies(
        &self,
        names: &UnitNames,
        topology: &Topology,
    ) -> Result<BTreeMap<String, String>, BrokerError> {
        let mut values = BTreeMap::new();
        for (name, json) in topology.settings_of(BrokerKind::Pulsar) {
            match self.read_policy(names, name, json).await? {
                Some(value) => values.extend([(name.to_owned(), value.to_string())]),
                None if name.starts_with(TOPIC_PREFIX) => {}
                None => {
                    let operation = format!("read the namespace policy {name}");
                    return Err(broker_error(&operation, "the broker returned no value"));
                }
            }
        }
        Ok(values)
    }

    async fn read_policy(
        &self,
        names: &UnitNames,
        name: &str,
        configured: &str,
    ) -> Result<Option<Value>, BrokerError> {
        let mut path = path(names, name);
        let mut pointer = "";
        // A backlog quota is set alone, but read from a map of all quotas (Pulsar 4.0.7 and 4.2.4).
        if let Some(endpoint) = path.last_mut().filter(|endpoint| **endpoint == "backlogQuota") {
            *endpoint = "backlogQuotaMap";
            pointer = "/destination_storage";
        }
        let response = self.admin.request(Method::GET, &path, None).await?;
        // A policy without a value has an empty response, and a topic without a schema has 404.
        if response.status == 404 || response.is_success() && response.text.is_empty() {
            return Ok(None);
        }
        let operation = format!("read {name}");
        response.require_success(&operation)?;
        let body: Value = serde_json::from_str(&response.text)
            .map_err(|error| broker_error(&operation, &error))?;
        let mut configured: Value = serde_json::from_str(configured).unwrap_or_default();
        // A schema's definition is sent as `schema`, and returned as `data`.
        if configured.get("schema").is_some() {
            configured["data"] = Value::Null;
        }
        Ok(body
            .pointer(pointer)
            .map(|current| only_configured_fields(current.clone(), &configured)))
    }
}

/// The endpoint of a setting in the admin API.
fn path<'a>(names: &'a UnitNames, name: &'a str) -> Vec<&'a str> {
    let (resource, owner, endpoint) = match name.strip_prefix(TOPIC_PREFIX) {
        Some("schema") => ("schemas", names.source.as_str(), "schema"),
        Some(policy) => ("persistent", names.source.as_str(), policy),
        None => ("namespaces", namespace_of(names), name),
    };
    [resource].into_iter().chain(owner.splitn(3, '/')).chain([endpoint]).collect()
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
    use serde_json::json;

    use super::*;

    #[test]
    fn policy_fields_that_were_not_configured_are_ignored() {
        let current = json!({"sizeMB": 5, "added": true});
        assert_eq!(only_configured_fields(current, &json!({"sizeMB": 4})), json!({"sizeMB": 5}));
        assert_eq!(only_configured_fields(json!(3), &json!(3)), json!(3));
    }
}
