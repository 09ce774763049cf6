//! Moves the leaders of partitions between the brokers of a cluster, and waits until every live
//! broker reports the change. A coordinator is the leader of a partition of an internal topic.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use kafka_protocol::messages::alter_partition_reassignments_request::{
    ReassignablePartition, ReassignableTopic,
};
use kafka_protocol::messages::elect_leaders_request::TopicPartitions;
use kafka_protocol::messages::metadata_response::MetadataResponsePartition as Partition;
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, BrokerId, ElectLeadersRequest, FindCoordinatorRequest,
    MetadataRequest, MetadataResponse, TopicName,
};
use kafka_protocol::protocol::Request;

use super::broker_error;
use super::request::{RequestError, send_request};
use crate::host::wait::{self, PollOutcome};
use crate::servers::brokers::BrokerError;
use crate::servers::brokers::external::kafka::metadata_request;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Short, because metadata lists a paused broker until its session has expired.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);
/// Allows for the election of a controller, and for a replica that catches up.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(60);
/// The values of `key_type` in FindCoordinator.
const GROUP_KEY_TYPE: i8 = 0;
const TRANSACTION_KEY_TYPE: i8 = 1;

/// A topic and the index of a partition.
type PartitionId = (String, i32);
type Partitions = BTreeMap<PartitionId, Partition>;
/// Each election raises the epoch of its partition.
pub(crate) type LeaderEpochs = BTreeMap<PartitionId, i32>;

#[derive(Clone, Copy)]
pub(crate) enum Topics<'a> {
    Named(&'a [String]),
    /// The topics of the group, transaction and share coordinators.
    Internal,
    All,
}

/// Reaches a cluster through one broker, which must be running.
pub(crate) struct Leadership {
    pub(crate) bootstrap: String,
}

impl Leadership {
    /// Gives the partitions to the brokers in turn, starting with the last broker.
    pub(crate) async fn spread(&self, topics: &[String]) -> Result<(), BrokerError> {
        self.elect(Topics::Named(topics), |(topic, index), partition| {
            let topic_index = topics.iter().position(|name| name == topic)?;
            nth_from_last(partition, topic_index + usize::try_from(*index).ok()?)
        })
        .await
    }

    pub(crate) async fn move_to_last_broker(&self, topics: Topics<'_>) -> Result<(), BrokerError> {
        self.elect(topics, |_, partition| nth_from_last(partition, 0)).await
    }

    /// Gives each partition another leader.
    pub(crate) async fn rotate(&self, topics: Topics<'_>) -> Result<(), BrokerError> {
        let before = poll("read the leaders", || self.agreed_partitions(topics)).await?;
        self.elect(topics, |id, partition| {
            let has_moved = before.get(id).is_none_or(|old| old.leader_id != partition.leader_id);
            if has_moved { leader(partition) } else { next_in_sync(partition) }
        })
        .await
    }

    /// Gives each partition of a topic another leader among `brokers`, even if it has only one
    /// replica. Returns the old and the new leader of the first partition.
    pub(super) async fn move_topic(
        &self,
        topic: &str,
        brokers: &[i32],
    ) -> Result<(i32, i32), BrokerError> {
        let names = [topic.to_owned()];
        let topics = Topics::Named(&names);
        let before = poll("read the leaders", || self.agreed_partitions(topics)).await?;
        self.elect(topics, |id, partition| {
            let has_moved = before.get(id).is_none_or(|old| old.leader_id != partition.leader_id);
            if has_moved { leader(partition) } else { successor(partition, brokers) }
        })
        .await?;
        let after = poll("read the leaders", || self.agreed_partitions(topics)).await?;
        let first_leader =
            |all: &Partitions| all.values().next().map_or(-1, |partition| partition.leader_id.0);
        Ok((first_leader(&before), first_leader(&after)))
    }

    /// Waits until every partition has a leader, and needs no response from this broker.
    pub(crate) async fn wait_for_failover(&self, node_id: i32) -> Result<(), BrokerError> {
        self.elect(Topics::All, |_, partition| {
            leader(partition).filter(|_| !partition.isr_nodes.contains(&BrokerId(node_id)))
        })
        .await
    }

