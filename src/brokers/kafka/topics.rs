//! Creates and deletes topics, and waits until the broker's metadata shows the change.

use std::time::Instant;

use rdkafka::admin::{NewTopic, TopicReplication};
use rdkafka::error::RDKafkaErrorCode;

use super::client::{self, REQUEST_LIMIT, Shape};
use super::failure::{Failure, retry};
use super::{KafkaObserver, LOOK_EVERY, options, trouble};
use crate::brokers::BrokerError;
use crate::wait::{self, Seen};

impl KafkaObserver {
    pub(super) async fn shape(&self, topic: &str) -> Result<Shape, BrokerError> {
        self.look("read topic metadata", topic, client::shape).await
    }

    /// Creates a topic and waits until every partition of it has a leader.
    pub(super) async fn create_topic(
        &self,
        topic: &str,
        partitions: u32,
        settings: impl Iterator<Item = (&str, &str)>,
    ) -> Result<String, BrokerError> {
        let operation = "create a topic";
        let count = i32::try_from(partitions).map_err(|error| trouble(operation, &error))?;
        let assignment = vec![self.broker_ids.as_slice(); partitions as usize];
        let replication = match &self.remote {
            Some(cluster) => TopicReplication::Fixed(cluster.replication_factor()),
            None => TopicReplication::Variable(&assignment),
        };
        let mut new_topic = NewTopic::new(topic, count, replication);
        for (name, value) in settings {
            new_topic = new_topic.set(name, value);
        }
        let attempt = || self.request_creation(&new_topic);
        let outcome = retry(operation, REQUEST_LIMIT, Failure::is_transient, attempt).await?;
        if let Some(cluster) = &self.remote {
            cluster.until_propagated(topic).await.map_err(|error| trouble(operation, &error))?;
        }
        self.until(topic, "leaders", |state| matches!(state, Shape::Partitions(_))).await?;
        Ok(format!("{outcome} with {partitions} partition(s)"))
    }

    async fn request_creation(&self, topic: &NewTopic<'_>) -> Result<String, Failure> {
        let admin = self.clients.admin().map_err(Failure::other)?;
        let mut results = admin.create_topics([topic], &options()).await?;
        match results.pop() {
            Some(Ok(name)) => Ok(format!("created {name}")),
            // Calls may be repeated.
            Some(Err((name, RDKafkaErrorCode::TopicAlreadyExists))) => {
                Ok(format!("{name} already exists"))
            }
            Some(Err((name, code))) => Err(Failure::of_resource(&name, code)),
            None => Err(Failure::other("empty response")),
        }
    }

    pub(super) async fn delete_topics(&self, topics: &[&str]) -> Result<(), BrokerError> {
        let attempt = || self.request_deletion(topics);
        retry("delete topics", REQUEST_LIMIT, Failure::is_transient, attempt).await
    }

    async fn request_deletion(&self, topics: &[&str]) -> Result<(), Failure> {
        let admin = self.clients.admin().map_err(Failure::other)?;
        let results = admin.delete_topics(topics, &options()).await?;
        for result in results {
            match result {
                Ok(_) | Err((_, RDKafkaErrorCode::UnknownTopicOrPartition)) => {}
                Err((name, code)) => return Err(Failure::of_resource(&name, code)),
            }
        }
        Ok(())
    }

    /// Polls the topic's metadata, because the controller responds before brokers have a change.
    pub(super) async fn until(
        &self,
        topic: &str,
        description: &str,
        is_expected: impl Fn(&Shape) -> bool,
    ) -> Result<Shape, BrokerError> {
        let condition = format!("{topic} {description}");
        wait::until(&condition, Instant::now() + REQUEST_LIMIT, LOOK_EVERY, || async {
            match self.shape(topic).await {
                Ok(state) if is_expected(&state) => Seen::Done(Ok(state)),
                Ok(state) => Seen::NotYet(format!("{state:?}")),
                Err(error) => Seen::Done(Err(error)),
            }
        })
        .await
        .map_err(|error| trouble("wait for metadata", &error))?
    }
}
