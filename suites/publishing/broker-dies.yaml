# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# The broker stores a message and crashes before the producer receives the acknowledgment.
kind: suite
property: publishing
include: [../fragments/billing.yaml]
scenarios:
  - id: broker-dies-unheard
    title: A broker crash before the acknowledgment duplicates the message but not its effect
    about: >
      The broker receives the first message and is killed while its acknowledgment is in flight. The
      producer cannot tell whether the message was stored, so its client resends it after the
      restart. The topic holds two copies with one event id, and the inbox allows one effect.
    clauses: [PRD-2]
    level: extended
    brokers: [pulsar, kafka]
    topology: *one-destination
    # Only one event, because any other in-flight event would also be resent.
    workload: &workload {events: 1, keys: 1, payload_bytes: 256}
    workers:
      producer:
        role: producer
        options:
          # With idempotence Kafka would discard the second copy; see the next scenario.
          kafka: {enable.idempotence: false}
          # Longer than a broker restart takes on a busy machine.
          pulsar: {operation_timeout_ms: 60000}
        client_options: &patient
          kafkajs: {retries: 60, retry.backoff.max.ms: 1000}
      consumer: *inbox-consumer
    phases: &phases
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: handle, start: [consumer], until: drained}
    faults: &faults
      - restart:
          id: death
          target: broker
          how: killed
          in_phase: publish
          at: {worker: producer, frame: {pulsar: SendReceipt, kafka: ProduceResponse}, which: {event: 1}}
          down_for: 1 s
    checks:
      - messages: {of: all, topic: source, count: {at_least: 2}}
      - confirmed: {of: all, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 120, deliveries: 20}
    controls:
      - id: no-inbox
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: no-inbox}
        caught_by: effects

  - id: broker-remembers
    title: Producer sequence numbers survive a broker crash, so the resend is deduplicated
    about: >
      The broker is killed while its acknowledgment is in flight. Messages carry sequence numbers,
      from an idempotent producer on Kafka and for namespace deduplication on Pulsar. The broker
      recovers them from its log and discards the second copy.
    clauses: [PRO-2, PRD-3]
    level: extended
    brokers: [pulsar, kafka]
    needs: [idempotent_producer]
    topology:
      <<: *one-destination
      settings: {pulsar: {deduplication: true}}
    workload: *workload
    workers:
      producer:
        role: producer
        options:
          kafka: {enable.idempotence: true}
          pulsar: {producer_name: shop, operation_timeout_ms: 60000}
        client_options: *patient
      consumer: *inbox-consumer
    phases: *phases
    faults: *faults
    checks:
      # Pulsar resets its incoming message count on restart, so check deliveries instead.
      - deliveries: {of: all, count: {exactly: 1}}
      - confirmed: {of: all, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: *limits
    controls:
      - id: without-numbers
        defect: wrong_setting
        change:
          workers:
            producer: {options: {kafka: {enable.idempotence: false}}}
          settings: {pulsar: {deduplication: false}}
        caught_by: deliveries
