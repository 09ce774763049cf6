//! Asks a broker which settings its version has.

use std::collections::BTreeSet;
use std::time::Duration;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::DescribeConfigsRequest;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;

use super::request::{RequestError, send_request};

const BROKER_RESOURCE: i8 = 4;
/// A broker also lists the keys of its file that it does not know, with this type.
const UNKNOWN_TYPE: i8 = 0;
const TIMEOUT: Duration = Duration::from_secs(15);

/// `address` is that of broker 1.
pub(crate) async fn read(address: &str) -> Result<BTreeSet<String>, RequestError> {
    let resource = DescribeConfigsResource::default()
        .with_resource_type(BROKER_RESOURCE)
        .with_resource_name("1".into())
        .with_configuration_keys(None);
    let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
    let response = send_request(address, request, 3, TIMEOUT).await?;
    let result = response.results.into_iter().next().ok_or(RequestError::Malformed)?;
    if let Some(error) = ResponseError::try_from_code(result.error_code) {
        return Err(RequestError::Refused(error));
    }
    let known = result.configs.iter().filter(|config| config.config_type != UNKNOWN_TYPE);
    Ok(known.map(|config| config.name.to_string()).collect())
}
