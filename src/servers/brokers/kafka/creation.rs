//! Creates the topics that a user's project asks for, on a cluster that may have fewer brokers.

use std::collections::BTreeMap;

use kafka_protocol::ResponseError;
use kafka_protocol::messages::create_partitions_response::CreatePartitionsTopicResult;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::{
    CreatePartitionsRequest, CreatePartitionsResponse, CreateTopicsRequest, CreateTopicsResponse,
    RequestHeader, ResponseHeader, TopicName,
};
use kafka_protocol::protocol::Request;

use super::client::REQUEST_TIMEOUT;
use super::request::{RequestError, send_request};
use crate::servers::brokers::external::kafka::{decode_request, encode_frame};

/// The first version in which the broker can choose the number of replicas.
const VERSION: i16 = 4;
const BROKER_DEFAULT: i16 = -1;
/// Prefixes of settings that need more brokers, or a vendor's, or that could delete messages before
/// they are compared.
const DROPPED_SETTINGS: [&str; 7] = [
    "min.insync.replicas",
    "confluent.",
    "redpanda.",
    "remote.",
    "retention.",
    "segment.",
    "max.compaction.lag.ms",
];

/// A `CreateTopics` request that fits the runner's cluster.
pub(crate) struct TopicCreation {
    header: RequestHeader,
    request: CreateTopicsRequest,
}

impl TopicCreation {
    pub(crate) fn new(name: &str, partitions: u32, settings: &BTreeMap<String, String>) -> Self {
        let configs = settings.iter().map(|(name, value)| {
            CreatableTopicConfig::default()
                .with_name(name.clone().into())
                .with_value(Some(value.clone().into()))
        });
        let mut topic = CreatableTopic::default()
            .with_name(TopicName(name.to_owned().into()))
            .with_num_partitions(partitions.cast_signed())
            .with_replication_factor(BROKER_DEFAULT)
            .with_configs(configs.collect());
        fit(&mut topic, 1);
        let header = RequestHeader::default().with_request_api_version(VERSION);
        Self { header, request: CreateTopicsRequest::default().with_topics(vec![topic]) }
    }

    /// From a client's frame, with its length prefix. `None` for any other request.
    pub(crate) fn decode(frame: &[u8], broker_count: u32) -> Option<Self> {
        let (header, mut request) = decode_request::<CreateTopicsRequest>(frame.get(4..)?)?;
        for topic in &mut request.topics {
            fit(topic, i16::try_from(broker_count).ok()?);
        }
        Some(Self { header, request })
    }

    /// The topics that it creates. A dry run has none.
    pub(crate) fn topics(&self) -> Vec<String> {
        let created = self.request.topics.iter().filter(|_| !self.request.validate_only);
        created.map(|topic| topic.name.as_str().to_owned()).collect()
    }

    pub(crate) fn is_compacted(&self, name: &str) -> bool {
        let topics = self.request.topics.iter().filter(|topic| topic.name.as_str() == name);
        topics.flat_map(|topic| &topic.configs).any(|config| {
            enables_compaction(config.name.as_str(), config.value.as_deref().unwrap_or_default())
        })
    }

    async fn send(&self, address: &str) -> Result<CreateTopicsResponse, RequestError> {
        let version = self.header.request_api_version;
        send_request(address, self.request.clone(), version, REQUEST_TIMEOUT).await
    }

    /// Returns the broker's reason if it refuses. A topic that exists is left as it is.
    pub(crate) async fn apply(&self, address: &str) -> Result<Option<String>, RequestError> {
        let response = self.send(address).await?;
        Ok(response.topics.iter().find_map(|topic| {
            let error = ResponseError::try_from_code(topic.error_code)?;
            let message = topic.error_message.as_deref().unwrap_or_default();
            (error != ResponseError::TopicAlreadyExists).then(|| format!("{error}: {message}"))
        }))
    }

    /// Sends the request, and returns the frame for the client. It reports the `new_topics` as
    /// created even if the runner was quicker.
    pub(crate) async fn answer(&self, address: &str, new_topics: &[String]) -> Option<Vec<u8>> {
        self.encode_response(self.send(address).await.ok()?, new_topics)
    }

    fn encode_response(
        &self,
        mut response: CreateTopicsResponse,
        new_topics: &[String],
    ) -> Option<Vec<u8>> {
        for topic in &mut response.topics {
            let is_new = new_topics.iter().any(|name| name == topic.name.as_str());
            if is_new && topic.error_code == ResponseError::TopicAlreadyExists.code() {
                topic.error_code = 0;
                topic.error_message = None;
            }
        }
        response_frame::<CreateTopicsRequest>(&self.header, &response)
    }
}

pub(crate) fn enables_compaction(setting: &str, value: &str) -> bool {
    setting == "cleanup.policy" && value.contains("compact")
}

