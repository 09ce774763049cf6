//! Adds a partition to a topic, or terminates the topic.

use reqwest::Method;

use super::PulsarObserver;
use crate::brokers::{Answer, BrokerError};

impl PulsarObserver {
    pub(super) async fn add_partition(&self, name: &str) -> Result<Answer, BrokerError> {
        let topic = self.topic(name);
        let before = topic.partitions().await?;
        let wanted = (before + 1).to_string();
        let reply =
            self.admin.call(Method::POST, &topic.path(&["partitions"]), Some(&wanted)).await?;
        let after = topic.partitions().await?;
        let text = format!("{}; {name} had {before} partitions and has {after}", reply.shown());
        Ok(Answer { text, holds: reply.is_success() && after > before })
    }

    pub(super) async fn terminate(&self, name: &str) -> Result<Answer, BrokerError> {
        let topic = self.topic(name);
        let path = match topic.partitions().await? {
            0 => topic.path(&["terminate"]),
            _ => topic.path(&["terminate", "partitions"]),
        };
        Ok(self.until_answered(Method::POST, &path).await?.answer("terminate"))
    }
}
