# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Transient and permanent failures need different handling.
kind: suite
property: dead-letter
scenarios:
  - id: causes-part-ways
    title: Transient failures are retried, and permanent failures go straight to the DLQ
    about: >
      Every third event fails twice and then succeeds. Poison events cannot be parsed, so they go to
      the DLQ after one attempt.
    clauses: [DLQ-4]
    level: core
    brokers: [kafka, pulsar]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
      dead_letter: {topic: created, subscription: created, partitions: 1}
    workload: {events: 12, keys: 4, payload_bytes: 256, poison: [2, 7]}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        handler:
          - {of: poison, does: undecodable}
          - {of: {every: 3}, does: fail, times: 2}
        dead_letter: {mode: application, max_deliveries: 5, on_failure: retry}
        options:
          kafka: {attempt_backoff_ms: 20}
          pulsar: {attempt_backoff_ms: 20}
    phases:
      - {name: flow, start: [consumer, producer], until: dead_lettered}
      - {name: end, until: drained}
    checks:
      - effects: {of: healthy, count: {exactly: 1}}
      - effects: {of: poison, count: {exactly: 0}}
      - deliveries: {of: poison, count: {exactly: 1}}
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      - id: permanent-retried
        defect: wrong_worker
        change:
          workers:
            consumer:
              handler:
                - {of: poison, does: fail}
                - {of: {every: 3}, does: fail, times: 2}
        caught_by: deliveries
        strikes: poison