    /// Removes all replicas of a topic but the first two.
    pub(crate) async fn keep_two_replicas(&self, topic: &str) -> Result<(), BrokerError> {
        let names = [topic.to_owned()];
        let partitions =
            poll("read the replicas", || self.agreed_partitions(Topics::Named(&names))).await?;
        let shorten = |partition: &Partition| {
            let replicas = partition.replica_nodes.iter().take(2).copied().collect();
            let reassignment = ReassignablePartition::default().with_replicas(Some(replicas));
            reassignment.with_partition_index(partition.partition_index)
        };
        let moves =
            BTreeMap::from([(topic.to_owned(), partitions.values().map(shorten).collect())]);
        poll("remove replicas", || self.request_moves(moves.clone())).await?;
        self.elect(Topics::Named(&names), |_, partition| {
            leader(partition).filter(|_| partition.replica_nodes.len() == 2)
        })
        .await
    }

    /// Waits until the leader of each partition is its only in-sync replica.
    pub(crate) async fn wait_for_lone_replica(&self, topic: &str) -> Result<(), BrokerError> {
        self.elect(Topics::Named(&[topic.to_owned()]), |_, partition| {
            leader(partition).filter(|_| partition.isr_nodes.len() == 1)
        })
        .await
    }

    /// Waits until all replicas are in sync, and elects the preferred leaders. The controller would
    /// otherwise do so at a time of its own.
    pub(crate) async fn restore(&self) -> Result<(), BrokerError> {
        self.elect(Topics::All, |_, partition| {
            let is_replicated = partition.isr_nodes.len() == partition.replica_nodes.len();
            partition.replica_nodes.first().copied().filter(|_| is_replicated)
        })
        .await
    }

    pub(crate) async fn epochs(&self, topics: Topics<'_>) -> Result<LeaderEpochs, BrokerError> {
        let partitions = poll("read the leaders", || self.agreed_partitions(topics)).await?;
        Ok(partitions.into_iter().map(|(id, partition)| (id, partition.leader_epoch)).collect())
    }

    /// The id of its broker.
    pub(crate) async fn group_coordinator(&self, group: &str) -> Result<i32, BrokerError> {
        poll("find the group's coordinator", || self.coordinator(GROUP_KEY_TYPE, group)).await
    }

    /// The first request for a transaction coordinator creates its topic.
    pub(crate) async fn wait_for_transaction_coordinator(&self) -> Result<(), BrokerError> {
        let attempt = || self.coordinator(TRANSACTION_KEY_TYPE, super::OBSERVER_GROUP);
        poll("find the transaction coordinator", attempt).await.map(drop)
    }

    async fn coordinator(&self, key_type: i8, key: &str) -> Result<i32, Pending> {
        let request = FindCoordinatorRequest::default()
            .with_key_type(key_type)
            .with_key(key.to_owned().into());
        let response = send(&self.bootstrap, request, 3).await?;
        match response.error_code {
            0 => Ok(response.node_id.0),
            code => Err(Pending::ErrorCode(code)),
        }
    }

    /// Waits until each partition has the leader that `choose` gives it. `None` waits for the
    /// partition to change. It is asked again at each poll, because a broker can go down meanwhile.
    async fn elect(
        &self,
        topics: Topics<'_>,
        choose: impl Fn(&PartitionId, &Partition) -> Option<BrokerId> + Sync,
    ) -> Result<(), BrokerError> {
        poll("elect leaders", || async {
            let mut outcome = Ok(());
            let mut moves: BTreeMap<String, Vec<ReassignablePartition>> = BTreeMap::new();
            for (id, partition) in self.agreed_partitions(topics).await? {
                match choose(&id, &partition) {
                    Some(chosen) if chosen == partition.leader_id => continue,
                    Some(chosen) => {
                        moves.entry(id.0.clone()).or_default().push(prefer(&partition, chosen));
                    }
                    None => {}
                }
                let in_sync = partition.isr_nodes.iter().map(|broker| broker.0).collect();
                outcome = Err(Pending::Election { id, leader: partition.leader_id.0, in_sync });
            }
            if !moves.is_empty() {
                self.request_moves(moves).await?;
            }
            outcome
        })
        .await
    }

