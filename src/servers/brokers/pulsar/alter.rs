//! Admin actions on a topic: adding a partition, terminating it, unloading and trimming it,
//! emptying it, and rewinding its subscriptions.

use reqwest::Method;

use super::PulsarObserver;
use crate::names::TopicRole;
use crate::servers::brokers::{AdminOutcome, BrokerError, UnitNames, confirm_rewind};

impl PulsarObserver {
    pub(super) async fn add_partition(&self, name: &str) -> Result<AdminOutcome, BrokerError> {
        let topic = self.topic(name);
        let before = topic.partition_count().await?;
        let count = (before + 1).to_string();
        let path = topic.path(&["partitions"]);
        let response = self.admin.request(Method::POST, &path, Some(&count)).await?;
        let after = topic.partition_count().await?;
        let text =
            format!("{}; {name} had {before} partitions and has {after}", response.summary());
        Ok(AdminOutcome { text, holds: response.is_success() && after > before })
    }

    pub(super) async fn terminate(&self, name: &str) -> Result<AdminOutcome, BrokerError> {
        let topic = self.topic(name);
        let path = match topic.partition_count().await? {
            0 => topic.path(&["terminate"]),
            _ => topic.path(&["terminate", "partitions"]),
        };
        Ok(self.request_with_retry(Method::POST, &path).await?.outcome("terminate"))
    }

    pub(super) async fn rewind(
        &self,
        names: &UnitNames,
        role: TopicRole,
    ) -> Result<AdminOutcome, BrokerError> {
        let topic = self.topic(names.topic(role));
        for subscription in names.destinations.values() {
            // The last segment is a publish time.
            let path = topic.path(&["subscription", subscription, "resetcursor", "0"]);
            let response = self.request_with_retry(Method::POST, &path).await?;
            if !response.is_success() {
                return Ok(response.outcome("reset the cursor"));
            }
        }
        confirm_rewind(self, names, role).await
    }

    pub(super) async fn delete_records(&self, name: &str) -> Result<AdminOutcome, BrokerError> {
        let before = self.count_entries(name).await?;
        // Pulsar deletes only closed ledgers, and the unload closes the current one.
        let mut response = self.unload_and_trim(name).await?;
        if response.holds && self.count_entries(name).await? > 0 {
            // A backlog or a retention policy has kept them.
            let topic = self.topic(name);
            let path = topic.path(&["truncate"]);
            response = self.admin.request(Method::DELETE, &path, None).await?.outcome("truncate");
        }
        let deleted = before.saturating_sub(self.count_entries(name).await?);
        let text = format!("{deleted} of {before} entries were deleted; {}", response.text);
        Ok(AdminOutcome { text, holds: before > 0 && deleted == before })
    }

    async fn count_entries(&self, name: &str) -> Result<u64, BrokerError> {
        let partitions = self.topic(name).internal_stats().await?;
        Ok(partitions.iter().map(|(_, stats)| stats.number_of_entries).sum())
    }

    pub(super) async fn unload_and_trim(&self, name: &str) -> Result<AdminOutcome, BrokerError> {
        let topic = self.topic(name);
        let unload = self.request_with_retry(Method::PUT, &topic.path(&["unload"])).await?;
        if !unload.is_success() {
            return Ok(unload.outcome("unload"));
        }
        let trim = self.request_with_retry(Method::POST, &topic.path(&["trim"])).await?;
        let mut remaining = Vec::new();
        for (partition, internal) in topic.internal_stats().await? {
            let ledger_ids: Vec<String> =
                internal.ledgers.iter().map(|ledger| ledger.ledger_id.to_string()).collect();
            let ledgers = ledger_ids.join(" ");
            let partition = partition.rsplit('/').next().unwrap_or_default();
            let entries = internal.number_of_entries;
            remaining.push(format!("{partition} has ledgers [{ledgers}], {entries} entries"));
        }
        let remaining = remaining.join("; ");
        let text = format!(
            "unload: {}; trim: {}; remaining: {remaining}",
            unload.summary(),
            trim.summary()
        );
        Ok(AdminOutcome { text, holds: trim.is_success() })
    }
}
