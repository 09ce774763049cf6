//! Tests which requests the fence admits, and that the gateway forwards no other.

use std::path::Path;
use std::sync::{Arc, OnceLock, mpsc};

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::delete_records_request::DeleteRecordsTopic;
use kafka_protocol::messages::fetch_request::FetchTopic;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::produce_request::TopicProduceData;
use kafka_protocol::messages::{self, GroupId, ResponseHeader, TopicName, TransactionalId};
use kafka_protocol::protocol::{Encodable, Request, StrBytes};
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpStream};

use super::{Access, Fence, Guard, Refusal, Scope, kafka, pulsar};
use crate::host::env::ports::PortAllocator;
use crate::servers::brokers::external::cluster_file::ClusterFile;
use crate::servers::brokers::external::gateway::{Gateway, Route, Traffic};
use crate::servers::brokers::external::kafka::encode_request;
use crate::servers::brokers::external::pulsar::encode;
use crate::servers::brokers::external::transport::{Address, read_frame, write_frame};
use crate::wire::protobuf::Value;

const RUN_PREFIX: &str = "ap-run-1f-";
const UNIT_PREFIX: &str = "ap-run-1f-u001-";
const UNIT_TAG: &str = "ap-run-u001";
const OWN_TOPIC: &str = "ap-run-1f-u001-orders";
const TOPIC_OF_OTHER_UNIT: &str = "ap-run-1f-u002-orders";

fn frame_of<R: Request>(request: &R, version: i16) -> Bytes {
    encode_request(request, version).unwrap().freeze()
}

fn topic_name(name: &'static str) -> TopicName {
    TopicName(StrBytes::from_static_str(name))
}

/// This version would create the topic.
fn lookup(name: &'static str) -> Bytes {
    let topic = MetadataRequestTopic::default().with_name(Some(topic_name(name)));
    let request = messages::MetadataRequest::default().with_topics(Some(vec![topic]));
    frame_of(&request, 3)
}

fn listing_of(topics: &[MetadataResponseTopic]) -> Bytes {
    let mut response = BytesMut::new();
    ResponseHeader::default().encode(&mut response, 1).unwrap();
    let body = messages::MetadataResponse::default().with_topics(topics.to_vec());
    body.encode(&mut response, 12).unwrap();
    response.freeze()
}

#[track_caller]
fn assert_accesses<R: Request>(request: &R, versions: [i16; 2], expected: &[Access]) {
    for version in versions[0]..=versions[1] {
        assert_eq!(kafka::accesses(&frame_of(request, version)), expected, "version {version}");
    }
}

#[test]
fn every_kafka_request_that_uses_a_topic_names_it() {
    let orders = || topic_name("orders");
    let expected = [Access::Topic(String::from("orders"))];
    let topics = vec![MetadataRequestTopic::default().with_name(Some(orders()))];
    let metadata = messages::MetadataRequest::default().with_topics(Some(topics));
    assert_accesses(&metadata, [0, 3], &expected);
    assert_accesses(&metadata, [4, 13], &[]);
    let topics = vec![TopicProduceData::default().with_name(orders())];
    let produce = messages::ProduceRequest::default().with_topic_data(topics);
    assert_accesses(&produce, [3, 12], &expected);
    let topics = vec![FetchTopic::default().with_topic(orders())];
    assert_accesses(&messages::FetchRequest::default().with_topics(topics), [4, 12], &expected);
    let topics = vec![CreatableTopic::default().with_name(orders())];
    let creation = messages::CreateTopicsRequest::default().with_topics(topics);
    assert_accesses(&creation, [2, 7], &expected);
    let topics = vec![CreatePartitionsTopic::default().with_name(orders())];
    let extension = messages::CreatePartitionsRequest::default().with_topics(topics);
    assert_accesses(&extension, [0, 3], &expected);
    let topics = vec![DeleteRecordsTopic::default().with_name(orders())];
    let deletion = messages::DeleteRecordsRequest::default().with_topics(topics);
    assert_accesses(&deletion, [0, 2], &expected);
    assert_accesses(&messages::MetadataRequest::default().with_topics(None), [1, 13], &[]);
}

