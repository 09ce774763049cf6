//! Asks a broker which settings its version has, and for their defaults.

use std::collections::BTreeMap;
use std::time::Duration;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::DescribeConfigsRequest;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;

use super::request::{RequestError, send_request};

const BROKER_RESOURCE: i8 = 4;
/// A broker also lists the keys of its file that it does not know, with this type.
const UNKNOWN_TYPE: i8 = 0;
const DEFAULT_SOURCE: i8 = 5;
const TIMEOUT: Duration = Duration::from_secs(15);

/// `address` is that of broker 1. A sensitive setting has `None`.
pub(crate) async fn read(address: &str) -> Result<BTreeMap<String, Option<String>>, RequestError> {
    let resource = DescribeConfigsResource::default()
        .with_resource_type(BROKER_RESOURCE)
        .with_resource_name("1".into())
        .with_configuration_keys(None);
    let request = DescribeConfigsRequest::default()
        .with_resources(vec![resource])
        .with_include_synonyms(true);
    let response = send_request(address, request, 3, TIMEOUT).await?;
    let result = response.results.into_iter().next().ok_or(RequestError::Malformed)?;
    if let Some(error) = ResponseError::try_from_code(result.error_code) {
        return Err(RequestError::Refused(error));
    }
    let known = result.configs.iter().filter(|config| config.config_type != UNKNOWN_TYPE);
    Ok(known.map(|config| (config.name.to_string(), default_of(config))).collect())
}

/// The synonyms have the default even if the broker's file overrides it, unless it is null.
fn default_of(config: &DescribeConfigsResourceResult) -> Option<String> {
    let mut synonyms = config.synonyms.iter();
    let default = synonyms.find(|one| one.source == DEFAULT_SOURCE && one.name == config.name);
    let value = default.and_then(|default| default.value.as_deref());
    (!config.is_sensitive).then(|| value.unwrap_or_default().to_owned())
}
