//! Asks one broker for the leader of a topic.

use std::time::Duration;

use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{MetadataRequest, TopicName};

use super::wire::call;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Leader {
    /// The node id that leads partition 0; negative during an election.
    pub(crate) node: i32,
    /// Whether every replica of every partition is in sync.
    pub(crate) is_replicated: bool,
}

pub(crate) async fn of(address: &str, topic: &str) -> Result<Leader, String> {
    let name = TopicName(topic.to_owned().into());
    let request = MetadataRequest::default()
        .with_topics(Some(vec![MetadataRequestTopic::default().with_name(Some(name))]))
        .with_allow_auto_topic_creation(false);
    let response = call(address, request, 9, Duration::from_secs(2)).await?;
    let partitions = || response.topics.iter().flat_map(|own| &own.partitions);
    let first = partitions().find(|own| own.partition_index == 0);
    Ok(Leader {
        node: first.ok_or_else(|| format!("no metadata for {topic}"))?.leader_id.0,
        is_replicated: partitions().all(|own| own.isr_nodes.len() == own.replica_nodes.len()),
    })
}
