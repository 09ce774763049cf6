//! Finds the broker and the bookies of a topic in a cluster, and moves the topic to another broker.

use std::time::{Duration, Instant};

use reqwest::Method;
use serde::Deserialize;

use super::directory::Directory;
use crate::checks::format_count;
use crate::host::wait::{self, PollOutcome};
use crate::names::pulsar_node::{NodeRole, PulsarNode};
use crate::servers::brokers::pulsar::admin::{
    AdminClient, AdminResponse, broker_error, read_response,
};
use crate::servers::brokers::pulsar::container::ADMIN_PORT;
use crate::servers::brokers::pulsar::topic::{Topic, topic_path};
use crate::servers::brokers::{AdminOutcome, BrokerError};

const MOVE_TIMEOUT: Duration = Duration::from_secs(30);
/// The destination of an unload is a hint, which the load manager sometimes misses under traffic.
const MOVE_ATTEMPTS: u64 = 5;
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Lookup {
    http_url: String,
}

/// The part of `…/internalStats?metadata=true` that is read.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Ledgers {
    /// `LEDGER:ENTRY`
    last_confirmed_entry: String,
    ledgers: Vec<Ledger>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Ledger {
    ledger_id: u64,
    metadata: Option<String>,
}

impl AdminClient {
    /// Calls the look-up API, which is beside the admin API. `suffix` follows the partition's name.
    async fn look_up(
        &self,
        partition: &str,
        suffix: &[&str],
    ) -> Result<AdminResponse, BrokerError> {
        let path = topic_path(partition, suffix);
        let response = self.send_below("/lookup/v2/topic", Method::GET, &path, &[], None).await?;
        let response = read_response(response).await?;
        response.require_success("look up the topic").map(|()| response)
    }

    async fn owner(
        &self,
        directory: &Directory,
        partition: &str,
    ) -> Result<PulsarNode, BrokerError> {
        let failed = |error: &dyn std::fmt::Display| broker_error("find the topic's owner", error);
        let response = self.look_up(partition, &[]).await?;
        let lookup: Lookup =
            serde_json::from_str(&response.text).map_err(|error| failed(&error))?;
        let (broker, _) = directory.broker_at(&lookup.http_url).map_err(|error| failed(&error))?;
        Ok(broker)
    }

    /// The port of the binary protocol at a partition's owner.
    pub(in crate::servers::brokers::pulsar) async fn owner_port(
        &self,
        directory: &Directory,
        partition: &str,
    ) -> Result<Option<u16>, BrokerError> {
        let owner = self.owner(directory, partition).await?;
        Ok(directory.entry(owner).map(|entry| entry.service_port))
    }
}

