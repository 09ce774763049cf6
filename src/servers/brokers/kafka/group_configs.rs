//! Sets, removes and lists the configs of a Kafka group.

use std::collections::{BTreeMap, BTreeSet};

use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};

use super::client::REQUEST_TIMEOUT;
use super::request::{RequestError, send_request};
use super::{KafkaObserver, broker_error};
use crate::servers::brokers::BrokerError;
use crate::suite::definition::model::Destination;
use crate::suite::definition::share_group::DLQ_TOPIC;

/// A share group must receive the records published before its first member joined.
pub(super) const SHARE_START: (&str, &str) = ("share.auto.offset.reset", "earliest");
/// Members learn their assignments from heartbeats. An existing cluster rarely allows so few ms.
const SHARE_HEARTBEAT: (&str, &str) = ("share.heartbeat.interval.ms", "200");

const GROUP_RESOURCE: i8 = 32;
const SET: i8 = 0;
const DELETE: i8 = 1;

/// By name, a new value, or `None` for the broker's default.
pub(crate) type Changes = BTreeMap<String, Option<String>>;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Mode {
    Apply,
    ValidateOnly,
}

impl KafkaObserver {
    /// Stores the settings of a destination's group. They apply once its first member joins.
    pub(super) async fn configure_group(
        &self,
        group: &str,
        destination: &Destination,
        dlq: &str,
    ) -> Result<(), BrokerError> {
        let mut settings: Vec<(&str, &str)> = Vec::new();
        if destination.is_share_group() {
            settings.push(SHARE_START);
            settings.extend(self.external_cluster.is_none().then_some(SHARE_HEARTBEAT));
        }
        settings.extend(destination.group.iter().map(|(name, value)| (&**name, &**value)));
        settings.extend(destination.has_broker_dlq().then_some((DLQ_TOPIC, dlq)));
        if settings.is_empty() {
            return Ok(());
        }
        let changes = setting(settings);
        if let Some(cluster) = &self.external_cluster {
            cluster.reset_at_clean_up(group, &changes);
        }
        let altered = alter(&self.bootstrap, group, &changes, Mode::Apply).await;
        altered.map_err(|error| broker_error("set up a group", &error))
    }
}

/// Of two values for one name, the later counts.
pub(super) fn setting<'a>(values: impl IntoIterator<Item = (&'a str, &'a str)>) -> Changes {
    values.into_iter().map(|(name, value)| (name.to_owned(), Some(value.to_owned()))).collect()
}

pub(super) async fn alter(
    address: &str,
    group: &str,
    changes: &Changes,
    mode: Mode,
) -> Result<(), RequestError> {
    let configs = changes.iter().map(|(name, value)| {
        AlterableConfig::default()
            .with_name(name.clone().into())
            .with_config_operation(if value.is_some() { SET } else { DELETE })
            .with_value(value.clone().map(Into::into))
    });
    let resource = AlterConfigsResource::default()
        .with_resource_type(GROUP_RESOURCE)
        .with_resource_name(group.to_owned().into())
        .with_configs(configs.collect());
    let request = IncrementalAlterConfigsRequest::default()
        .with_resources(vec![resource])
        .with_validate_only(mode == Mode::ValidateOnly);
    let response = send_request(address, request, 1, REQUEST_TIMEOUT).await?;
    let result = response.responses.first().ok_or(RequestError::Malformed)?;
    check(result.error_code, result.error_message.as_deref())
}

/// The names of all group configs that the broker has. The group need not exist.
pub(super) async fn names(address: &str, group: &str) -> Result<BTreeSet<String>, RequestError> {
    let resource = DescribeConfigsResource::default()
        .with_resource_type(GROUP_RESOURCE)
        .with_resource_name(group.to_owned().into())
        .with_configuration_keys(None);
    let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
    let response = send_request(address, request, 4, REQUEST_TIMEOUT).await?;
    let result = response.results.first().ok_or(RequestError::Malformed)?;
    check(result.error_code, result.error_message.as_deref())?;
    Ok(result.configs.iter().map(|config| config.name.to_string()).collect())
}

fn check(code: i16, message: Option<&str>) -> Result<(), RequestError> {
    match (ResponseError::try_from_code(code), message) {
        (None, _) => Ok(()),
        (Some(error), None) => Err(RequestError::Refused(error)),
        (Some(error), Some(message)) => Err(RequestError::Explained(error, message.to_owned())),
    }
}
