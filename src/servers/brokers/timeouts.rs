//! Wraps a [`Broker`] so that each call has one overall timeout, however many requests it makes.

use std::collections::BTreeMap;
use std::time::Duration;

use async_trait::async_trait;
use tokio::sync::Notify;

use super::{AdminOutcome, Attestation, Broker, BrokerError, LogSink, StoredMessage, UnitNames};
use crate::checks::spec::admin::AdminAction;
use crate::checks::spec::withhold::WithheldResource;
use crate::evidence::cursor::Cursor;
use crate::evidence::event::{LogEntry, TopicCounts};
use crate::names::{BrokerKind, TopicRole};
use crate::suite::definition::model::Topology;

/// The timeout that [`Broker`] documents.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Multiplies the timeout for each part of a log, and for a call that creates or administers
/// resources. Such a call has several steps, and each may take almost [`CALL_TIMEOUT`].
const SLOW_CALL_FACTOR: u32 = 6;
/// Multiplies the timeout for a read that waits for the broker to abort an abandoned transaction.
const COMMITTED_READ_FACTOR: u32 = 15;

pub(super) struct TimeoutBroker<B> {
    pub(super) kind: BrokerKind,
    pub(super) inner: B,
    pub(super) timeout: Duration,
}

impl<B: Broker> TimeoutBroker<B> {
    async fn timed<T>(
        &self,
        operation: &str,
        call: impl Future<Output = Result<T, BrokerError>> + Send,
    ) -> Result<T, BrokerError> {
        self.with_timeout(self.timeout, operation, call).await
    }

    async fn with_timeout<T>(
        &self,
        timeout: Duration,
        operation: &str,
        call: impl Future<Output = Result<T, BrokerError>> + Send,
    ) -> Result<T, BrokerError> {
        tokio::time::timeout(timeout, call).await.unwrap_or_else(|_| {
            Err(self.error(operation, format!("timed out after {} ms", timeout.as_millis())))
        })
    }

    /// Each notification of `progress` restarts the timeout.
    async fn with_stall_timeout(
        &self,
        progress: &Notify,
        read: impl Future<Output = Result<(), BrokerError>> + Send,
    ) -> Result<(), BrokerError> {
        let timeout = self.timeout * SLOW_CALL_FACTOR;
        let stalled =
            async { while tokio::time::timeout(timeout, progress.notified()).await.is_ok() {} };
        tokio::select! {
            biased;
            result = read => result,
            () = stalled => {
                let detail = format!("no progress for {} ms", timeout.as_millis());
                Err(self.error("read the log", detail))
            }
        }
    }

    fn error(&self, operation: &str, detail: String) -> BrokerError {
        BrokerError { broker: self.kind, what: operation.to_owned(), detail }
    }
}

#[async_trait]
impl<B: Broker> Broker for TimeoutBroker<B> {
    fn names(&self, prefix: &str, topology: &Topology, retrying: Option<&str>) -> UnitNames {
        self.inner.names(prefix, topology, retrying)
    }

    fn disconnect(&self) {
        self.inner.disconnect();
    }

    async fn probe_ready(&self) -> Result<(), BrokerError> {
        self.timed("probe", self.inner.probe_ready()).await
    }

    async fn ask(&self) -> Result<String, BrokerError> {
        self.timed("ask", self.inner.ask()).await
    }

    async fn attest(&self, artifact: Option<&str>) -> Result<Attestation, BrokerError> {
        self.timed("read the version", self.inner.attest(artifact)).await
    }

    async fn provision(&self, names: &UnitNames, topology: &Topology) -> Result<(), BrokerError> {
        let timeout = self.timeout * SLOW_CALL_FACTOR;
        self.with_timeout(timeout, "provision", self.inner.provision(names, topology)).await
    }

    async fn settings(
        &self,
        names: &UnitNames,
        topology: &Topology,
    ) -> Result<BTreeMap<String, String>, BrokerError> {
        self.timed("read settings", self.inner.settings(names, topology)).await
    }

    async fn create(
        &self,
        names: &UnitNames,
        topology: &Topology,
        piece: WithheldResource,
    ) -> Result<AdminOutcome, BrokerError> {
        let timeout = self.timeout * SLOW_CALL_FACTOR;
        let creation = self.inner.create(names, topology, piece);
        self.with_timeout(timeout, "create a topic or subscription", creation).await
    }

    async fn absent(
        &self,
        names: &UnitNames,
        piece: WithheldResource,
    ) -> Result<AdminOutcome, BrokerError> {
        self.timed("confirm absence", self.inner.absent(names, piece)).await
    }

    async fn cursor(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        group: &str,
    ) -> Result<Cursor, BrokerError> {
        self.timed("read a committed offset or cursor", self.inner.cursor(names, topic, group))
            .await
    }

