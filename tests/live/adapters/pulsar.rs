//! Tests the Pulsar adapter on a real broker. The tests publish and acknowledge through the
//! broker's REST API.

use std::time::Instant;

use ackproof::internals::AdminAction::{DeleteRecords, UnloadAndTrim};
use ackproof::internals::ResourcePresence::{Absent, Created};
use ackproof::internals::WithheldResource::{DeadLetterSubscription, DeadLetterTopic};
use ackproof::internals::{Broker, BrokerKind, Cursor};

use super::topics::{DLQ, SOURCE, assert_backlog, event_ids, sorted_event_ids};
use super::{BrokerServer, pins_from_env, topology};

/// One test runs every case, so that each version boots only once.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs a container engine"]
async fn the_adapter_reads_and_administers_a_pulsar_broker() {
    for pin in pins_from_env("ACKPROOF_LIVE_PULSAR", "5.0.2") {
        let server = BrokerServer::start(BrokerKind::Pulsar, &pin).await;
        let attestation = server.broker.attest(None).await.unwrap();
        assert_eq!(attestation.version, pin);
        reading_a_missing_topic_does_not_create_it(server.broker.as_ref()).await;
        the_log_and_cursors_match_what_clients_did(&server).await;
        trimming_keeps_only_messages_that_a_subscription_needs(&server).await;
        a_partitioned_topic_is_read_as_one(&server).await;
        a_read_skips_a_ledger_that_is_trimmed_meanwhile(&server).await;
    }
}

async fn reading_a_missing_topic_does_not_create_it(broker: &dyn Broker) {
    let topology = topology(1, Absent, Absent);
    let names = broker.names("u-0", &topology, None);
    // Provisioning and removal are idempotent.
    broker.provision(&names, &topology).await.unwrap();
    broker.provision(&names, &topology).await.unwrap();
    assert_eq!(broker.cursor(&names, DLQ, &names.redriver).await.unwrap(), Cursor::Absent);
    assert!(broker.read_log(&names, DLQ).await.unwrap().is_empty());
    assert!(!broker.counts(&names, DLQ).await.unwrap().exists);
    for resource in [DeadLetterTopic, DeadLetterSubscription] {
        let absence = broker.absent(&names, resource).await.unwrap();
        assert!(absence.holds, "{absence:?}");
    }
    let trim = broker.administer(&names, DLQ, UnloadAndTrim).await.unwrap();
    assert!(!trim.holds && trim.text.contains("404"), "{trim:?}");
    assert!(broker.create(&names, &topology, DeadLetterTopic).await.unwrap().holds);
    assert!(!broker.absent(&names, DeadLetterTopic).await.unwrap().holds);
    assert!(broker.absent(&names, DeadLetterSubscription).await.unwrap().holds);
    assert!(broker.create(&names, &topology, DeadLetterSubscription).await.unwrap().holds);
    let absence = broker.absent(&names, DeadLetterSubscription).await.unwrap();
    assert!(!absence.holds && absence.text.contains("redriver"), "{absence:?}");
    broker.remove(&names).await.unwrap();
    broker.remove(&names).await.unwrap();
    assert!(broker.absent(&names, DeadLetterTopic).await.unwrap().holds);
}

/// Publishes the events `first` to `last`, with keys and properties, through the REST producer.
async fn publish(server: &BrokerServer, topic: &str, first: u32, last: u32) {
    let messages: Vec<_> = event_ids(first, last)
        .iter()
        .map(|event| {
            serde_json::json!({
                "key": format!("key of {event}"),
                "payload": format!("payload of {event}"),
                "properties": {"ce_id": event, "RECONSUMETIMES": "1", "Odd Key": "a\r\n\"b\" ü"},
            })
        })
        .collect();
    let schema = r#"{"name":"","schema":"","type":"STRING","properties":{}}"#;
    let body = serde_json::json!({
        "producerName": format!("live-{first}"), "valueSchema": schema, "messages": messages,
    });
    let url = format!("http://127.0.0.1:{}/topics/persistent/{topic}", server.addresses.observer);
    let http = reqwest::Client::builder().no_proxy().build().unwrap();
    let response = http.post(url).json(&body).send().await.unwrap();
    let status = response.status();
    let text = response.text().await.unwrap();
    assert!(status.is_success() && text.contains("\"errorCode\":0"), "{status} {text}");
}

