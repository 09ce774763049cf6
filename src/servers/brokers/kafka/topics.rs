//! Creates and deletes topics, and waits until the broker's metadata shows the change.

use std::time::Instant;

use rdkafka::admin::{NewTopic, TopicReplication};
use rdkafka::error::RDKafkaErrorCode;

use super::client::{self, ObserverConsumer, PROPAGATION_TIMEOUT, REQUEST_TIMEOUT, TopicState};
use super::failure::{RequestFailure, retry};
use super::{KafkaObserver, POLL_INTERVAL, admin_options, broker_error};
use crate::host::wait::{self, PollOutcome};
use crate::servers::brokers::BrokerError;

impl KafkaObserver {
    pub(super) async fn topic_state(&self, topic: &str) -> Result<TopicState, BrokerError> {
        let topic = topic.to_owned();
        let query = move |reader: &ObserverConsumer| client::topic_state(reader, &topic);
        self.clients.call(&self.reader_group, "read topic metadata", query).await
    }

    /// Creates a topic and waits until every partition of it accepts records.
    pub(super) async fn create_topic(
        &self,
        topic: &str,
        partitions: u32,
        settings: impl Iterator<Item = (&str, &str)>,
    ) -> Result<String, BrokerError> {
        let operation = "create a topic";
        let count = i32::try_from(partitions).map_err(|error| broker_error(operation, &error))?;
        let assignment = vec![self.broker_ids.as_slice(); partitions as usize];
        let replication = match &self.external_cluster {
            Some(cluster) => TopicReplication::Fixed(cluster.replication_factor()),
            None => TopicReplication::Variable(&assignment),
        };
        let mut new_topic = NewTopic::new(topic, count, replication);
        for (name, value) in settings {
            new_topic = new_topic.set(name, value);
        }
        let attempt = || self.request_creation(&new_topic);
        let outcome =
            retry(operation, REQUEST_TIMEOUT, RequestFailure::is_transient, attempt).await?;
        if let Some(cluster) = &self.external_cluster {
            cluster
                .wait_for_propagation(topic)
                .await
                .map_err(|error| broker_error(operation, &error))?;
        }
        let has_leaders = |state: &TopicState| matches!(state, TopicState::Partitions(_));
        // A topic that existed has its own number of partitions.
        if let TopicState::Partitions(count) =
            self.wait_for_topic(topic, "leaders", has_leaders).await?
        {
            self.wait_until_served(topic, count).await?;
        }
        Ok(format!("{outcome} with {partitions} partition(s)"))
    }

    /// Waits until the leader of each partition answers a request for it. Metadata names a leader
    /// before it has opened the log, and records that it rejects then can be lost (KAFKA-15591).
    /// It takes the number of partitions, because a broker that lags would report too few.
    pub(super) async fn wait_until_served(
        &self,
        topic: &str,
        partitions: i32,
    ) -> Result<(), BrokerError> {
        let topic = topic.to_owned();
        let query =
            move |consumer: &ObserverConsumer| client::watermarks(consumer, &topic, partitions);
        let attempt = || self.clients.call_once(&self.reader_group, query.clone());
        let is_retriable = RequestFailure::is_transient_or_unknown_partition;
        retry("wait for the leaders", PROPAGATION_TIMEOUT, is_retriable, attempt).await?;
        Ok(())
    }

    async fn request_creation(&self, topic: &NewTopic<'_>) -> Result<String, RequestFailure> {
        let admin = self.clients.admin().map_err(RequestFailure::other)?;
        let mut results = admin.create_topics([topic], &admin_options()).await?;
        match results.pop() {
            Some(Ok(name)) => Ok(format!("created {name}")),
            // Calls may be repeated.
            Some(Err((name, RDKafkaErrorCode::TopicAlreadyExists))) => {
                Ok(format!("{name} already exists"))
            }
            Some(Err((name, code))) => Err(RequestFailure::for_resource(&name, code)),
            None => Err(RequestFailure::other("empty response")),
        }
    }

    pub(super) async fn delete_topics(&self, topics: &[&str]) -> Result<(), BrokerError> {
        let attempt = || self.request_deletion(topics);
        retry("delete topics", REQUEST_TIMEOUT, RequestFailure::is_transient, attempt).await
    }

