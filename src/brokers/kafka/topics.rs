//! Creates and deletes topics, and waits until the broker's metadata shows the change.

use std::time::Instant;

use rdkafka::admin::{NewTopic, TopicReplication};
use rdkafka::error::RDKafkaErrorCode;

use super::client::{self, REQUEST_TIMEOUT, TopicState};
use super::failure::{RequestFailure, retry};
use super::{KafkaObserver, POLL_INTERVAL, admin_options, broker_error};
use crate::brokers::BrokerError;
use crate::wait::{self, PollOutcome};

impl KafkaObserver {
    pub(super) async fn topic_state(&self, topic: &str) -> Result<TopicState, BrokerError> {
        self.query_topic("read topic metadata", topic, client::topic_state).await
    }

    /// Creates a topic and waits until every partition of it has a leader.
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
        self.wait_for_topic(topic, "leaders", |state| matches!(state, TopicState::Partitions(_)))
            .await?;
        Ok(format!("{outcome} with {partitions} partition(s)"))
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
        wait::until(&condition, Instant::now() + REQUEST_TIMEOUT, POLL_INTERVAL, || async {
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