/// Acknowledges the next `count` messages of a subscription, by skipping them.
async fn acknowledge(server: &BrokerServer, topic: &str, subscription: &str, count: u32) {
    let url = format!(
        "http://127.0.0.1:{}/admin/v2/persistent/{topic}/subscription/{subscription}/skip/{count}",
        server.addresses.observer
    );
    let http = reqwest::Client::builder().no_proxy().build().unwrap();
    assert!(http.post(url).send().await.unwrap().status().is_success());
}

async fn the_log_and_cursors_match_what_clients_did(server: &BrokerServer) {
    let broker = server.broker.as_ref();
    let topology = topology(1, Created, Created);
    let names = broker.names("u-1", &topology, None);
    broker.provision(&names, &topology).await.unwrap();
    publish(server, &names.source, 1, 20).await;
    let started = Instant::now();
    let log = broker.read_log(&names, SOURCE).await.unwrap();
    eprintln!("pulsar: read_log of 20 in {} ms", started.elapsed().as_millis());
    assert_eq!(sorted_event_ids(&log), event_ids(1, 20));
    assert_eq!(log[0].key.as_deref(), Some("key of e-0001"));
    assert_eq!(log[0].properties["RECONSUMETIMES"], "1", "property names must keep their case");
    assert_eq!(log[0].properties["Odd Key"], "a\r\n\"b\" ü");
    let counts = broker.counts(&names, SOURCE).await.unwrap();
    assert_eq!(counts.retained, Some(20));
    // The broker counts messages from clients, but not those from its REST producer.
    assert_eq!(counts.messages_in, Some(0));
    assert_eq!(counts.subscriptions, ["billing", "shipping"], "reading must leave no cursor");
    assert_backlog(broker, &names, SOURCE, "billing", 20).await;
    acknowledge(server, &names.source, "billing", 7).await;
    assert_backlog(broker, &names, SOURCE, "billing", 13).await;
    assert_backlog(broker, &names, SOURCE, "shipping", 20).await;
    let started = Instant::now();
    for _ in 0..10 {
        broker.read_log(&names, SOURCE).await.unwrap();
    }
    eprintln!("pulsar: again in {} ms", started.elapsed().as_millis() / 10);
    let started = Instant::now();
    for _ in 0..20 {
        broker.cursor(&names, SOURCE, "billing").await.unwrap();
    }
    eprintln!("pulsar: a cursor in {} us", started.elapsed().as_micros() / 20);
    assert!(broker.backlog(&names, SOURCE, "nobody").await.is_err());
    assert_eq!(broker.cursor(&names, SOURCE, "nobody").await.unwrap(), Cursor::Absent);

    server.kill_and_restart().await;
    assert_eq!(broker.read_log(&names, SOURCE).await.unwrap(), log);
    broker.remove(&names).await.unwrap();
    assert!(!broker.counts(&names, SOURCE).await.unwrap().exists);
}

