//! Permission checks, topic propagation and clean-up on an existing Kafka cluster.

use std::io::{Error, Result};
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{
    ApiKey, ApiVersionsRequest, DeleteGroupsRequest, DescribeGroupsRequest, EndTxnRequest, GroupId,
    HeartbeatRequest, LeaveGroupRequest, ListGroupsRequest, TopicName, TransactionalId,
};
use tokio::sync::Mutex;

use super::client::{PROPAGATION_TIMEOUT, TopicState};
use super::failure::{GROUP_PERMISSIONS, TOPIC_PERMISSIONS};
use super::group_configs::{self, Changes, Mode};
use super::members::identity;
use super::version::offers;
use super::{KafkaObserver, POLL_INTERVAL};
use crate::host::wait::{self, PollOutcome};
use crate::servers::brokers::external::ClusterSession;
use crate::servers::brokers::external::gateway::{Gateway, Route, Traffic};
use crate::servers::brokers::external::kafka::{
    connect, list_brokers, metadata_request, send_request,
};
use crate::servers::brokers::external::transport::{Address, Stream};

/// Longer than the default session of a killed member that cannot be removed from its group.
const CLEAN_UP_TIMEOUT: Duration = Duration::from_secs(75);
const CLEAN_UP_INTERVAL: Duration = Duration::from_millis(500);
/// The group requests without which a run could not check its permissions or delete its groups.
const GROUP_REQUESTS: [(ApiKey, i16); 3] =
    [(ApiKey::Heartbeat, 1), (ApiKey::ListGroups, 1), (ApiKey::DeleteGroups, 1)];

/// Each group that the run has configured, with the changes that undo that.
pub(crate) type GroupResets = Arc<parking_lot::Mutex<Vec<(String, Changes)>>>;

/// The brokers of an existing cluster.
pub(super) struct ExternalCluster {
    gateway: Arc<Gateway>,
    brokers: Vec<Address>,
    group_resets: GroupResets,
    pub(super) offers_share_state: bool,
}

impl ExternalCluster {
    async fn discover(session: &ClusterSession) -> Result<Self> {
        let brokers = list_brokers(&session.gateway.cluster, &session.bootstrap).await?;
        let mut stream = connect(&session.gateway.cluster, &session.bootstrap).await?;
        let apis = send_request(&mut stream, ApiVersionsRequest::default(), 0).await?;
        Ok(Self {
            gateway: Arc::clone(&session.gateway),
            brokers,
            group_resets: Arc::clone(&session.group_resets),
            offers_share_state: offers(&apis, ApiKey::ReadShareGroupState, 0),
        })
    }

    /// The configs of a group outlive it.
    pub(super) fn reset_at_clean_up(&self, group: &str, changes: &Changes) {
        let defaults = changes.keys().map(|name| (name.clone(), None));
        self.group_resets.lock().push((group.to_owned(), defaults.collect()));
    }

    /// -1 selects the cluster's default.
    pub(super) fn replication_factor(&self) -> i32 {
        self.gateway.cluster.file.replication_factor.map_or(-1, |factor| i32::from(factor.get()))
    }

    async fn connect_all(&self) -> Result<Vec<Stream>> {
        let mut connecting = Vec::new();
        for address in &self.brokers {
            connecting.push(connect(&self.gateway.cluster, address));
        }
        try_join_all(connecting).await
    }

    /// A broker that lags behind would report the topic as absent, which reads as an empty log.
    pub(super) async fn wait_for_propagation(&self, topic: &str) -> Result<()> {
        let request = metadata_request(Some(&[topic.to_owned()]));
        let deadline = Instant::now() + PROPAGATION_TIMEOUT;
        let denied = ResponseError::TopicAuthorizationFailed.code();
        for stream in self.connect_all().await? {
            let stream = Mutex::new(stream);
            wait::until("topic metadata on every broker", deadline, POLL_INTERVAL, || async {
                let mut stream = stream.lock().await;
                let topics = match send_request(&mut stream, request.clone(), 4).await {
                    Ok(response) => response.topics,
                    Err(error) => return PollOutcome::Done(Err(error)),
                };
                if topics.iter().any(|topic| topic.error_code == denied) {
                    let detail = format!("no permission to describe {topic}; {TOPIC_PERMISSIONS}");
                    PollOutcome::Done(Err(Error::other(detail)))
                } else if topics.iter().any(|topic| topic.error_code != 0) {
                    PollOutcome::NotYet(format!("a broker does not have {topic}"))
                } else {
                    PollOutcome::Done(Ok(()))
                }
            })
            .await
            .map_err(Error::other)??;
        }
        Ok(())
    }
}

impl KafkaObserver {
    pub(super) fn gateway_address(session: &ClusterSession) -> Result<String> {
        let port = session.gateway.port(Route::new(Traffic::Runner, session.bootstrap.clone()))?;
        Ok(format!("127.0.0.1:{port}"))
    }

    fn through_gateway(session: &ClusterSession) -> Result<Self> {
        let group = format!("{}observer", session.prefix);
        Ok(Self::with_group(&Self::gateway_address(session)?, 0, group))
    }

