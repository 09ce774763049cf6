//! Asks one broker for the leader of a topic.

use std::time::{Duration, Instant};

use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{MetadataRequest, TopicName};

use super::request::send_request;
use crate::wait::{self, PollOutcome};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Leader {
    /// The node id that leads partition 0; negative during an election.
    pub(crate) node: i32,
    /// Whether every replica of every partition is in sync.
    pub(crate) is_replicated: bool,
}

pub(crate) async fn fetch(address: &str, topic: &str) -> Result<Leader, String> {
    let name = TopicName(topic.to_owned().into());
    let request = MetadataRequest::default()
        .with_topics(Some(vec![MetadataRequestTopic::default().with_name(Some(name))]))
        .with_allow_auto_topic_creation(false);
    let response = send_request(address, request, 9, Duration::from_secs(2)).await?;
    let partitions = || response.topics.iter().flat_map(|metadata| &metadata.partitions);
    let first = partitions().find(|partition| partition.partition_index == 0);
    Ok(Leader {
        node: first.ok_or_else(|| format!("no metadata for {topic}"))?.leader_id.0,
        is_replicated: partitions()
            .all(|partition| partition.isr_nodes.len() == partition.replica_nodes.len()),
    })
}

/// Waits until the broker responds, whichever leader it names. A TCP connection would prove
/// nothing, because the proxy accepts it even if the broker is unreachable.
pub(crate) async fn wait_for_response(
    address: &str,
    topic: &str,
    timeout: Duration,
) -> Result<(), String> {
    wait::until("a metadata response", Instant::now() + timeout, POLL_INTERVAL, || async {
        match fetch(address, topic).await {
            Ok(_) => PollOutcome::Done(()),
            Err(error) => PollOutcome::NotYet(error),
        }
    })
    .await
    .map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_port_that_only_accepts_connections_has_not_responded() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        std::thread::spawn(move || listener.incoming().for_each(drop));
        let outcome = wait_for_response(&address, "orders", Duration::from_millis(50)).await;
        assert!(outcome.expect_err("no broker").contains("a metadata response"));
    }
}
