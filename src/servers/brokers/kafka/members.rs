//! Removes the members of a consumer group or share group, as the expiry of their sessions would.

use kafka_protocol::ResponseError;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::{
    ApiKey, ConsumerGroupDescribeRequest, DescribeGroupsRequest, FindCoordinatorRequest, GroupId,
    LeaveGroupRequest, ShareGroupDescribeRequest, ShareGroupHeartbeatRequest,
};
use kafka_protocol::protocol::StrBytes;

use super::client::REQUEST_TIMEOUT;
use super::request::{RequestError, send_request};
use super::version::{api_versions, offers};

/// A heartbeat with this epoch leaves the group.
const LEAVING_EPOCH: i32 = -1;

/// Returns how many members the coordinator removed.
pub(crate) async fn evict(
    bootstrap: &str,
    group: &str,
    spared_ids: &[String],
) -> Result<u32, RequestError> {
    let group = GroupId(group.to_owned().into());
    let address = find_coordinator(bootstrap, &group).await?;
    let mut members = list_members(&address, &group).await?;
    if members.is_empty() {
        return evict_from_share_group(&address, &group, spared_ids).await;
    }
    members.retain(|member| spared_ids.iter().all(|id| id != member.member_id.as_str()));
    if members.is_empty() {
        return Ok(0);
    }
    let request = LeaveGroupRequest::default().with_group_id(group).with_members(members);
    let response = send_request(&address, request, 4, REQUEST_TIMEOUT).await?;
    Ok(response.members.iter().map(|member| u32::from(member.error_code == 0)).sum())
}

/// A share group takes no `LeaveGroup`, so each member's last heartbeat is sent in its name.
async fn evict_from_share_group(
    address: &str,
    group: &GroupId,
    spared_ids: &[String],
) -> Result<u32, RequestError> {
    if !offers(&api_versions(address).await?, ApiKey::ShareGroupDescribe, 1) {
        return Ok(0);
    }
    let request = ShareGroupDescribeRequest::default().with_group_ids(vec![group.clone()]);
    let groups = send_request(address, request, 1, REQUEST_TIMEOUT).await?.groups;
    let mut removed = 0;
    for member in groups.into_iter().flat_map(|description| description.members) {
        if spared_ids.iter().any(|id| id == member.member_id.as_str()) {
            continue;
        }
        let farewell = ShareGroupHeartbeatRequest::default()
            .with_group_id(group.clone())
            .with_member_id(member.member_id)
            .with_member_epoch(LEAVING_EPOCH);
        let response = send_request(address, farewell, 1, REQUEST_TIMEOUT).await?;
        removed += u32::from(response.error_code == 0);
    }
    Ok(removed)
}

/// Returns the coordinator's `host:port`.
pub(super) async fn find_coordinator(
    bootstrap: &str,
    group: &GroupId,
) -> Result<String, RequestError> {
    let request = FindCoordinatorRequest::default().with_key(group.0.clone());
    let response = send_request(bootstrap, request, 3, REQUEST_TIMEOUT).await?;
    match ResponseError::try_from_code(response.error_code) {
        Some(error) => Err(RequestError::NoGroupCoordinator(error)),
        None => Ok(format!("{}:{}", response.host, response.port)),
    }
}

async fn list_members(address: &str, group: &GroupId) -> Result<Vec<MemberIdentity>, RequestError> {
    let request = DescribeGroupsRequest::default().with_groups(vec![group.clone()]);
    let groups = send_request(address, request, 5, REQUEST_TIMEOUT).await?.groups;
    let classic_members: Vec<_> = groups
        .into_iter()
        .flat_map(|description| description.members)
        .map(|member| identity(member.member_id, member.group_instance_id))
        .collect();
    if !classic_members.is_empty() {
        return Ok(classic_members);
    }
    // A group with `group.protocol=consumer` has its own request, which not every server has.
    let apis = api_versions(address).await?;
    if !offers(&apis, ApiKey::ConsumerGroupDescribe, 0) {
        return Ok(Vec::new());
    }
    let request = ConsumerGroupDescribeRequest::default().with_group_ids(vec![group.clone()]);
    let groups = send_request(address, request, 0, REQUEST_TIMEOUT).await?.groups;
    let members = groups.into_iter().flat_map(|description| description.members);
    Ok(members.map(|member| identity(member.member_id, member.instance_id)).collect())
}

pub(super) fn identity(member_id: StrBytes, instance_id: Option<StrBytes>) -> MemberIdentity {
    MemberIdentity::default().with_member_id(member_id).with_group_instance_id(instance_id)
}