    async fn request_deletion(&self, topics: &[&str]) -> Result<(), RequestFailure> {
        let admin = self.clients.admin().map_err(RequestFailure::other)?;
        let results = admin.delete_topics(topics, &admin_options()).await?;
        for result in results {
            match result {
                Ok(_) | Err((_, RDKafkaErrorCode::UnknownTopicOrPartition)) => {}
                Err((name, code)) => return Err(RequestFailure::for_resource(&name, code)),
            }
        }
        Ok(())
    }

    /// Polls the topic's metadata, because the controller responds before brokers have a change.
    pub(super) async fn wait_for_topic(
        &self,
        topic: &str,
        description: &str,
        is_expected: impl Fn(&TopicState) -> bool,
    ) -> Result<TopicState, BrokerError> {
        let condition = format!("{topic} {description}");
        wait::until(&condition, Instant::now() + PROPAGATION_TIMEOUT, POLL_INTERVAL, || async {
            match self.topic_state(topic).await {
                Ok(state) if is_expected(&state) => PollOutcome::Done(Ok(state)),
                Ok(state) => PollOutcome::NotYet(format!("{state:?}")),
                Err(error) => PollOutcome::Done(Err(error)),
            }
        })
        .await
        .map_err(|error| broker_error("wait for metadata", &error))?
    }
}

#[cfg(test)]
mod tests {
    use rdkafka::mocking::MockCluster;
    use rdkafka::producer::{FutureProducer, FutureRecord};
    use rdkafka::types::{RDKafkaApiKey, RDKafkaRespErr};

    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_topic_is_served_only_when_its_leader_stops_rejecting_requests() {
        let cluster = MockCluster::new(1).expect("a mock cluster");
        cluster.create_topic("orders", 2, 1).expect("a topic");
        let unknown = RDKafkaRespErr::RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
        let not_leader = RDKafkaRespErr::RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION;
        // Each query is two requests, one for each watermark.
        let errors = [unknown, unknown, not_leader, not_leader];
        cluster.request_errors(RDKafkaApiKey::ListOffsets, &errors);
        let observer = KafkaObserver::new(&cluster.bootstrap_servers(), 1);

        observer.wait_until_served("orders", 2).await.expect("both errors are retried");

        let query = |consumer: &ObserverConsumer| client::watermarks(consumer, "orders", 2);
        let watermarks = observer.clients.call_once(&observer.reader_group, query).await;
        assert_eq!(watermarks.expect("no error is left"), [(0, (0, 0)), (1, (0, 0))].into());
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_topic_is_not_served_while_the_metadata_lacks_it() {
        let cluster = MockCluster::new(1).expect("a mock cluster");
        cluster.create_topic("orders", 2, 1).expect("a topic");
        let unknown = RDKafkaRespErr::RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
        cluster.topic_error("orders", unknown).expect("an error");
        let observer = KafkaObserver::new(&cluster.bootstrap_servers(), 1);
        assert_eq!(observer.topic_state("orders").await.expect("metadata"), TopicState::Absent);

        let mut served = std::pin::pin!(observer.wait_until_served("orders", 2));
        let early = tokio::time::timeout(std::time::Duration::from_millis(500), &mut served).await;
        assert!(early.is_err(), "{early:?}");

        cluster.topic_error("orders", RDKafkaRespErr::RD_KAFKA_RESP_ERR_NO_ERROR).expect("none");
        served.await.expect("the topic has appeared");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn each_partition_has_its_own_watermarks() {
        let cluster = MockCluster::new(1).expect("a mock cluster");
        cluster.create_topic("orders", 2, 1).expect("a topic");
        let bootstrap = cluster.bootstrap_servers();
        let producer: FutureProducer =
            client::base_config(&bootstrap).create().expect("a producer");
        let record = FutureRecord::<(), str>::to("orders").partition(1).payload("order");
        producer.send(record, REQUEST_TIMEOUT).await.expect("published");
        let observer = KafkaObserver::new(&bootstrap, 1);

        let watermarks = observer.watermarks("orders").await.expect("read");
        assert_eq!(watermarks, Some([(0, (0, 0)), (1, (0, 1))].into()));
    }
}
