//! Reads a Pulsar topic's partitions, statistics and single entries through the admin API. Entries
//! are fetched by ledger and entry id, which needs no cursor.

use std::time::{Duration, Instant};

use reqwest::Method;

use super::admin::{AdminClient, broker_error, read_response, with_causes};
use super::entry::EntryMetadata;
use super::legacy_properties;
use super::stats::{InternalStats, PartitionedTopicMetadata, TopicStats};
use crate::evidence::cursor::EntryId;
use crate::host::wait::{self, PollOutcome};
use crate::servers::brokers::BrokerError;

const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// A topic with a name such as `public/u-1/orders`, without scheme or partition suffix. A
/// non-partitioned topic is treated as its only partition.
pub(super) struct Topic<'a> {
    pub admin: &'a AdminClient,
    pub name: &'a str,
}

impl Topic<'_> {
    /// The segments of `persistent/public/u-1/orders/…`.
    pub(crate) fn path<'b>(&'b self, suffix: &[&'b str]) -> Vec<&'b str> {
        topic_path(self.name, suffix)
    }

    pub(crate) async fn exists(&self) -> Result<bool, BrokerError> {
        let stats = self.partition_stats(self.name).await?;
        Ok(self.partition_count().await? > 0 || stats.is_some())
    }

    /// 0 for a non-partitioned or absent topic. For an absent one, 4.0 returns 0 and 4.2 a 404.
    pub(crate) async fn partition_count(&self) -> Result<u32, BrokerError> {
        let metadata: Option<PartitionedTopicMetadata> =
            self.admin.get(&self.path(&["partitions"]), &[]).await?;
        Ok(metadata.map_or(0, |metadata| metadata.partitions))
    }

    /// Never empty.
    pub(crate) async fn partition_names(&self) -> Result<Vec<String>, BrokerError> {
        Ok(match self.partition_count().await? {
            0 => vec![self.name.to_owned()],
            count => (0..count).map(|index| format!("{}-partition-{index}", self.name)).collect(),
        })
    }

    /// The statistics of each partition. Empty if the topic is absent.
    pub(crate) async fn stats(&self) -> Result<Vec<TopicStats>, BrokerError> {
        // As in `internal_stats`, this saves the request for the partitions.
        let was_unpartitioned = self.admin.unpartitioned_topics.lock().await.contains(self.name);
        if was_unpartitioned && let Ok(Some(stats)) = self.partition_stats(self.name).await {
            return Ok(vec![stats]);
        }
        let mut stats = Vec::new();
        for partition in self.partition_names().await? {
            stats.extend(self.partition_stats(&partition).await?);
        }
        Ok(stats)
    }

    async fn partition_stats(&self, partition: &str) -> Result<Option<TopicStats>, BrokerError> {
        let query = [
            // Otherwise the backlog is an estimate after out-of-order acknowledgments.
            ("getPreciseBacklog", "true"),
            ("subscriptionBacklogSize", "false"),
            ("excludePublishers", "true"),
        ];
        let stats: Option<TopicStats> =
            self.admin.get(&topic_path(partition, &["stats"]), &query).await?;
        Ok(stats.map(TopicStats::without_readers))
    }

    /// The name of each partition, with its ledgers and cursors. Empty if the topic is absent.
    pub(crate) async fn internal_stats(&self) -> Result<Vec<(String, InternalStats)>, BrokerError> {
        // This is polled, and asking for the partitions would double the requests.
        let unpartitioned = &self.admin.unpartitioned_topics;
        let was_unpartitioned = unpartitioned.lock().await.remove(self.name);
        let mut partitions = Vec::new();
        if was_unpartitioned {
            // The broker refuses this if the topic has been created again, with partitions.
            let stats = self.internal_stats_of(vec![self.name.to_owned()]).await;
            partitions = stats.unwrap_or_default();
        }
        if partitions.is_empty() {
            partitions = self.internal_stats_of(self.partition_names().await?).await?;
        }
        if partitions.iter().any(|(partition, _)| partition == self.name) {
            unpartitioned.lock().await.insert(self.name.to_owned());
        }
        Ok(partitions)
    }

    async fn internal_stats_of(
        &self,
        partition_names: Vec<String>,
    ) -> Result<Vec<(String, InternalStats)>, BrokerError> {
        let mut partitions = Vec::new();
        for partition in partition_names {
            let stats: Option<InternalStats> =
                self.admin.get(&topic_path(&partition, &["internalStats"]), &[]).await?;
            if let Some(stats) = stats {
                partitions.push((partition, stats));
            }
        }
        Ok(partitions)
    }

    /// Fetches one entry, and retries until the deadline: right after a crash, the server's storage
    /// may never respond to a first read.
    pub(crate) async fn fetch_entry(
        &self,
        partition: &str,
        id: EntryId,
        deadline: Instant,
    ) -> Result<(EntryMetadata, Vec<u8>), BrokerError> {
        let condition = format!("entry {}:{} of {partition}", id.0, id.1);
        wait::until(&condition, deadline, RETRY_INTERVAL, || async {
            match self.request_entry(partition, id).await {
                Ok(entry) => PollOutcome::Done(Ok(entry)),
                Err(FetchError::Transient(error)) => PollOutcome::NotYet(error.to_string()),
                Err(FetchError::Permanent(error)) => PollOutcome::Done(Err(error)),
            }
        })
        .await
        .map_err(|error| broker_error("read an entry", &error))?
    }

    async fn request_entry(
        &self,
        partition: &str,
        (ledger, entry): EntryId,
    ) -> Result<(EntryMetadata, Vec<u8>), FetchError> {
        let entry_error = |detail: String| {
            broker_error("read an entry", &format!("{partition} {ledger}:{entry}: {detail}"))
        };
        let transient = |detail: String| FetchError::Transient(entry_error(detail));
        let permanent = |detail: String| FetchError::Permanent(entry_error(detail));
        let ledger_segment = ledger.to_string();
        let entry_segment = entry.to_string();
        let path = topic_path(partition, &["ledger", &ledger_segment, "entry", &entry_segment]);
        let response = self.admin.send(Method::GET, &path, &[], None).await;
        let response = response.map_err(FetchError::Transient)?;
        let status = response.status();
        if !status.is_success() {
            let summary = read_response(response).await.map_err(FetchError::Transient)?.summary();
            if status.is_server_error() {
                return Err(transient(summary));
            }
            return Err(permanent(summary));
        }
        let parsed = EntryMetadata::from_headers(response.headers());
        let mut metadata = parsed.map_err(|error| permanent(error.to_string()))?;
        if metadata.is_undecided() {
            // Whether consumers will receive it is known only when the transaction ends.
            let detail = "the entry's transaction, or an earlier one, is still open";
            return Err(transient(detail.to_owned()));
        }
        let is_legacy = legacy_properties::are_in_headers(response.headers());
        let legacy_request =
            is_legacy.then(|| legacy_properties::RawRequest::from_response(&response));
        let body = response.bytes().await.map_err(|error| transient(with_causes(&error)))?;
        if let Some(request) = legacy_request {
            let fetched = legacy_properties::fetch(&request).await;
            metadata.properties = fetched.map_err(|error| transient(error.to_string()))?;
        }
        Ok((metadata, body.into()))
    }
}

