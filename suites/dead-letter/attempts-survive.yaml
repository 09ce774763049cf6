# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: dead-letter
include: [../fragments/billing.yaml]
scenarios:
  - id: attempts-survive
    title: The attempt count survives a consumer crash
    about: >
      A poison event is allowed three failures. The consumer is killed during the second delivery.
      After the restart, it makes exactly two more attempts.
    clauses: [DLT-1, DLQ-3]
    level: core
    brokers: [kafka, pulsar]
    topology:
      <<: *one-destination
      dead_letter: {topic: created, subscription: created}
    workload: {events: 1, keys: 1, payload_bytes: 128, poison: [1]}
    workers:
      producer: {role: producer}
      consumer:
        <<: *inbox-consumer
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 3, on_failure: retry}
        options:
          kafka: {group.instance.id: consumer, attempt_backoff_ms: 10}
          pulsar: {attempt_backoff_ms: 10}
        client_options: *no-static-members
    phases:
      - {name: letter, start: [consumer, producer], until: dead_lettered}
      - {name: rest, until: drained}
    faults:
      - kill:
          id: death
          when: {worker: consumer, point: received, event: {arrival: 2}}
          then: restart
    checks:
      # An in-memory counter would reset and give five deliveries.
      - deliveries: {of: poison, count: {exactly: 4}}
      - dead_letters:
          of: poison
          copies: {exactly: 1}
          fidelity: payload_and_properties
          carries: {dl_attempts: {text: "3"}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      # Keeps the count in memory, so a restart resets it.
      - id: counts-in-memory
        defect: wrong_worker
        change: {workers: {consumer: {pattern: announce-without-effect}}}
        caught_by: deliveries
        strikes: poison