#[test]
fn every_kafka_request_that_uses_a_group_names_it() {
    let name = || StrBytes::from_static_str("billing");
    let id = || GroupId(name());
    let group = [Access::Group(String::from("billing"))];
    assert_accesses(&messages::JoinGroupRequest::default().with_group_id(id()), [0, 9], &group);
    assert_accesses(&messages::SyncGroupRequest::default().with_group_id(id()), [0, 5], &group);
    assert_accesses(&messages::HeartbeatRequest::default().with_group_id(id()), [0, 4], &group);
    assert_accesses(&messages::LeaveGroupRequest::default().with_group_id(id()), [0, 5], &group);
    assert_accesses(&messages::OffsetCommitRequest::default().with_group_id(id()), [2, 9], &group);
    let heartbeat = messages::ConsumerGroupHeartbeatRequest::default().with_group_id(id());
    assert_accesses(&heartbeat, [0, 1], &group);
    let search = messages::FindCoordinatorRequest::default();
    assert_accesses(&search.clone().with_key(name()), [0, 3], &[]);
    assert_accesses(&search.with_coordinator_keys(vec![name()]), [4, 6], &[]);
}

#[test]
fn a_transaction_names_its_id_and_what_it_adds() {
    let id = || TransactionalId(StrBytes::from_static_str("payer"));
    let group_id = || GroupId(StrBytes::from_static_str("billing"));
    let payer = || Access::TransactionalId(String::from("payer"));
    let with_group = [payer(), Access::Group(String::from("billing"))];
    let init = messages::InitProducerIdRequest::default();
    assert_accesses(&init.clone().with_transactional_id(None), [0, 5], &[]);
    assert_accesses(&init.with_transactional_id(Some(id())), [0, 5], &[payer()]);
    let search = messages::FindCoordinatorRequest::default().with_key_type(1).with_key(id().0);
    assert_accesses(&search, [1, 3], &[]);
    let end = messages::EndTxnRequest::default().with_transactional_id(id());
    assert_accesses(&end, [0, 5], &[payer()]);
    let offsets = messages::AddOffsetsToTxnRequest::default().with_transactional_id(id());
    assert_accesses(&offsets.with_group_id(group_id()), [0, 4], &with_group);
    let commit = messages::TxnOffsetCommitRequest::default().with_transactional_id(id());
    assert_accesses(&commit.with_group_id(group_id()), [0, 5], &with_group);
    let topics = vec![AddPartitionsToTxnTopic::default().with_name(topic_name("orders"))];
    let partitions = messages::AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(id())
        .with_v3_and_below_topics(topics);
    assert_accesses(&partitions, [0, 3], &[Access::Topic(String::from("orders")), payer()]);
}

#[test]
fn the_versions_that_kafka_4_has_removed_name_their_topics() {
    for (key, versions, bytes_before, bytes_after) in [
        (messages::ApiKey::CreateTopics, 0..=0, 0, 18),
        (messages::ApiKey::CreateTopics, 1..=1, 0, 19),
        (messages::ApiKey::Produce, 0..=2, 6, 4),
        (messages::ApiKey::Fetch, 0..=2, 12, 4),
        (messages::ApiKey::Fetch, 3..=3, 16, 4),
    ] {
        for version in versions {
            let mut frame = vec![0, key as u8, 0, version, 0, 0, 0, 7, 0, 0];
            frame.resize(frame.len() + bytes_before, 0);
            frame.extend_from_slice(b"\0\0\0\x01\0\x06orders");
            frame.resize(frame.len() + bytes_after, 0);
            let frame = Bytes::from(frame);
            assert_eq!(kafka::accesses(&frame), [Access::Topic(String::from("orders"))]);
            let unknown = [Access::Unknown(format!("{key:?} v{version}"))];
            assert_eq!(kafka::accesses(&frame.slice(..frame.len() - 1)), unknown);
        }
    }
}

