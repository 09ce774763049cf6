# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# A reused id with a different payload is not a duplicate.
kind: suite
property: inbox
scenarios:
  - id: same-id-other-payload
    title: A reused id with a different payload is quarantined as a conflict
    about: >
      Two events are republished with the same ids and different payloads. The original effects are
      unchanged. The later messages are quarantined with both fingerprints and sent to the DLQ for
      an operator to review.
    clauses: [ACK-5]
    level: core
    brokers: [kafka, pulsar]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload:
      events: 12
      keys: 4
      payload_bytes: 128
      # These events do not fail. They are marked so that checks can select them.
      poison: [3, 5]
      again: [{event: 3, payload: other}, {event: 5, payload: other}]
    workers:
      producer: {role: producer}
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        dead_letter: {mode: application, max_deliveries: 2, on_failure: retry}
        options:
          kafka: {attempt_backoff_ms: 20}
          pulsar: {attempt_backoff_ms: 20}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    checks:
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: id}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 30, deliveries: 80}
    controls:
      - id: taken-for-a-duplicate
        defect: wrong_worker
        change: {workers: {consumer: {pattern: ignore-fingerprint}}}
        caught_by: dead_letters
        strikes: poison
