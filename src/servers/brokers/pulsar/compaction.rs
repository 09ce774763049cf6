//! Triggers the compaction of a Pulsar topic and waits until it has finished. The result is stored
//! in a separate ledger, beside the topic's other ledgers.

use std::time::{Duration, Instant};

use reqwest::Method;
use serde::Deserialize;

use super::PulsarObserver;
use super::admin::broker_error;
use super::topic::topic_path;
use crate::host::wait::{self, PollOutcome};
use crate::servers::brokers::{AdminOutcome, BrokerError};

const TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The response to `GET …/compaction`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Progress {
    status: String,
    last_error: Option<String>,
}

impl PulsarObserver {
    /// Compacts one partition after the other.
    pub(super) async fn compact(&self, name: &str) -> Result<AdminOutcome, BrokerError> {
        let topic = self.topic(name);
        for (partition, _) in topic.internal_stats().await? {
            let path = topic_path(&partition, &["compaction"]);
            let response = self.request_with_retry(Method::PUT, &path).await?;
            if !response.is_success() {
                return Ok(response.outcome("compaction"));
            }
            if let Some(error) = self.wait_for_compaction(&path).await? {
                return Ok(AdminOutcome { text: format!("compaction: {error}"), holds: false });
            }
        }
        let counts = self.compacted_entry_counts(name).await?;
        let summaries: Vec<String> = counts
            .iter()
            .map(|(partition, entries)| format!("{partition} retains {entries} entries"))
            .collect();
        Ok(AdminOutcome { text: summaries.join("; "), holds: !counts.is_empty() })
    }

    /// Returns the broker's error if the compaction failed.
    async fn wait_for_compaction(&self, path: &[&str]) -> Result<Option<String>, BrokerError> {
        let operation = "compact a topic";
        wait::until(operation, Instant::now() + TIMEOUT, POLL_INTERVAL, || async {
            match self.admin.get::<Progress>(path, &[]).await {
                Ok(Some(progress)) if progress.status == "SUCCESS" => PollOutcome::Done(Ok(None)),
                Ok(Some(progress)) if progress.status == "ERROR" => {
                    PollOutcome::Done(Ok(Some(progress.last_error.unwrap_or_default())))
                }
                Ok(progress) => PollOutcome::NotYet(format!("{progress:?}")),
                Err(error) => PollOutcome::Done(Err(error)),
            }
        })
        .await
        .map_err(|error| broker_error(operation, &error))?
    }

    /// The short name of each compacted partition, with the entries in its compacted ledger.
    pub(super) async fn compacted_entry_counts(
        &self,
        name: &str,
    ) -> Result<Vec<(String, i64)>, BrokerError> {
        let mut counts = Vec::new();
        for (partition, internal) in self.topic(name).internal_stats().await? {
            let entries = internal.compacted_ledger.entries;
            if entries >= 0 {
                let short_name = partition.rsplit('/').next().unwrap_or_default();
                counts.push((short_name.to_owned(), entries));
            }
        }
        Ok(counts)
    }
}
