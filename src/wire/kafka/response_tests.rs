//! Decodes the proxy's error responses with an independent codec, in every version that it has.

#![allow(clippy::unwrap_used)]

use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    EndTxnRequest, FetchRequest, HeartbeatRequest, OffsetCommitRequest, ProduceRequest,
    RequestHeader, ResponseHeader, TxnOffsetCommitRequest,
};
use kafka_protocol::protocol::{Decodable, Encodable, HeaderVersion, Request, StrBytes};

use crate::wire::BrokerError;

const LENGTH_PREFIX_BYTES: usize = 4;
const CORRELATION_ID: i32 = 41;
const BATCH_HEADER_BYTES: usize = 61;
/// The position of the base sequence's lowest byte in a record batch header.
const BASE_SEQUENCE_LOW_BYTE: usize = 56;

/// The decoded error response in each version, or `None` if the proxy builds none for a version.
fn responses<R: Request>(request: &R, error: BrokerError) -> Option<Vec<R::Response>> {
    decoded(request, |frame| super::error_response(frame, error))
}

fn decoded<R: Request>(
    request: &R,
    build: impl Fn(&[u8]) -> Option<Vec<u8>>,
) -> Option<Vec<R::Response>> {
    let respond = |version| {
        let mut frame = vec![0_u8; LENGTH_PREFIX_BYTES];
        let header = RequestHeader::default()
            .with_request_api_key(R::KEY)
            .with_request_api_version(version)
            .with_correlation_id(CORRELATION_ID);
        header.encode(&mut frame, R::header_version(version)).unwrap();
        request.encode(&mut frame, version).unwrap();
        let mut bytes = bytes::Bytes::from(build(&frame)?).slice(LENGTH_PREFIX_BYTES..);
        let header = ResponseHeader::decode(&mut bytes, R::Response::header_version(version));
        let response = R::Response::decode(&mut bytes, version).unwrap();
        assert_eq!(
            (header.unwrap().correlation_id, bytes.len()),
            (CORRELATION_ID, 0),
            "version {version}"
        );
        Some(response)
    };
    (R::VERSIONS.min..=R::VERSIONS.max).map(respond).collect()
}

fn produce(acks: i16, sequence: u8) -> ProduceRequest {
    let mut batch = vec![0_u8; BATCH_HEADER_BYTES];
    batch[BASE_SEQUENCE_LOW_BYTE] = sequence;
    let partition = PartitionProduceData::default().with_index(3).with_records(Some(batch.into()));
    let topic = TopicProduceData::default().with_partition_data(vec![partition]);
    ProduceRequest::default().with_acks(acks).with_topic_data(vec![topic])
}

fn commit(member: &'static str) -> OffsetCommitRequest {
    let partitions = vec![OffsetCommitRequestPartition::default()];
    OffsetCommitRequest::default()
        .with_member_id(StrBytes::from_static_str(member))
        .with_topics(vec![OffsetCommitRequestTopic::default().with_partitions(partitions)])
}

#[test]
fn every_version_decodes_with_the_error_code() {
    for response in responses(&produce(-1, 1), BrokerError::NotEnoughReplicas).unwrap() {
        let partition = &response.responses[0].partition_responses[0];
        assert_eq!((partition.index, partition.error_code, partition.base_offset), (3, 19, -1));
    }
    let topic = FetchTopic::default().with_partitions(vec![FetchPartition::default(); 2]);
    let fetch = FetchRequest::default().with_topics(vec![topic]);
    for response in responses(&fetch, BrokerError::NotLeader).unwrap() {
        assert_eq!(response.responses[0].partitions[1].error_code, 6);
    }
    let classic = commit("app-7d1c2a0e-51f3-4c57-9a55-0f6b1f1d8a11");
    for response in responses(&classic, BrokerError::RebalanceInProgress).unwrap() {
        assert_eq!(response.topics[0].partitions[0].error_code, 27);
    }
    for response in responses(&HeartbeatRequest::default(), BrokerError::NotCoordinator).unwrap() {
        assert_eq!(response.error_code, 16);
    }
}

#[test]
fn no_response_is_built_if_a_broker_could_not_return_the_error() {
    assert!(responses(&produce(0, 1), BrokerError::NotLeader).is_none());
    assert!(responses(&produce(1, 1), BrokerError::NotEnoughReplicas).is_none());
    assert!(responses(&produce(-1, 0), BrokerError::NotLeader).is_none());
    assert!(responses(&produce(-1, 0), BrokerError::RequestTimedOut).is_some());
    assert!(responses(&FetchRequest::default(), BrokerError::NotLeader).is_none());
    // Neither id belongs to a member of a classic consumer group.
    for member in ["", "fRwqDlHzTFeaVQ9rHx2KEQ"] {
        assert!(responses(&commit(member), BrokerError::RebalanceInProgress).is_none());
        assert!(responses(&commit(member), BrokerError::NotCoordinator).is_some());
    }
}

#[test]
fn a_transaction_is_refused_with_an_error_that_its_version_has() {
    let commit = EndTxnRequest::default().with_committed(true);
    let refusals = decoded(&commit, super::refusal).unwrap();
    let codes: Vec<i16> = refusals.iter().map(|response| response.error_code).collect();
    assert_eq!(codes, [49, 49, 49, 49, 120, 120]);
    assert!(decoded(&commit.with_committed(false), super::refusal).is_none());

    let partitions = vec![TxnOffsetCommitRequestPartition::default()];
    let topic = TxnOffsetCommitRequestTopic::default().with_partitions(partitions);
    let refusals =
        decoded(&TxnOffsetCommitRequest::default().with_topics(vec![topic]), super::refusal);
    let codes: Vec<i16> = refusals
        .unwrap()
        .iter()
        .map(|response| response.topics[0].partitions[0].error_code)
        .collect();
    assert_eq!(codes[..6], [30, 30, 30, 22, 22, 22]);
}
