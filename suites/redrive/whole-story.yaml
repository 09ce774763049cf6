# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# End-to-end failure recovery with the client's retry topic and dead letter policy.
kind: suite
property: redrive
scenarios:
  - id: schema-error-to-effect
    title: Ten events recover from a schema error through retries, the DLQ and a redrive
    about: >
      The consumer cannot parse ten events. Each passes through the retry topic until its attempts
      are exhausted, then goes to the DLQ with its origin recorded. After a fix and a redrive, each
      has one effect.
    clauses: [RTY-2, DLQ-3, RDR-2]
    level: core
    brokers: [pulsar]
    needs: [retry_topic, dead_letter_policy, dead_letter_properties]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload:
      events: 16
      keys: 4
      payload_bytes: 128
      poison: [1, 2, 4, 5, 7, 8, 10, 11, 13, 14]
    workers:
      producer: {role: producer}
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        handler: [{of: poison, does: {reconsume_later: 100 ms}}]
        dead_letter: {mode: client, max_deliveries: 3, on_failure: retry}
      fixed: {role: consumer, pattern: inbox, destination: billing}
      redriver:
        role: redriver
        pattern: keep-id
        destination: billing
        redrive: {pilot: 10, rate_per_s: 200}
    phases:
      - {name: fail, start: [consumer, producer], until: dead_lettered, stop: [consumer]}
      - {name: fix, start: [fixed, redriver], until: redriven}
    checks:
      - dead_letters:
          of: poison
          copies: {exactly: 1}
          fidelity: payload_and_properties
          carries: {REAL_TOPIC: source_topic, ORIGIN_MESSAGE_ID: source_position}
      - deliveries: {of: poison, count: {exactly: 4}}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 120}
    controls:
      - id: counted-anew
        defect: wrong_expectation
        change:
          checks:
            - deliveries: {of: poison, count: {exactly: 3}}
        caught_by: deliveries
        strikes: poison
