# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B16: nacking one message redelivered its whole batch, until every message in it went to the DLQ.
# https://github.com/apache/pulsar/issues/5891
kind: suite
property: reports
scenarios:
  - id: b16-one-of-a-batch
    title: Only the failing event of a batch is redelivered and sent to the DLQ
    about: >
      In a batch of ten, nine events are acknowledged and the last is nacked until it goes to the
      DLQ.
    clauses: [ACK-1, DLQ-2]
    level: extended
    brokers: [pulsar]
    needs: [batch_index_ack, dead_letter_policy, negative_ack]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
      server:
        pulsar: {acknowledgmentAtBatchIndexLevelEnabled: "true"}
    workload: {events: 10, keys: 1, payload_bytes: 256, poison: [10]}
    workers:
      producer:
        role: producer
        options:
          pulsar: {batch_size: 10, batch_timeout_ms: 5000}
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        handler: [{of: poison, does: nack}]
        dead_letter: {mode: client, max_deliveries: 3, on_failure: retry}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    checks:
      - deliveries: {of: healthy, count: {exactly: 1}}
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: id}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
      - exercised: {feature: batching, of: all, batch_size: 10}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      - id: whole-batch
        defect: wrong_setting
        change:
          workers:
            consumer: {options: {pulsar: {batch_index_ack: "false"}}}
        caught_by: deliveries
        strikes: healthy