enum FetchError {
    Transient(BrokerError),
    Permanent(BrokerError),
}

/// The segments of an admin path for a topic or partition.
pub(super) fn topic_path<'b>(topic: &'b str, suffix: &[&'b str]) -> Vec<&'b str> {
    // After the tenant and the namespace, the name may contain slashes.
    let segments = topic.splitn(3, '/');
    ["persistent"].into_iter().chain(segments).chain(suffix.iter().copied()).collect()
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;

    use super::super::admin_tests::Mock;
    use super::super::entry;
    use super::super::log::RETRY_TIMEOUT;
    use super::*;
    use crate::names::TopicRole;

    /// Reads one entry from a server that sends these responses, one per connection, and exits.
    async fn read_entry(responses: &[(&str, &'static str)]) -> Result<Vec<u8>, BrokerError> {
        let mock = Mock::with_responses(responses);
        let admin = AdminClient::new(&mock.url()).unwrap();
        let topic = Topic { admin: &admin, name: "public/u-1/orders" };
        let deadline = Instant::now() + Duration::from_secs(2);
        let result = topic.fetch_entry(topic.name, (3, 0), deadline).await;
        result.map(|(_, body)| body)
    }

    /// Captured from Pulsar 3.0.7, without unrelated headers: one message, alone and in a batch.
    const PULSAR_3_0: [&[u8]; 2] = [
        b"X-Pulsar-PROPERTY-ce_id: e-0001\r\n\
          X-Pulsar-PROPERTY-REAL_TOPIC: persistent://public/default/t\r\n\
          X-Pulsar-PROPERTY-traceId: a: \xfc\r\nX-Pulsar-PROPERTY-two words:  x \r\n\
          X-Pulsar-PROPERTY-empty: \r\nContent-Length: 2\r\n\r\n{}",
        b"X-Pulsar-num-batch-message: 1\r\nContent-Length: 119\r\n\r\n\
          \x00\x00\x00q\n\x0f\n\x05ce_id\x12\x06e-0001\n+\n\nREAL_TOPIC\x12\x1d\
          persistent://public/default/t\n\x10\n\x07traceId\x12\x05a: \xc3\xbc\
          \n\x10\n\ttwo words\x12\x03 x \n\t\n\x05empty\x12\x00\x18\x02@\x00{}",
    ];

    #[tokio::test]
    async fn properties_from_pulsar_3_0_keep_their_spelling() {
        let expected = [
            ("ce_id", "e-0001"),
            ("REAL_TOPIC", "persistent://public/default/t"),
            ("traceId", "a: ü"),
            ("two words", " x "),
            ("empty", ""),
        ];
        let expected = expected.map(|(key, value)| (key.to_owned(), value.to_owned()));
        let expected = crate::names::Properties::from(expected);
        for (response, requests) in PULSAR_3_0.into_iter().zip([2, 1]) {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            let admin =
                AdminClient::new(&format!("http://{}", listener.local_addr().unwrap())).unwrap();
            std::thread::spawn(move || {
                for _ in 0..requests {
                    let (mut stream, _) = listener.accept().unwrap();
                    assert!(stream.read(&mut [0; 4096]).unwrap() > 0);
                    stream.write_all(b"HTTP/1.1 200 OK\r\n").unwrap();
                    stream.write_all(response).unwrap();
                }
            });
            let topic = Topic { admin: &admin, name: "public/default/t" };
            let deadline = Instant::now() + RETRY_TIMEOUT;
            let (metadata, body) = topic.fetch_entry(topic.name, (3, 8), deadline).await.unwrap();
            let messages =
                entry::messages(TopicRole::Source, topic.name, (3, 8), metadata, &body).unwrap();
            assert_eq!(messages[0].event.as_deref(), Some("e-0001"));
            assert_eq!(messages[0].properties, expected);
        }
    }

    #[tokio::test]
    async fn only_transient_errors_are_retried() {
        assert_eq!(read_entry(&[("500 Server Error", "{}"), ("200 OK", "x")]).await.unwrap(), b"x");
        // A retry would end with a refused connection.
        let error = read_entry(&[("404 Not Found", "{}")]).await.unwrap_err().to_string();
        assert!(error.contains("3:0: 404"), "{error}");
    }

    #[tokio::test]
    async fn a_read_waits_for_an_open_transaction_to_end() {
        const OPEN: &str =
            "200 OK\r\nX-Pulsar-txn-aborted: false\r\nX-Pulsar-txn-uncommitted: true";
        assert_eq!(read_entry(&[(OPEN, "x"), (OPEN, "x"), ("200 OK", "x")]).await.unwrap(), b"x");
    }

    #[test]
    fn a_topic_name_is_split_into_tenant_namespace_and_topic() {
        assert_eq!(
            topic_path("public/u-1/orders", &["stats"]),
            ["persistent", "public", "u-1", "orders", "stats"]
        );
        assert_eq!(topic_path("a/b/c/d", &[]), ["persistent", "a", "b", "c/d"]);
    }
}
