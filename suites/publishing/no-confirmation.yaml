# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# The broker stores and acknowledges a message, but the producer times out waiting.
kind: suite
property: publishing
include: [../fragments/billing.yaml]
scenarios:
  - id: timed-out
    title: A timed-out send is reported as unknown, and a resend has no second effect
    about: >
      The acknowledgment of the last event never arrives, and the client times out. It must not
      report a failure, because the event is stored. The application resends it with the same id,
      and the inbox allows one effect.
    clauses: [PRD-2]
    level: core
    brokers: [pulsar, kafka]
    topology: *one-destination
    # The marked event loses its acknowledgment.
    workload: {events: 6, keys: 3, payload_bytes: 256, marked: [6], again: [{event: 6, payload: same}]}
    workers:
      first: {role: producer, publishes: unmarked}
      producer:
        role: producer
        publishes: marked
        # The client must also connect and send within these timeouts, even on a busy machine.
        options:
          pulsar: {operation_timeout_ms: 6000}
          # With idempotence, some clients retry forever.
          kafka: {enable.idempotence: false}
        client_options:
          rdkafka: {message.timeout.ms: 6000}
          confluent-kafka: {message.timeout.ms: 6000}
          kafka-clients: {retries: 0, request.timeout.ms: 6000, delivery.timeout.ms: 7000}
          franz-go: {retries: 0, request.timeout.ms: 6000, delivery.timeout.ms: 6000}
          kafkajs: {retries: 0, request.timeout.ms: 6000}
      sender: {role: producer, publishes: again}
      consumer: *inbox-consumer
    phases:
      - {name: confirmed, start: [first], until: {exited: first}}
      - {name: unknown, start: [producer], until: {exited: producer}}
      - {name: again, start: [consumer, sender], until: {exited: sender}}
      - {name: rest, until: {acknowledged: source}}
    faults:
      - frame:
          id: silence
          worker: producer
          frame: {pulsar: SendReceipt, kafka: ProduceResponse}
          which: {event: 6}
          action: drop
    checks:
      - confirmed: {of: marked, count: {at_least: 1}, unknown: {exactly: 1}}
      - messages: {of: marked, topic: source, count: {exactly: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      - id: no-inbox
        defect: wrong_worker
        change: {workers: {consumer: {pattern: no-inbox}}}
        caught_by: effects
        strikes: marked
