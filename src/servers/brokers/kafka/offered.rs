//! Asks an existing cluster which kinds of group and which group configs it offers.

use kafka_protocol::ResponseError;
use kafka_protocol::messages::read_share_group_state_summary_request::{
    PartitionData, ReadStateSummaryData,
};
use kafka_protocol::messages::{
    ApiKey, ConsumerGroupHeartbeatRequest, GroupId, ReadShareGroupStateSummaryRequest,
    ShareGroupHeartbeatRequest,
};

use super::KafkaObserver;
use super::client::REQUEST_TIMEOUT;
use super::group_configs::{self, Mode, SHARE_START};
use super::request::{RequestError, send_request};
use super::version::{api_versions, offers};
use crate::plan::external::groups::{GroupLack, GroupNeeds};
use crate::servers::brokers::external::ClusterSession;
use crate::suite::definition::share_group::DLQ_TOPIC;

/// A heartbeat with this epoch is that of a member, so it creates no group.
const MEMBER_EPOCH: i32 = 1;
const MEMBER_ID: &str = "ackproof-probe";

/// `None` if the cluster meets the needs. It changes nothing on the cluster.
pub(crate) async fn find_lack(session: &ClusterSession, needs: &GroupNeeds) -> Option<GroupLack> {
    let asked = async {
        let probe = Probe {
            address: KafkaObserver::gateway_address(session)?,
            group: format!("{}probe", session.prefix),
        };
        if let Some(lack) = probe.missing_protocol(needs).await? {
            return Ok(Some(lack));
        }
        probe.missing_config(needs).await
    };
    asked.await.unwrap_or_else(|error: RequestError| {
        Some(GroupLack::Access(format!("the cluster refused to set up the group: {error}")))
    })
}

struct Probe {
    address: String,
    group: String,
}

impl Probe {
    /// Kafka also lists the requests of a protocol that is switched off, as 4.1 does for share
    /// groups, so a heartbeat confirms each.
    async fn missing_protocol(
        &self,
        needs: &GroupNeeds,
    ) -> Result<Option<GroupLack>, RequestError> {
        let apis = api_versions(&self.address).await?;
        if needs.consumer_protocol {
            let is_listed = offers(&apis, ApiKey::ConsumerGroupHeartbeat, 1);
            if !is_listed || !self.serves_consumer_protocol().await? {
                return Ok(Some(GroupLack::ConsumerProtocol));
            }
        }
        if !needs.share_group {
            return Ok(None);
        }
        let requests = [ApiKey::ShareGroupHeartbeat, ApiKey::ShareFetch, ApiKey::ShareAcknowledge];
        let is_listed = requests.into_iter().all(|key| offers(&apis, key, 1));
        if !is_listed || !self.serves_share_groups().await? {
            return Ok(Some(GroupLack::ShareGroups));
        }
        let is_readable = if offers(&apis, ApiKey::ReadShareGroupState, 0) {
            self.may_read_share_state().await?
        } else {
            offers(&apis, ApiKey::DescribeShareGroupOffsets, 0)
        };
        let obstacle = "reading a share group's state needs the permission ClusterAction or, on a \
                        server without ReadShareGroupState, the request DescribeShareGroupOffsets";
        Ok((!is_readable).then(|| GroupLack::Access(obstacle.to_owned())))
    }

    async fn serves_consumer_protocol(&self) -> Result<bool, RequestError> {
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(GroupId(self.group.clone().into()))
            .with_member_id(MEMBER_ID.into())
            .with_member_epoch(MEMBER_EPOCH);
        let response = send_request(&self.address, request, 1, REQUEST_TIMEOUT).await?;
        Ok(response.error_code != ResponseError::UnsupportedVersion.code())
    }

    async fn serves_share_groups(&self) -> Result<bool, RequestError> {
        let request = ShareGroupHeartbeatRequest::default()
            .with_group_id(GroupId(self.group.clone().into()))
            .with_member_id(MEMBER_ID.into())
            .with_member_epoch(MEMBER_EPOCH);
        let response = send_request(&self.address, request, 1, REQUEST_TIMEOUT).await?;
        Ok(response.error_code != ResponseError::UnsupportedVersion.code())
    }

    /// The broker authorizes the request before it looks for the topic, which does not exist.
    async fn may_read_share_state(&self) -> Result<bool, RequestError> {
        let topic = ReadStateSummaryData::default().with_partitions(vec![PartitionData::default()]);
        let request = ReadShareGroupStateSummaryRequest::default()
            .with_group_id(self.group.clone().into())
            .with_topics(vec![topic]);
        let response = send_request(&self.address, request, 0, REQUEST_TIMEOUT).await?;
        let mut states = response.results.iter().flat_map(|topic| &topic.partitions);
        let denied = ResponseError::ClusterAuthorizationFailed.code();
        Ok(states.all(|state| state.error_code != denied))
    }

    /// A value that the brokers' limits or the user's permissions do not allow is an error.
    async fn missing_config(&self, needs: &GroupNeeds) -> Result<Option<GroupLack>, RequestError> {
        let of_scenario = needs.configs.iter().map(|(name, value)| (&**name, &**value));
        let start = needs.share_group.then_some(SHARE_START);
        let mut changes = group_configs::setting(start.into_iter().chain(of_scenario));
        if changes.is_empty() {
            return Ok(None);
        }
        let known = group_configs::names(&self.address, &self.group).await?;
        if let Some(name) = changes.keys().find(|name| !known.contains(*name)) {
            return Ok(Some(GroupLack::UnknownConfig(name.clone())));
        }
        // Its value is still a placeholder.
        changes.remove(DLQ_TOPIC);
        group_configs::alter(&self.address, &self.group, &changes, Mode::ValidateOnly).await?;
        Ok(None)
    }
}
