//! Asks one broker for the leader of a topic.

use std::time::{Duration, Instant};

use super::request::{RequestError, send_request};
use crate::host::wait::{self, PollOutcome, WaitError};
use crate::servers::brokers::external::kafka::metadata_request;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Leader {
    /// The node id that leads partition 0; negative during an election.
    pub(crate) node: i32,
    /// Whether every replica of every partition is in sync.
    pub(crate) is_replicated: bool,
}

pub(crate) async fn fetch(address: &str, topic: &str) -> Result<Leader, RequestError> {
    let request = metadata_request(Some(&[topic.to_owned()]));
    let response = send_request(address, request, 9, Duration::from_secs(2)).await?;
    let partitions = || response.topics.iter().flat_map(|metadata| &metadata.partitions);
    let first = partitions().find(|partition| partition.partition_index == 0);
    Ok(Leader {
        node: first.ok_or_else(|| RequestError::NoMetadata(topic.to_owned()))?.leader_id.0,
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
) -> Result<(), WaitError> {
    wait::until("a metadata response", Instant::now() + timeout, POLL_INTERVAL, || async {
        match fetch(address, topic).await {
            Ok(_) => PollOutcome::Done(()),
            Err(error) => PollOutcome::NotYet(error.to_string()),
        }
    })
    .await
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
        assert!(outcome.expect_err("no broker").to_string().contains("a metadata response"));
    }
}