#[test]
fn a_lookup_is_refused_only_for_an_absent_topic_of_others() {
    let fence = Fence::default();
    let (unit_scope, refused) = scope(UNIT_PREFIX);
    fence.add_unit(UNIT_TAG, unit_scope, scope(RUN_PREFIX).0);
    let guard = guard_for(&fence, Some(UNIT_TAG));
    assert!(guard.admits_kafka_request(&frame_of(&messages::MetadataRequest::default(), 12)));
    let topics =
        [(OWN_TOPIC, 3), ("orders", 0), ("missing", 3), ("hidden", 29)].map(|(name, code)| {
            MetadataResponseTopic::default().with_name(Some(topic_name(name))).with_error_code(code)
        });
    guard.note_kafka_response(&listing_of(&topics));
    let expected = ["missing", "hidden"].map(|name| Access::Topic(name.to_owned()));
    assert_eq!(refused.try_iter().collect::<Vec<Access>>(), expected);
}

/// The runner sends these to find the members of a killed service.
#[test]
fn every_kind_of_group_can_be_described() {
    for frame in [
        frame_of(&messages::DescribeGroupsRequest::default(), 5),
        frame_of(&messages::ConsumerGroupDescribeRequest::default(), 0),
        frame_of(&messages::ShareGroupDescribeRequest::default(), 1),
    ] {
        assert_eq!(kafka::accesses(&frame), []);
    }
}

#[test]
fn other_and_damaged_kafka_requests_are_unknown() {
    for (frame, request) in [
        (frame_of(&messages::DeleteTopicsRequest::default(), 4), "DeleteTopics v4"),
        (frame_of(&messages::DeleteGroupsRequest::default(), 1), "DeleteGroups v1"),
        (frame_of(&messages::AlterConfigsRequest::default(), 1), "AlterConfigs v1"),
        (lookup("orders").slice(..30), "Metadata v3"),
        (Bytes::from_static(&[1, 0, 0, 0, 0, 0, 0, 7]), "API key 256"),
        (Bytes::new(), "without a header"),
    ] {
        assert_eq!(kafka::accesses(&frame), [Access::Unknown(request.to_owned())]);
    }
}

#[test]
fn a_pulsar_command_names_its_topic_or_is_harmless_or_unknown() {
    let orders = [Access::Topic(String::from("shop/eu/orders"))];
    for url in ["persistent://shop/eu/orders", "non-persistent://shop/eu/orders", "shop/eu/orders"]
    {
        for (kind, field) in [(4, 1), (5, 1), (21, 1), (23, 1), (39, 2)] {
            let command = encode(kind, &[(field, Value::Bytes(url.as_bytes()))]);
            assert_eq!(pulsar::accesses(&command), orders, "{kind} {url}");
        }
    }
    let (send, subscribe, new_transaction) = (6, 4, 50);
    assert!(pulsar::accesses(&encode(send, &[(1, Value::Number(3))])).is_empty());
    for kind in [subscribe, new_transaction] {
        let unknown = [Access::Unknown(format!("Pulsar command {kind}"))];
        assert_eq!(pulsar::accesses(&encode(kind, &[])), unknown);
    }
}

/// A scope, and the accesses that it has refused.
fn scope(prefix: &str) -> (Scope, mpsc::Receiver<Access>) {
    let (sender, refused) = mpsc::channel();
    let on_refusal = Box::new(move |refusal: Refusal| sender.send(refusal.0).unwrap());
    (Scope { prefix: prefix.to_owned(), on_refusal }, refused)
}

fn guard_for<'a>(fence: &'a Fence, tag: Option<&str>) -> Guard<'a> {
    let scope = OnceLock::from(fence.scope_of(tag));
    Guard { fence, endpoints: None, scope, metadata_requests: Mutex::default() }
}

#[test]
fn a_process_keeps_to_its_unit_and_an_unknown_client_to_the_run() {
    let fence = Fence::default();
    assert!(guard_for(&fence, None).admits_kafka_request(&lookup("orders")), "no service yet");
    let (unit_scope, refused_to_unit) = scope(UNIT_PREFIX);
    let (run_scope, refused_to_run) = scope(RUN_PREFIX);
    fence.add_unit(UNIT_TAG, unit_scope, run_scope);
    for (tag, expected) in [
        (Some("ap-run-u001/consumer-migrate/1"), [true, false, false]),
        (None, [true, true, false]),
        (Some("ap-run-u0010/consumer/1"), [true, true, true]),
    ] {
        let guard = guard_for(&fence, tag);
        let topics = [OWN_TOPIC, TOPIC_OF_OTHER_UNIT, "orders"];
        assert_eq!(topics.map(|name| guard.admits_kafka_request(&lookup(name))), expected);
    }
    let topic = |name: &str| Access::Topic(name.to_owned());
    let of_unit: Vec<Access> = refused_to_unit.try_iter().collect();
    assert_eq!(of_unit, [topic(TOPIC_OF_OTHER_UNIT), topic("orders")]);
    assert_eq!(refused_to_run.try_iter().collect::<Vec<Access>>(), [topic("orders")]);
}

