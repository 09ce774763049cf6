//! Compaction of a topic on Pulsar: asked for, done by the broker, kept beside the topic's ledgers.
//! A topic comes in; what the broker says when it is done comes out, and how much it keeps.
//! It must never take a compaction that runs for one that is done.

use std::time::{Duration, Instant};

use reqwest::Method;
use serde::Deserialize;

use super::PulsarObserver;
use super::admin::trouble;
use super::topic::path_of;
use crate::brokers::{Answer, BrokerError};
use crate::wait::{self, Seen};

const LIMIT: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The part of `GET …/compaction` that is read.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Progress {
    status: String,
    last_error: Option<String>,
}

impl PulsarObserver {
    /// Has every part of a topic compacted.
    pub(super) async fn compact(&self, name: &str) -> Result<Answer, BrokerError> {
        let topic = self.topic(name);
        for (part, _) in topic.internal().await? {
            let path = path_of(&part, &["compaction"]);
            let asked = self.until_answered(Method::PUT, &path).await?;
            if !asked.is_success() {
                return Ok(asked.answer("compaction"));
            }
            if let Some(error) = self.until_compacted(&path).await? {
                return Ok(Answer { text: format!("compaction: {error}"), holds: false });
            }
        }
        let kept = self.compacted(name).await?;
        let text = kept.iter().map(|(part, entries)| format!("{part} retains {entries} entries"));
        Ok(Answer { text: text.collect::<Vec<_>>().join("; "), holds: !kept.is_empty() })
    }

    /// Why it failed, if it did.
    async fn until_compacted(&self, path: &[&str]) -> Result<Option<String>, BrokerError> {
        let what = "compact a topic";
        wait::until(what, Instant::now() + LIMIT, LOOK_EVERY, || async {
            match self.admin.get::<Progress>(path, &[]).await {
                Ok(Some(progress)) if progress.status == "SUCCESS" => Seen::Done(Ok(None)),
                Ok(Some(progress)) if progress.status == "ERROR" => {
                    Seen::Done(Ok(Some(progress.last_error.unwrap_or_default())))
                }
                Ok(progress) => Seen::NotYet(format!("{progress:?}")),
                Err(error) => Seen::Done(Err(error)),
            }
        })
        .await
        .map_err(|e| trouble(what, &e.to_string()))?
    }

    /// Of each part that was compacted how many messages are left in what compaction has made.
    pub(super) async fn compacted(&self, name: &str) -> Result<Vec<(String, i64)>, BrokerError> {
        let parts = self.topic(name).internal().await?;
        let kept = parts.into_iter().filter_map(|(part, internal)| {
            let entries = internal.compacted_ledger.entries;
            let part = part.rsplit('/').next().unwrap_or_default().to_owned();
            (entries >= 0).then_some((part, entries))
        });
        Ok(kept.collect())
    }
}
