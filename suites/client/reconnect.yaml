# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: client
include: [../fragments/client.yaml]
scenarios:
  - id: pulsar-resend-batches
    <<: *client-scenario
    title: Resent batches are stored once
    about: >
      The producer loses its connection and an acknowledgment. Broker deduplication is enabled.
    clauses: [PRD-3]
    brokers: [pulsar]
    topology: {<<: *on-pulsar, settings: {pulsar: {deduplication: true}}}
    workload: {events: 9, keys: 1, payload_bytes: 128}
    workers:
      producer: {role: producer, options: {pulsar: {producer_name: shop, batch_size: 3, batch_timeout_ms: 5000}}}
      consumer: *consumer
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
      - {name: observe, until: {after_ms: 3000}}
      - {name: end, until: drained}
    faults:
      - frame: {id: lost, worker: producer, frame: {pulsar: SendReceipt}, which: {nth: 2}, action: sever}
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - deliveries: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
      - exercised: {feature: batching, of: all}

  - id: pulsar-reconnect-in-chunks
    <<: *client-scenario
    title: A message is reassembled after a reconnect between its chunks
    about: >
      The consumer loses its connection after the first chunk of a message.
    clauses: [ACK-1]
    brokers: [pulsar]
    needs: [chunking]
    topology: {<<: *on-pulsar, destinations: {billing: {subscription: failover}}}
    workload: {events: 3, keys: 1, payload_bytes: 250000}
    faults:
      - frame: {id: lost, worker: consumer, frame: {pulsar: Message}, which: {nth: 2}, action: sever}
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - deliveries: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
      - exercised: {feature: chunking, of: all}

  - id: kafka-resend
    <<: *client-scenario
    title: Batches that are resent after a lost ${frame} keep their order
    about: >
      An idempotent producer loses its connection with several batches to send.
    clauses: [PRO-2]
    brokers: [kafka]
    needs: [idempotent_producer]
    matrix: {frame: [ProduceRequest, ProduceResponse]}
    topology: *on-kafka
    workload: {events: 18, keys: 1, payload_bytes: 1024, marked: [7]}
    workers:
      producer:
        role: producer
        client_options:
          kafka-clients: &small {batch.size: 4096, linger.ms: 2000}
          rdkafka: *small
          confluent-kafka: *small
      consumer: *consumer
    faults:
      - frame: {id: lost, worker: producer, frame: {kafka: "${frame}"}, which: {event: 7}, action: sever}
    checks:
      - messages: {of: all, topic: source, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - order: {by: effect}
      - drained: {}
      - exercised: {feature: batching, of: marked, producers: [kafka-clients, rdkafka, confluent-kafka]}