#[test]
fn a_topic_id_stands_for_the_name_that_the_cluster_has_listed() {
    let fence = Fence::default();
    let (unit_scope, refused) = scope(UNIT_PREFIX);
    fence.add_unit(UNIT_TAG, unit_scope, scope(RUN_PREFIX).0);
    let guard = guard_for(&fence, Some(UNIT_TAG));
    let listing = messages::MetadataRequest::default().with_topics(None);
    assert!(guard.admits_kafka_request(&frame_of(&listing, 12)));
    let uuid = |id: u128| format!("{id:032x}");
    let topics = [(1, OWN_TOPIC), (2, "orders")].map(|(id, name)| {
        let topic = MetadataResponseTopic::default().with_name(Some(topic_name(name)));
        topic.with_topic_id(uuid(id).parse().unwrap())
    });
    guard.note_kafka_response(&listing_of(&topics));

    let admitted = [1, 2, 3].map(|id| {
        let topic = FetchTopic::default().with_topic_id(uuid(id).parse().unwrap());
        let fetch = messages::FetchRequest::default().with_topics(vec![topic]);
        guard.admits_kafka_request(&frame_of(&fetch, 16))
    });
    assert_eq!(admitted, [true, false, false]);
    let expected = [Access::Topic(String::from("orders")), Access::TopicId(3)];
    assert_eq!(refused.try_iter().collect::<Vec<Access>>(), expected);
}

#[tokio::test]
async fn the_proxy_tells_the_fence_the_unit_of_a_connection() {
    let fence = Fence::default();
    let (unit_scope, _refused) = scope(UNIT_PREFIX);
    fence.add_unit(UNIT_TAG, unit_scope, scope(RUN_PREFIX).0);
    let gateway = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let upstream = TcpStream::connect(gateway.local_addr().unwrap()).await.unwrap();
    fence.client_tags.record(&upstream, Some(format!("{UNIT_TAG}/consumer/1")));
    let (accepted, _) = gateway.accept().await.unwrap();
    let request = lookup(TOPIC_OF_OTHER_UNIT);
    assert!(!fence.guard(&accepted, Traffic::Workers).admits_kafka_request(&request));
    assert!(fence.guard(&accepted, Traffic::Runner).admits_kafka_request(&request));
}

#[tokio::test]
async fn a_refused_request_closes_its_connection_and_never_reaches_the_broker() {
    let broker = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = broker.local_addr().unwrap().to_string();
    let text = format!("broker: kafka\nvendor: m\nversion: 4.3.1\ntls: false\naddress: {address}");
    let cluster = ClusterFile::parse(&text).unwrap().load(Path::new("")).unwrap();
    let gateway: Arc<Gateway> = Gateway::new(cluster, PortAllocator::new(None));
    gateway.confine(UNIT_TAG, scope(UNIT_PREFIX).0, RUN_PREFIX.to_owned());
    let route = Route::new(Traffic::Workers, Address::parse(&address).unwrap());
    let port = gateway.port(route).unwrap();

    let mut client = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
    write_frame(&mut client, &lookup(OWN_TOPIC)).await.unwrap();
    let (mut server, _) = broker.accept().await.unwrap();
    assert_eq!(read_frame(&mut server).await.unwrap(), lookup(OWN_TOPIC));

    let request = lookup("orders");
    let (failure, sent) = tokio::join!(gateway.next_failure(), write_frame(&mut client, &request));
    sent.unwrap();
    assert!(failure.contains("the topic orders was blocked"), "{failure}");
    assert!(read_frame(&mut server).await.is_err());
    assert!(read_frame(&mut client).await.is_err());
}