    /// Both requests can be repeated, and only the metadata shows whether they took effect.
    async fn request_moves(
        &self,
        moves: BTreeMap<String, Vec<ReassignablePartition>>,
    ) -> Result<(), Pending> {
        let mut reassignments = Vec::new();
        let mut elections = Vec::new();
        for (topic, partitions) in moves {
            let name = TopicName(topic.into());
            let indexes = partitions.iter().map(|partition| partition.partition_index).collect();
            let election = TopicPartitions::default().with_topic(name.clone());
            elections.push(election.with_partitions(indexes));
            let reassignment = ReassignableTopic::default().with_name(name);
            reassignments.push(reassignment.with_partitions(partitions));
        }
        let reassign = AlterPartitionReassignmentsRequest::default().with_topics(reassignments);
        send(&self.bootstrap, reassign, 0).await?;
        let elect_preferred = ElectLeadersRequest::default().with_topic_partitions(Some(elections));
        send(&self.bootstrap, elect_preferred, 2).await.map(drop)
    }

    /// Fails unless all live brokers report the same leaders.
    async fn agreed_partitions(&self, topics: Topics<'_>) -> Result<Partitions, Pending> {
        let response = send(&self.bootstrap, topics.request(), 9).await?;
        let partitions = topics.partitions(&response)?;
        for broker in &response.brokers {
            let address = format!("{}:{}", broker.host, broker.port);
            if address == self.bootstrap {
                continue;
            }
            let other_response = send(&address, topics.request(), 9).await?;
            if leaders(&topics.partitions(&other_response)?) != leaders(&partitions) {
                return Err(Pending::Disagreement(broker.node_id.0));
            }
        }
        Ok(partitions)
    }
}

impl Topics<'_> {
    fn request(self) -> MetadataRequest {
        match self {
            Self::Named(names) => metadata_request(Some(names)),
            Self::Internal | Self::All => metadata_request(None),
        }
    }

    fn partitions(self, response: &MetadataResponse) -> Result<Partitions, Pending> {
        let mut partitions = Partitions::new();
        for topic in &response.topics {
            if matches!(self, Self::Internal) && !topic.is_internal {
                continue;
            }
            if topic.error_code != 0 {
                return Err(Pending::ErrorCode(topic.error_code));
            }
            let name = topic.name.as_ref().map(|name| name.0.to_string()).unwrap_or_default();
            for partition in &topic.partitions {
                partitions.insert((name.clone(), partition.partition_index), partition.clone());
            }
        }
        // Every condition would hold for no partitions.
        if partitions.is_empty() { Err(Pending::NoPartitions) } else { Ok(partitions) }
    }
}

/// Why a poll must be repeated.
#[derive(Debug, thiserror::Error)]
enum Pending {
    #[error("{0}")]
    NoResponse(RequestError),
    #[error("error {0}")]
    ErrorCode(i16),
    #[error("the metadata has no partitions")]
    NoPartitions,
    #[error("broker {0} reports other leaders")]
    Disagreement(i32),
    #[error("partition {id:?} has leader {leader} and in-sync replicas {in_sync:?}")]
    Election { id: PartitionId, leader: i32, in_sync: Vec<i32> },
}

async fn send<R: Request>(address: &str, request: R, version: i16) -> Result<R::Response, Pending> {
    send_request(address, request, version, REQUEST_TIMEOUT).await.map_err(Pending::NoResponse)
}

async fn poll<T, Attempt: Future<Output = Result<T, Pending>>>(
    operation: &str,
    attempt: impl Fn() -> Attempt,
) -> Result<T, BrokerError> {
    wait::until("the cluster", Instant::now() + ELECTION_TIMEOUT, POLL_INTERVAL, || async {
        match attempt().await {
            Ok(value) => PollOutcome::Done(value),
            Err(pending) => PollOutcome::NotYet(pending.to_string()),
        }
    })
    .await
    .map_err(|error| broker_error(operation, &error))
}