async fn trimming_keeps_only_messages_that_a_subscription_needs(server: &BrokerServer) {
    let broker = server.broker.as_ref();
    let topology = topology(1, Created, Absent);
    let names = broker.names("u-2", &topology, None);
    broker.provision(&names, &topology).await.unwrap();
    publish(server, &names.source, 1, 5).await;
    publish(server, &names.dead_letter, 1, 3).await;
    let source_log = broker.read_log(&names, SOURCE).await.unwrap();
    assert_eq!(sorted_event_ids(&broker.read_log(&names, DLQ).await.unwrap()), event_ids(1, 3));
    for topic in [SOURCE, DLQ] {
        let started = Instant::now();
        let trim = broker.administer(&names, topic, UnloadAndTrim).await.unwrap();
        eprintln!("pulsar: {} ms, {}", started.elapsed().as_millis(), trim.text);
        assert!(trim.holds, "{trim:?}");
    }
    assert_eq!(broker.read_log(&names, SOURCE).await.unwrap(), source_log);
    // The DLQ has no subscription, so its messages are lost.
    assert!(broker.read_log(&names, DLQ).await.unwrap().is_empty());
    assert_eq!(broker.counts(&names, DLQ).await.unwrap().retained, Some(0));

    broker.create(&names, &topology, DeadLetterSubscription).await.unwrap();
    publish(server, &names.dead_letter, 4, 5).await;
    let trim = broker.administer(&names, DLQ, UnloadAndTrim).await.unwrap();
    assert!(trim.holds, "{trim:?}");
    assert_eq!(sorted_event_ids(&broker.read_log(&names, DLQ).await.unwrap()), event_ids(4, 5));
    assert_backlog(broker, &names, DLQ, &names.redriver, 2).await;

    // Acknowledged messages are trimmed from the log, and the cursor still acknowledges them.
    let dlq_log = broker.read_log(&names, DLQ).await.unwrap();
    acknowledge(server, &names.dead_letter, &names.redriver, 2).await;
    broker.administer(&names, DLQ, UnloadAndTrim).await.unwrap();
    let cursor = assert_backlog(broker, &names, DLQ, &names.redriver, 0).await;
    assert!(dlq_log.iter().all(|entry| cursor.acknowledges(&entry.position)), "{cursor:?}");

    // The source still has its backlog. The second deletion finds nothing.
    for has_messages in [true, false] {
        let deletion = broker.administer(&names, SOURCE, DeleteRecords).await.unwrap();
        assert_eq!(deletion.holds, has_messages, "{deletion:?}");
    }
    broker.remove(&names).await.unwrap();
}

async fn a_partitioned_topic_is_read_as_one(server: &BrokerServer) {
    let broker = server.broker.as_ref();
    let topology = topology(3, Created, Created);
    let names = broker.names("u-3", &topology, None);
    broker.provision(&names, &topology).await.unwrap();
    broker.provision(&names, &topology).await.unwrap();
    // One request spreads its messages evenly, so each partition gets four.
    publish(server, &names.source, 1, 12).await;
    let log = broker.read_log(&names, SOURCE).await.unwrap();
    assert_eq!(sorted_event_ids(&log), event_ids(1, 12));
    assert!(log.iter().all(|entry| entry.position.topic == names.source));
    let partition = format!("{}-partition-1", names.source);
    acknowledge(server, &partition, "billing", 3).await;
    assert_backlog(broker, &names, SOURCE, "billing", 9).await;
    let trim = broker.administer(&names, SOURCE, UnloadAndTrim).await.unwrap();
    eprintln!("pulsar: {}", trim.text);
    assert!(trim.holds, "{trim:?}");
    assert_backlog(broker, &names, SOURCE, "billing", 9).await;
    // A ledger that all subscriptions acknowledged is deleted. Its positions stay acknowledged.
    for subscription in ["billing", "shipping"] {
        acknowledge(server, &partition, subscription, 4).await;
    }
    broker.administer(&names, SOURCE, UnloadAndTrim).await.unwrap();
    let cursor = assert_backlog(broker, &names, SOURCE, "billing", 8).await;
    let unacknowledged = log.iter().filter(|entry| !cursor.acknowledges(&entry.position)).count();
    assert_eq!(unacknowledged, 8, "{cursor:?}");
    broker.remove(&names).await.unwrap();
}

async fn a_read_skips_a_ledger_that_is_trimmed_meanwhile(server: &BrokerServer) {
    let broker = server.broker.as_ref();
    let topology = topology(1, Created, Created);
    let names = broker.names("u-trimmed", &topology, None);
    broker.provision(&names, &topology).await.unwrap();
    publish(server, &names.dead_letter, 1, 20).await;
    // The unload closes the first ledger.
    broker.administer(&names, DLQ, UnloadAndTrim).await.unwrap();
    publish(server, &names.dead_letter, 21, 23).await;
    let mut trim = Some(async {
        acknowledge(server, &names.dead_letter, &names.redriver, 21).await;
        broker.administer(&names, DLQ, UnloadAndTrim).await.unwrap();
    });
    let mut log = Vec::new();
    let mut sink = |entries: Vec<_>| {
        log.extend(entries);
        if let Some(trim) = trim.take() {
            tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(trim));
        }
    };
    broker.stream_log(&names, DLQ, &mut sink).await.unwrap();
    let events = sorted_event_ids(&log);
    assert!(events.len() < 20, "{events:?}");
    assert!(events.ends_with(&["e-0021", "e-0022", "e-0023"]), "{events:?}");
}