    /// Connects to every broker and tries each permission that units need.
    pub(crate) async fn connect_external(session: &ClusterSession) -> Result<Self> {
        let remote = ExternalCluster::discover(session).await?;
        let name = format!("{}probe", session.prefix);
        for mut stream in remote.connect_all().await? {
            check_group_requests(&mut stream).await?;
            check_group_permissions(&mut stream, &name).await?;
        }
        let observer = Self { external_cluster: Some(remote), ..Self::through_gateway(session)? };
        let bystander = format!("{name}-bystander");
        let probed = async {
            for topic in [&name, &bystander] {
                observer.create_topic(topic, 1, std::iter::empty()).await?;
            }
            observer.probe(&name).await?;
            observer.delete_topics(&[name.as_str()]).await?;
            let state = observer.topic_state(&bystander).await?;
            observer.delete_topics(&[bystander.as_str()]).await.map(|()| state)
        };
        if probed.await.map_err(Error::other)? == TopicState::Absent {
            return Err(Error::other(
                "the server has deleted another topic together with the probe's, and may have \
                 deleted yours: check them, and test this server only on a disposable cluster",
            ));
        }
        Ok(observer)
    }
}

async fn check_group_requests(stream: &mut Stream) -> Result<()> {
    let apis = send_request(stream, ApiVersionsRequest::default(), 0).await?;
    for (key, version) in GROUP_REQUESTS {
        if !offers(&apis, key, version) {
            return Err(Error::other(format!(
                "the server does not offer version {version} of the Kafka request {key:?}, which \
                 ackproof needs to manage its consumer groups"
            )));
        }
    }
    Ok(())
}

/// A broker authorizes these requests before it looks for the group, which does not exist.
async fn check_group_permissions(stream: &mut Stream, group: &str) -> Result<()> {
    let id = GroupId(group.to_owned().into());
    let read =
        send_request(stream, HeartbeatRequest::default().with_group_id(id.clone()), 1).await?;
    let delete =
        send_request(stream, DeleteGroupsRequest::default().with_groups_names(vec![id]), 1).await?;
    let denied = ResponseError::GroupAuthorizationFailed.code();
    let missing = if read.error_code == denied {
        "Read"
    } else if delete.results.iter().any(|result| result.error_code == denied) {
        "Delete"
    } else {
        return Ok(());
    };
    Err(Error::other(format!("no {missing} permission on group {group}; {GROUP_PERMISSIONS}")))
}

/// Any broker authorizes this request before it looks for the transaction. Unlike InitProducerId,
/// it leaves nothing on the cluster.
pub(crate) async fn denies_transactions(session: &ClusterSession) -> Result<bool> {
    let mut stream = connect(&session.gateway.cluster, &session.bootstrap).await?;
    let id = TransactionalId(format!("{}probe", session.prefix).into());
    let request = EndTxnRequest::default().with_transactional_id(id);
    let response = send_request(&mut stream, request, 1).await?;
    Ok(response.error_code == ResponseError::TransactionalIdAuthorizationFailed.code())
}

/// Deletes the run's topics and groups until no broker lists any, and then the groups' configs.
pub(crate) async fn remove_all(session: &ClusterSession) -> Result<()> {
    let observer = KafkaObserver::through_gateway(session)?;
    let deadline = Instant::now() + CLEAN_UP_TIMEOUT;
    wait::until("topics and groups to be deleted", deadline, CLEAN_UP_INTERVAL, || async {
        match remove_listed(session, &observer).await {
            Ok(listed) if !listed.is_empty() => PollOutcome::NotYet(listed.join(", ")),
            result => PollOutcome::Done(result.map(drop)),
        }
    })
    .await
    .map_err(Error::other)??;
    let resets = std::mem::take(&mut *session.group_resets.lock());
    for (group, defaults) in resets {
        let reset = group_configs::alter(&observer.bootstrap, &group, &defaults, Mode::Apply).await;
        reset.map_err(Error::other)?;
    }
    Ok(())
}

/// Returns the names that were still listed.
async fn remove_listed(session: &ClusterSession, observer: &KafkaObserver) -> Result<Vec<String>> {
    let prefix = session.prefix.as_str();
    let mut listed = Vec::new();
    for mut stream in ExternalCluster::discover(session).await?.connect_all().await? {
        let response = send_request(&mut stream, metadata_request(None), 4).await?;
        for topic in response.topics {
            if let Some(TopicName(name)) = topic.name
                && name.starts_with(prefix)
            {
                observer.delete_topics(&[name.as_str()]).await.map_err(Error::other)?;
                listed.push(name.to_string());
            }
        }
        // Each broker lists the groups that it coordinates.
        let response = send_request(&mut stream, ListGroupsRequest::default(), 1).await?;
        if let Some(error) = ResponseError::try_from_code(response.error_code) {
            listed.push(format!("cannot list groups: {error}"));
        }
        for group in response.groups {
            if group.group_id.0.starts_with(prefix) {
                listed.push(group.group_id.0.to_string());
                remove_group(&mut stream, group.group_id).await?;
            }
        }
    }
    Ok(listed)
}

/// Removes killed and static members first, because only an empty group can be deleted.
async fn remove_group(stream: &mut Stream, id: GroupId) -> Result<()> {
    let apis = send_request(stream, ApiVersionsRequest::default(), 0).await?;
    // Without these requests, the group becomes empty when the sessions expire.
    if offers(&apis, ApiKey::DescribeGroups, 4) && offers(&apis, ApiKey::LeaveGroup, 3) {
        remove_members(stream, &id).await?;
    }
    let delete = DeleteGroupsRequest::default().with_groups_names(vec![id]);
    send_request(stream, delete, 1).await.map(drop)
}

async fn remove_members(stream: &mut Stream, id: &GroupId) -> Result<()> {
    let describe = DescribeGroupsRequest::default().with_groups(vec![id.clone()]);
    let described = send_request(stream, describe, 4).await?;
    for group in described.groups {
        for member in group.members {
            let member = identity(member.member_id, member.group_instance_id);
            let leave = LeaveGroupRequest::default().with_group_id(id.clone());
            send_request(stream, leave.with_members(vec![member]), 3).await?;
        }
    }
    Ok(())
}