fn leaders(partitions: &Partitions) -> Vec<(&PartitionId, BrokerId)> {
    partitions.iter().map(|(id, partition)| (id, partition.leader_id)).collect()
}

fn leader(partition: &Partition) -> Option<BrokerId> {
    Some(partition.leader_id).filter(|leader| leader.0 >= 0)
}

fn nth_from_last(partition: &Partition, turn: usize) -> Option<BrokerId> {
    let mut replicas = partition.replica_nodes.clone();
    replicas.sort();
    replicas.into_iter().rev().cycle().nth(turn)
}

/// The in-sync follower with the next higher id, or else with the lowest.
fn next_in_sync(partition: &Partition) -> Option<BrokerId> {
    let leader = partition.leader_id;
    let followers = partition.isr_nodes.iter().copied().filter(|broker| *broker != leader);
    followers.min_by_key(|broker| (*broker < leader, *broker))
}

/// A follower that is in sync or, for a partition with one replica, any other broker.
fn successor(partition: &Partition, brokers: &[i32]) -> Option<BrokerId> {
    if partition.replica_nodes.len() > 1 {
        return next_in_sync(partition);
    }
    brokers.iter().copied().map(BrokerId).find(|broker| *broker != partition.leader_id)
}

/// The first replica is the preferred leader. A new order of the same replicas copies no data. A
/// leader without a replica replaces the first.
fn prefer(partition: &Partition, leader: BrokerId) -> ReassignablePartition {
    let mut replicas = partition.replica_nodes.clone();
    if !replicas.contains(&leader)
        && let Some(first) = replicas.first_mut()
    {
        *first = leader;
    }
    replicas.sort_by_key(|broker| *broker != leader);
    ReassignablePartition::default()
        .with_partition_index(partition.partition_index)
        .with_replicas(Some(replicas))
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::metadata_response::MetadataResponseTopic;

    use super::*;

    fn partition(leader: i32, in_sync: &[i32]) -> Partition {
        Partition::default()
            .with_leader_id(BrokerId(leader))
            .with_replica_nodes([2, 1, 3].map(BrokerId).into())
            .with_isr_nodes(in_sync.iter().copied().map(BrokerId).collect())
    }

    #[test]
    fn leadership_moves_only_to_a_follower_that_is_in_sync() {
        assert_eq!(next_in_sync(&partition(2, &[1, 2, 3])), Some(BrokerId(3)));
        assert_eq!(next_in_sync(&partition(2, &[1, 2])), Some(BrokerId(1)));
        assert_eq!(next_in_sync(&partition(2, &[2])), None);
    }

    #[test]
    fn leaders_are_spread_from_the_last_broker() {
        let leaders = [0, 1, 2, 3].map(|turn| nth_from_last(&partition(1, &[1]), turn));
        assert_eq!(leaders, [3, 2, 1, 3].map(|id| Some(BrokerId(id))));
    }

    #[test]
    fn a_move_keeps_every_replica() {
        let reassignment = prefer(&partition(2, &[2, 3]), BrokerId(3));
        assert_eq!(reassignment.replicas, Some([3, 2, 1].map(BrokerId).into()));
    }

    #[test]
    fn a_single_replica_is_reassigned_to_another_broker() {
        let single = partition(1, &[1]).with_replica_nodes(vec![BrokerId(1)]);
        assert_eq!(successor(&single, &[1, 2, 3]), Some(BrokerId(2)));
        assert_eq!(prefer(&single, BrokerId(2)).replicas, Some(vec![BrokerId(2)]));
        assert_eq!(successor(&partition(1, &[1]), &[1, 2, 3]), None);
    }

    #[test]
    fn metadata_without_the_topics_confirms_nothing() {
        let topic = MetadataResponseTopic::default().with_partitions(vec![partition(1, &[1])]);
        let mut response = MetadataResponse::default().with_topics(vec![topic]);
        assert!(Topics::All.partitions(&response).is_ok());
        assert!(Topics::Internal.partitions(&response).is_err());
        response.topics.push(MetadataResponseTopic::default().with_error_code(3));
        assert!(Topics::All.partitions(&response).is_err());
    }
}
