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
        let what = "create a topic";
        let count = i32::try_from(partitions).map_err(|e| trouble(what, &e))?;
        let copies = vec![self.brokers.as_slice(); partitions as usize];
        let replication = match &self.remote {
            Some(remote) => TopicReplication::Fixed(remote.replication_factor()),
            None => TopicReplication::Variable(&copies),
        };
        let mut wanted = NewTopic::new(topic, count, replication);
        for (name, value) in settings {
            wanted = wanted.set(name, value);
        }
        let attempt = || self.request_creation(&wanted);
        let answer = retry(what, REQUEST_LIMIT, Failure::is_transient, attempt).await?;
        if let Some(remote) = &self.remote {
            remote.until_propagated(topic).await.map_err(|e| trouble(what, &e))?;
        }
        self.until(topic, "leaders", |shape| matches!(shape, Shape::Partitions(_))).await?;
        Ok(format!("{answer} with {partitions} partition(s)"))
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

    /// The controller answers before the broker's own metadata has followed.
    pub(super) async fn until(
        &self,
        topic: &str,
        what: &str,
        met: impl Fn(&Shape) -> bool,
    ) -> Result<Shape, BrokerError> {
        let what = format!("{topic} {what}");
        wait::until(&what, Instant::now() + REQUEST_LIMIT, LOOK_EVERY, || async {
            match self.shape(topic).await {
                Ok(shape) if met(&shape) => Seen::Done(Ok(shape)),
                Ok(shape) => Seen::NotYet(format!("{shape:?}")),
                Err(error) => Seen::Done(Err(error)),
            }
        })
        .await
        .map_err(|e| trouble("wait for metadata", &e.to_string()))?
    }
}