impl Topic<'_> {
    async fn first_partition(&self) -> Result<String, BrokerError> {
        Ok(self.partition_names().await?.swap_remove(0))
    }

    pub(super) async fn owner(&self, directory: &Directory) -> Result<PulsarNode, BrokerError> {
        self.admin.owner(directory, &self.first_partition().await?).await
    }

    pub(super) async fn ensemble(
        &self,
        directory: &Directory,
    ) -> Result<(u64, Vec<PulsarNode>), BrokerError> {
        let partition = self.first_partition().await?;
        let path = topic_path(&partition, &["internalStats"]);
        let stats: Option<Ledgers> = self.admin.get(&path, &[("metadata", "true")]).await?;
        let unknown = || broker_error("find the topic's bookies", "its statistics name none");
        let ledger = stats.and_then(Ledgers::current).ok_or_else(unknown)?;
        let hosts = last_ensemble(ledger.metadata.as_deref().unwrap_or_default());
        let mut entries = directory.entries();
        entries.retain(|_, entry| hosts.contains(&entry.host.as_str()));
        if entries.is_empty() {
            return Err(unknown());
        }
        Ok((ledger.ledger_id, entries.into_keys().collect()))
    }

    /// Gives the topic's bundle to the broker `step` places after its owner, and confirms that.
    pub(in crate::servers::brokers::pulsar) async fn move_by(
        &self,
        step: i64,
    ) -> Result<AdminOutcome, BrokerError> {
        let Some(directory) = &self.admin.directory else {
            return Ok(AdminOutcome { text: String::from("this is not a cluster"), holds: false });
        };
        let partition = self.first_partition().await?;
        let before = self.admin.owner(directory, &partition).await?;
        let mut brokers = Vec::from_iter(directory.entries());
        brokers.retain(|(node, _)| node.role == NodeRole::Broker);
        let position = (i64::from(before.index) - 1 + step).rem_euclid(brokers.len() as i64);
        let (destination, entry) = &brokers[position as usize];

        let bundle = self.admin.look_up(&partition, &["bundle"]).await?.text;
        let namespace = self.name.splitn(3, '/').take(2);
        let bundle_path = ["namespaces"].into_iter().chain(namespace);
        let path: Vec<&str> = bundle_path.chain([bundle.trim_matches('"'), "unload"]).collect();
        let broker_id = format!("{}:{ADMIN_PORT}", entry.host);
        let query = [("destinationBroker", broker_id.as_str())];
        let mut after = before;
        for attempt in 1..=MOVE_ATTEMPTS {
            let response = self.admin.send(Method::PUT, &path, &query, None).await?;
            let response = read_response(response).await?;
            if !response.is_success() {
                return Ok(response.outcome("unload the bundle"));
            }
            after = self.wait_for_owner(directory).await?;
            if after == *destination {
                let unloads = format_count(attempt, "unload");
                let text = format!("{} moved from {before} to {after} in {unloads}", self.name);
                return Ok(AdminOutcome { text, holds: true });
            }
        }
        let text = format!("{after} owns {} after its move to {destination}", self.name);
        Ok(AdminOutcome { text, holds: false })
    }

    /// Waits until a broker has loaded the topic, and returns that broker.
    async fn wait_for_owner(&self, directory: &Directory) -> Result<PulsarNode, BrokerError> {
        let deadline = Instant::now() + MOVE_TIMEOUT;
        let loaded = wait::until("a new owner", deadline, POLL_INTERVAL, || async {
            match self.internal_stats().await {
                Ok(_) => PollOutcome::Done(()),
                Err(error) => PollOutcome::NotYet(error.to_string()),
            }
        });
        loaded.await.map_err(|timeout| broker_error("move the topic", &timeout))?;
        self.owner(directory).await
    }
}

impl Ledgers {
    /// Each load of a topic opens an empty ledger, whose bookies have none of its messages.
    fn current(mut self) -> Option<Ledger> {
        let (written, _) = self.last_confirmed_entry.split_once(':')?;
        let written: u64 = written.parse().ok()?;
        let position = self.ledgers.iter().position(|ledger| ledger.ledger_id >= written)?;
        Some(self.ledgers.swap_remove(position))
    }
}

/// The hosts in a ledger's last ensemble. The admin API has them only in BookKeeper's summary of
/// the ledger: `LedgerMetadata{…, ensembles={0=[a:3181, b:3181], 17=[c:3181, b:3181]}, …}`.
fn last_ensemble(metadata: &str) -> Vec<&str> {
    let ensembles = metadata.split_once("ensembles={").and_then(|(_, rest)| rest.split_once("]}"));
    let last = ensembles.and_then(|(ensembles, _)| ensembles.rsplit_once('['));
    let bookie_ids = last.into_iter().flat_map(|(_, bookie_ids)| bookie_ids.split(','));
    bookie_ids.filter_map(|id| id.trim().split(':').next()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ledger_has_the_bookies_of_its_last_ensemble() {
        let metadata = "LedgerMetadata{formatVersion=3, ensembleSize=2, state=OPEN, \
                        ensembles={0=[a:3181, b:3181], 17=[c:3181, b:3181]}, customMetadata={}}";
        assert_eq!(last_ensemble(metadata), ["c", "b"]);
        assert!(last_ensemble("LedgerMetadata{formatVersion=3}").is_empty());
    }

    #[test]
    fn an_empty_ledger_is_current_only_if_none_has_messages() {
        let current = |last_confirmed_entry: &str, ids: &[u64]| {
            let ledgers = ids.iter().map(|id| Ledger { ledger_id: *id, metadata: None }).collect();
            let stats = Ledgers { last_confirmed_entry: last_confirmed_entry.into(), ledgers };
            stats.current().map(|ledger| ledger.ledger_id)
        };
        assert_eq!(current("7:19", &[3, 7, 9]), Some(7));
        assert_eq!(current("7:19", &[9]), Some(9));
        assert_eq!(current("3:-1", &[3]), Some(3));
    }
}