/// Carries out a client's `CreatePartitions`, and returns the frame for it. The `fixed_topics` stay
/// as they are, without an error. `None` for any other request.
pub(crate) async fn add_partitions(
    address: &str,
    frame: &[u8],
    fixed_topics: &[String],
) -> Option<Vec<u8>> {
    let (header, mut request) = decode_request::<CreatePartitionsRequest>(frame.get(4..)?)?;
    let mut response = CreatePartitionsResponse::default();
    for topic in std::mem::take(&mut request.topics) {
        if fixed_topics.iter().any(|name| name == topic.name.as_str()) {
            response.results.push(CreatePartitionsTopicResult::default().with_name(topic.name));
        } else {
            request.topics.push(topic.with_assignments(None));
        }
    }
    if !request.topics.is_empty() {
        let added = send_request(address, request, header.request_api_version, REQUEST_TIMEOUT);
        response.results.extend(added.await.ok()?.results);
    }
    response_frame::<CreatePartitionsRequest>(&header, &response)
}

fn response_frame<R: Request>(request: &RequestHeader, response: &R::Response) -> Option<Vec<u8>> {
    let version = request.request_api_version;
    let header = ResponseHeader::default().with_correlation_id(request.correlation_id);
    let content = encode_frame(&header, response, version).ok()?;
    let length = u32::try_from(content.len()).ok()?;
    Some([&length.to_be_bytes()[..], &content[..]].concat())
}

fn fit(topic: &mut CreatableTopic, broker_count: i16) {
    // An assignment names brokers of the user's cluster.
    if !topic.assignments.is_empty() {
        topic.num_partitions = i32::try_from(topic.assignments.len()).unwrap_or(i32::MAX);
        topic.replication_factor = broker_count;
        topic.assignments.clear();
    }
    topic.replication_factor = topic.replication_factor.min(broker_count);
    let is_dropped = |name: &str| DROPPED_SETTINGS.iter().any(|prefix| name.starts_with(prefix));
    topic.configs.retain(|config| !is_dropped(config.name.as_str()));
}

#[cfg(test)]
mod tests {

    use bytes::Bytes;
    use kafka_protocol::messages::MetadataRequest;
    use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
    use kafka_protocol::messages::create_topics_response::CreatableTopicResult;

    use super::*;
    use crate::servers::brokers::external::kafka::{decode_response, encode_request};

    fn decoded(request: &impl Request, version: i16) -> Option<TopicCreation> {
        let content = encode_request(request, version).unwrap();
        TopicCreation::decode(&[&[0; 4], &content[..]].concat(), 1)
    }

    #[test]
    fn three_replicas_become_one_and_other_settings_stay() {
        let configs = ["min.insync.replicas", "cleanup.policy"]
            .map(|name| CreatableTopicConfig::default().with_name(name.into()));
        let topic = CreatableTopic::default()
            .with_num_partitions(6)
            .with_replication_factor(3)
            .with_configs(configs.to_vec());
        let request = CreateTopicsRequest::default().with_topics(vec![topic.clone()]);
        let fitted = [topic.with_replication_factor(1).with_configs(configs[1..].to_vec())];
        for version in 2..=7 {
            assert_eq!(decoded(&request, version).unwrap().request.topics, fitted);
        }
        assert!(decoded(&MetadataRequest::default(), 4).is_none());
    }

    #[test]
    fn a_topic_is_compacted_if_its_policy_includes_that() {
        for (policy, is_compacted) in [("compact,delete", true), ("delete", false)] {
            let settings = BTreeMap::from([(String::from("cleanup.policy"), String::from(policy))]);
            let creation = TopicCreation::new("totals", 1, &settings);
            assert_eq!(creation.is_compacted("totals"), is_compacted);
            assert!(!creation.is_compacted("orders"));
        }
    }

    #[tokio::test]
    async fn a_fixed_topic_keeps_its_partitions_without_a_request_to_the_broker() {
        let topic = CreatePartitionsTopic::default().with_name(TopicName("orders".into()));
        let request = CreatePartitionsRequest::default().with_topics(vec![topic.with_count(3)]);
        let frame = [&[0; 4], &encode_request(&request, 3).unwrap()[..]].concat();
        let response = add_partitions("", &frame, &[String::from("orders")]).await.unwrap();
        let content = Bytes::copy_from_slice(&response[4..]);
        let (_, answer) = decode_response::<CreatePartitionsResponse>(content, 3).unwrap();
        assert_eq!(Vec::from_iter(answer.results.iter().map(|one| one.error_code)), [0]);
    }

    #[test]
    fn only_the_first_creation_of_an_existing_topic_succeeds() {
        let exists = ResponseError::TopicAlreadyExists.code();
        let results = ["orders", "labels"].map(|name| {
            let result = CreatableTopicResult::default().with_name(TopicName(name.into()));
            result.with_error_code(exists)
        });
        let response = CreateTopicsResponse::default().with_topics(results.to_vec());
        let creation = decoded(&CreateTopicsRequest::default(), 7).unwrap();
        let frame = creation.encode_response(response, &[String::from("orders")]).unwrap();
        let content = Bytes::copy_from_slice(&frame[4..]);
        let (_, answer) = decode_response::<CreateTopicsResponse>(content, 7).unwrap();
        assert_eq!(Vec::from_iter(answer.topics.iter().map(|one| one.error_code)), [0, exists]);
    }
}
