//! Tests the Kafka adapter on a real broker, with librdkafka as the producer and the consumer.

use std::time::{Duration, Instant};

use ackproof::internals::ResourcePresence::{Absent, Created};
use ackproof::internals::WithheldResource::{DeadLetterSubscription, DeadLetterTopic};
use ackproof::internals::{AdminAction, Broker, BrokerKind, Cursor, PollOutcome, wait_until};
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer, StreamConsumer};
use rdkafka::message::{Header, OwnedHeaders};
use rdkafka::producer::{FutureProducer, FutureRecord, Producer};
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};

use super::topics::{DLQ, SOURCE, assert_backlog, event_ids, sorted_event_ids};
use super::{BrokerServer, pins_from_env, topology};

/// One test runs every case, so that each version boots only once.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a container engine"]
async fn the_adapter_reads_and_administers_a_kafka_broker() {
    for pin in pins_from_env("ACKPROOF_LIVE_KAFKA", "4.4.0") {
        let server = BrokerServer::start(BrokerKind::Kafka, &pin).await;
        let broker = server.broker.as_ref();
        let attestation = broker.attest(server.run_attest_command().as_deref()).await.unwrap();
        eprintln!("{attestation:?}");
        assert_eq!(attestation.version, pin);
        assert!(broker.attest(None).await.is_err());
        reading_a_missing_topic_does_not_create_it(broker).await;
        the_log_and_offsets_match_what_clients_did(&server).await;
        an_open_transaction_does_not_block_reads(&server).await;
    }
}

async fn reading_a_missing_topic_does_not_create_it(broker: &dyn Broker) {
    let topology = topology(2, Absent, Absent);
    let names = broker.names("u-0", &topology, None);
    // Provisioning and removal are idempotent.
    broker.provision(&names, &topology).await.unwrap();
    broker.provision(&names, &topology).await.unwrap();
    assert_eq!(broker.cursor(&names, DLQ, &names.redriver).await.unwrap(), Cursor::Absent);
    assert!(broker.read_log(&names, DLQ).await.unwrap().is_empty());
    assert!(!broker.counts(&names, DLQ).await.unwrap().exists);
    let absence = broker.absent(&names, DeadLetterTopic).await.unwrap();
    assert!(absence.holds, "{absence:?}");
    let creation = broker.create(&names, &topology, DeadLetterTopic).await.unwrap();
    assert!(creation.holds && creation.text.ends_with("2 partition(s)"), "{creation:?}");
    assert!(!broker.absent(&names, DeadLetterTopic).await.unwrap().holds);
    // Only Pulsar has these two operations.
    assert!(!broker.create(&names, &topology, DeadLetterSubscription).await.unwrap().holds);
    assert!(!broker.administer(&names, SOURCE, AdminAction::UnloadAndTrim).await.unwrap().holds);
    broker.remove(&names).await.unwrap();
    broker.remove(&names).await.unwrap();
    assert!(broker.absent(&names, DeadLetterTopic).await.unwrap().holds);
}

fn client_config(server: &BrokerServer) -> ClientConfig {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", format!("127.0.0.1:{}", server.addresses.link));
    config
}