    async fn joint_cursor(&self, inputs: &[UnitNames], group: &str) -> Result<Cursor, BrokerError> {
        self.timed("read a committed offset or cursor", self.inner.joint_cursor(inputs, group))
            .await
    }

    async fn backlog(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        group: &str,
    ) -> Result<u64, BrokerError> {
        self.timed("count the backlog", self.inner.backlog(names, topic, group)).await
    }

    async fn counts(
        &self,
        names: &UnitNames,
        topic: TopicRole,
    ) -> Result<TopicCounts, BrokerError> {
        self.timed("read counters", self.inner.counts(names, topic)).await
    }

    async fn stream_log(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        sink: &mut LogSink<'_>,
    ) -> Result<(), BrokerError> {
        let progress = Notify::new();
        let mut notifying_sink = |part: Vec<LogEntry>| {
            sink(part);
            progress.notify_one();
        };
        let read = self.inner.stream_log(names, topic, &mut notifying_sink);
        self.with_stall_timeout(&progress, read).await
    }

    async fn read_messages(
        &self,
        names: &UnitNames,
        topic: TopicRole,
    ) -> Result<Vec<StoredMessage>, BrokerError> {
        let timeout = self.timeout * COMMITTED_READ_FACTOR;
        self.with_timeout(timeout, "read the log", self.inner.read_messages(names, topic)).await
    }

    async fn administer(
        &self,
        names: &UnitNames,
        topic: TopicRole,
        action: AdminAction,
    ) -> Result<AdminOutcome, BrokerError> {
        let timeout = self.timeout * SLOW_CALL_FACTOR;
        self.with_timeout(timeout, "administer", self.inner.administer(names, topic, action)).await
    }

    async fn remove(&self, names: &UnitNames) -> Result<(), BrokerError> {
        self.timed("remove the unit's topics and groups", self.inner.remove(names)).await
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::time::Instant;

    use super::*;
    use crate::servers::brokers::pulsar::PulsarObserver;
    use crate::servers::brokers::pulsar::admin_tests::{Mock, targets};

    fn with_timeout(inner: PulsarObserver, timeout: Duration) -> TimeoutBroker<PulsarObserver> {
        TimeoutBroker { kind: BrokerKind::Pulsar, inner, timeout }
    }

    /// The kernel accepts the connection, but no process reads from it.
    #[tokio::test]
    async fn a_call_to_a_frozen_server_times_out() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let base = format!("http://{}", listener.local_addr().unwrap());
        let started = Instant::now();
        let limit = Duration::from_millis(200);
        let broker = with_timeout(PulsarObserver::new(&base).unwrap(), limit);
        let error = broker.attest(None).await.unwrap_err();
        assert!(error.to_string().contains("timed out after 200 ms"), "{error}");
        assert!(started.elapsed() < Duration::from_secs(5));
    }

    #[tokio::test]
    async fn creating_resources_has_time_for_several_requests() {
        let frozen_server = TcpListener::bind("127.0.0.1:0").unwrap();
        let base = format!("http://{}", frozen_server.local_addr().unwrap());
        let observer = PulsarObserver::new(&base).unwrap();
        let broker = with_timeout(observer, Duration::from_millis(10));
        let topology = r#"{"partitions": 1, "destinations": {}}"#;
        let topology: Topology = serde_json::from_str(topology).unwrap();
        let names = broker.names("unit", &topology, None);

        let provisioned = broker.provision(&names, &topology).await;
        assert_eq!(provisioned.unwrap_err().detail, "timed out after 60 ms");
        let created = broker.create(&names, &topology, WithheldResource::DeadLetterTopic).await;
        assert_eq!(created.unwrap_err().detail, "timed out after 60 ms");
    }

    #[tokio::test]
    async fn only_a_read_without_progress_times_out() {
        let observer = PulsarObserver::new("http://127.0.0.1:0").unwrap();
        let broker = with_timeout(observer, Duration::from_millis(1));
        let progress = Notify::new();
        let end = Instant::now() + Duration::from_millis(30);
        let long_read = async {
            while Instant::now() < end {
                progress.notify_one();
                tokio::task::yield_now().await;
            }
            Ok(())
        };
        broker.with_stall_timeout(&progress, long_read).await.unwrap();
        let error = broker.with_stall_timeout(&progress, std::future::pending()).await.unwrap_err();
        assert_eq!(error.detail, "no progress for 6 ms");
    }

    #[tokio::test]
    async fn a_timely_response_is_returned_unchanged() {
        let mock = Mock::with_responses(&[("200 OK", "4.2.4")]);
        let broker = with_timeout(PulsarObserver::new(&mock.url()).unwrap(), CALL_TIMEOUT);
        assert_eq!(broker.attest(None).await.unwrap().version, "4.2.4");
        assert_eq!(targets(&mock), ["GET /admin/v2/brokers/version"]);
    }
}
