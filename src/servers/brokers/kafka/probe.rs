//! Kafka's readiness probe: produces and reads one record on a temporary topic, and queries a group
//! coordinator. It uses no topic or group of a unit.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use kafka_protocol::messages::FindCoordinatorRequest;
use rdkafka::producer::{FutureProducer, FutureRecord};
use rdkafka::util::Timeout;

use super::client::{self, ObserverConsumer, REQUEST_TIMEOUT};
use super::failure::{RequestFailure, retry};
use super::request::send_request;
use super::{KafkaObserver, broker_error};
use crate::evidence::event::LogEntry;
use crate::host::wait;
use crate::names::TopicRole;
use crate::servers::brokers::BrokerError;

const PAYLOAD: &[u8] = b"ackproof probe";
/// How long a fresh cluster may take to create its offsets topic and elect a group coordinator.
const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(60);

/// After this long without a connection, the caller checks whether the container has exited.
const CONNECT_PERIOD: Duration = Duration::from_secs(1);
const CONNECT_INTERVAL: Duration = Duration::from_millis(100);

/// A topic name that is unique across probes and processes.
pub(super) fn unique_topic() -> String {
    static ATTEMPTS: AtomicU64 = AtomicU64::new(0);
    let micros = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_micros();
    let attempt = ATTEMPTS.fetch_add(1, Ordering::Relaxed);
    format!("ackproof-probe-{}-{micros:x}-{attempt}", std::process::id())
}

impl KafkaObserver {
    /// librdkafka pauses for up to a second after a failed request, so it is used only once the
    /// broker responds. This request also begins the creation of the offsets topic.
    pub(super) async fn wait_for_first_response(&self) -> Result<(), BrokerError> {
        if self.external_cluster.is_some() {
            return Ok(());
        }
        let request = FindCoordinatorRequest::default().with_key(self.reader_group.clone().into());
        let give_up_at = Instant::now() + CONNECT_PERIOD;
        loop {
            match send_request(&self.bootstrap, request.clone(), 3, REQUEST_TIMEOUT).await {
                Ok(_) => return Ok(()),
                Err(error) if Instant::now() > give_up_at => {
                    return Err(broker_error("probe", &error));
                }
                Err(_) => wait::sleep_until(Instant::now() + CONNECT_INTERVAL).await,
            }
        }
    }

    pub(super) async fn probe(&self, topic: &str) -> Result<(), BrokerError> {
        let name = topic.to_owned();
        let is_replicated =
            move |reader: &ObserverConsumer| client::is_fully_replicated(reader, &name);
        if self.external_cluster.is_none()
            && !self.clients.call(&self.reader_group, "check the replicas", is_replicated).await?
        {
            return Err(broker_error("probe", "a broker has not rejoined the cluster yet"));
        }
        self.produce(topic).await?;
        let Some(watermarks) = self.watermarks(topic).await? else {
            return Err(broker_error("probe", "the topic no longer exists"));
        };
        let mut records: Vec<LogEntry> = Vec::new();
        let mut collect = |part: Vec<LogEntry>| records.extend(part);
        self.read_records(TopicRole::Source, topic, watermarks, &mut collect).await?;
        if records.len() != 1 || records[0].payload_bytes != PAYLOAD.len() as u64 {
            return Err(broker_error(
                "probe",
                &format!("expected 1 record, found {}", records.len()),
            ));
        }
        // The first use of any group creates the offsets topic. That takes a second or two, which
        // should not delay the first unit.
        let operation = "query the group coordinator";
        let attempt = || self.query_coordinator(topic);
        retry(operation, COORDINATOR_TIMEOUT, RequestFailure::is_transient_or_timeout, attempt)
            .await
    }

    async fn query_coordinator(&self, topic: &str) -> Result<(), RequestFailure> {
        let topic = topic.to_owned();
        let query =
            move |reader: &ObserverConsumer| client::committed_offsets(reader, &topic, 1).map(drop);
        self.clients.call_once(&self.reader_group, query).await
    }

    async fn produce(&self, topic: &str) -> Result<(), BrokerError> {
        let operation = "produce the probe record";
        let producer: FutureProducer<client::TracingContext> = client::base_config(&self.bootstrap)
            .set("message.timeout.ms", REQUEST_TIMEOUT.as_millis().to_string())
            .set("acks", "all")
            .create_with_context(client::TracingContext)
            .map_err(|error| broker_error(operation, &error))?;
        let record = FutureRecord::<(), _>::to(topic).payload(PAYLOAD);
        let sent = producer.send(record, Timeout::After(REQUEST_TIMEOUT)).await;
        super::client_cache::close(producer);
        sent.map(drop).map_err(|(error, _)| RequestFailure::from(error).into_error(operation))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_probes_share_a_topic() {
        let topic = unique_topic();
        assert_ne!(topic, unique_topic());
        assert!(topic.len() < 100);
        assert!(topic.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-'));
    }
}