async fn the_log_and_offsets_match_what_clients_did(server: &BrokerServer) {
    let broker = server.broker.as_ref();
    let topology = topology(2, Created, Absent);
    let names = broker.names("u-1", &topology, None);
    broker.provision(&names, &topology).await.unwrap();
    let group = &names.destinations["billing"];
    let producer: FutureProducer = client_config(server).create().unwrap();
    for (index, event) in event_ids(1, 20).iter().enumerate() {
        let headers = OwnedHeaders::new()
            .insert(Header { key: "ce_id", value: Some(event) })
            .insert(Header { key: "odd", value: Some(&[0xff_u8, b'x'][..]) });
        let key = format!("k-{}", index % 3);
        let payload = format!("{{\"n\":{index}}}");
        let record = FutureRecord::to(&names.source)
            .key(&key)
            .payload(&payload)
            .headers(headers)
            .partition(i32::try_from(index % 2).unwrap());
        producer.send(record, Duration::from_secs(5)).await.unwrap();
    }
    let started = Instant::now();
    let log = broker.read_log(&names, SOURCE).await.unwrap();
    eprintln!("kafka: read_log of 20 in {} ms", started.elapsed().as_millis());
    assert_eq!(sorted_event_ids(&log), event_ids(1, 20));
    assert_eq!(log[0].key.as_deref(), Some("k-0"));
    assert_eq!(log[0].properties["odd"], "\u{fffd}x");
    assert_eq!(log[0].position.to_string(), format!("{}/0@0", names.source));
    let counts = broker.counts(&names, SOURCE).await.unwrap();
    assert_eq!(counts.messages_in, Some(20));
    assert_eq!(counts.retained, Some(20));
    let cursor = assert_backlog(broker, &names, SOURCE, group, 20).await;
    assert_eq!(cursor, Cursor::Committed(vec![]));

    let consumer: StreamConsumer = client_config(server)
        .set("group.id", group)
        .set("auto.offset.reset", "earliest")
        .set("enable.auto.commit", "false")
        .create()
        .unwrap();
    consumer.subscribe(&[&names.source]).unwrap();
    for _ in 0..7 {
        let message = consumer.recv().await.unwrap();
        consumer.commit_message(&message, CommitMode::Sync).unwrap();
    }
    assert_backlog(broker, &names, SOURCE, group, 13).await;
    let started = Instant::now();
    for _ in 0..20 {
        broker.cursor(&names, SOURCE, group).await.unwrap();
    }
    eprintln!("kafka: a cursor in {} us", started.elapsed().as_micros() / 20);
    assert_backlog(broker, &names, SOURCE, &names.destinations["shipping"], 20).await;
    // The adapter reads offsets without joining any group.
    assert_member_count(server, group, 1).await;
    assert_member_count(server, "ackproof-observer", 0).await;

    server.kill_and_restart().await;
    assert_backlog(broker, &names, SOURCE, group, 13).await;
    drop(consumer);
    broker.remove(&names).await.unwrap();
    assert!(!broker.counts(&names, SOURCE).await.unwrap().exists);
}

async fn assert_member_count(server: &BrokerServer, group: &str, expected: usize) {
    let config = client_config(server);
    let group_id = group.to_owned();
    let member_count = tokio::task::spawn_blocking(move || {
        let client: BaseConsumer = config.create().unwrap();
        let list = client.fetch_group_list(Some(&group_id), Duration::from_secs(5)).unwrap();
        list.groups().iter().map(|group| group.members().len()).sum::<usize>()
    });
    assert_eq!(member_count.await.unwrap(), expected);
}

async fn an_open_transaction_does_not_block_reads(server: &BrokerServer) {
    let broker = server.broker.as_ref();
    let topology = topology(1, Created, Absent);
    let names = broker.names("u-2", &topology, None);
    broker.provision(&names, &topology).await.unwrap();
    let group = &names.destinations["billing"];
    let config = client_config(server);
    let topic = names.source.clone();
    let group_id = group.clone();
    let opening = tokio::task::spawn_blocking(move || open_transaction(config, &topic, &group_id));
    let producer = opening.await.unwrap();

    // A read that waited for the transaction would let it expire, and the commit would then fail.
    let cursor = broker.cursor(&names, SOURCE, group).await.unwrap();
    assert_eq!(cursor, Cursor::Committed(vec![]), "uncommitted offsets must not count");
    assert_eq!(broker.read_log(&names, SOURCE).await.unwrap().len(), 1);

    tokio::task::spawn_blocking(move || {
        producer.commit_transaction(Duration::from_secs(20)).unwrap();
    })
    .await
    .unwrap();
    // The coordinator writes the transaction marker for the offsets after it has responded.
    let deadline = Instant::now() + Duration::from_secs(20);
    let committed = Cursor::Committed(vec![(0, 1)]);
    wait_until("the commit", deadline, Duration::from_millis(50), || async {
        match broker.cursor(&names, SOURCE, group).await.unwrap() {
            cursor if cursor == committed => PollOutcome::Done(()),
            cursor => PollOutcome::NotYet(format!("{cursor:?}")),
        }
    })
    .await
    .unwrap();
    broker.remove(&names).await.unwrap();
}

/// Returns a producer whose open transaction has one record and one offset of the group.
fn open_transaction(mut config: ClientConfig, topic: &str, group: &str) -> FutureProducer {
    let timeout = Duration::from_secs(20);
    let producer: FutureProducer = config.clone().set("transactional.id", "live").create().unwrap();
    producer.init_transactions(timeout).unwrap();
    producer.begin_transaction().unwrap();
    drop(producer.send_result(FutureRecord::<(), _>::to(topic).payload("x")).unwrap());
    producer.flush(timeout).unwrap();
    let consumer: BaseConsumer = config.set("group.id", group).create().unwrap();
    let mut offsets = TopicPartitionList::new();
    offsets.add_partition_offset(topic, 0, Offset::Offset(1)).unwrap();
    let metadata = consumer.group_metadata().unwrap();
    producer.send_offsets_to_transaction(&offsets, &metadata, timeout).unwrap();
    producer
}
