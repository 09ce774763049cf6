# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Crashes at each failpoint test that the inbox row, the effect and the result commit atomically.
kind: suite
property: inbox
include: [../fragments/billing.yaml]
scenarios:
  - id: killed-anywhere
    matrix:
      point: [received, before_effect, in_transaction, effect_committed, before_ack, ack_returned]
    title: Processing is atomic when the consumer is killed at ${point}
    about: >
      The consumer is killed at ${point} while processing an event. The inbox row, the effect and
      the result share one transaction, so on redelivery either all or none of them exist.
    clauses: [INB-1, CON-2]
    level: core
    brokers: [kafka, pulsar]
    topology: *one-destination
    workload: {events: 12, keys: 4, payload_bytes: 128}
    workers:
      producer: {role: producer}
      consumer:
        <<: *inbox-consumer
        options:
          # A static member gets its partition back immediately; others wait for the session
          # timeout.
          kafka: {group.instance.id: consumer}
        client_options: *no-static-members
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - kill:
          id: death
          when: {worker: consumer, point: "${point}", event: {ordinal: 5}}
          then: restart
          # Some clients batch ACKs. Wait for earlier ones, or the kill would lose them too.
          earlier_acks: visible
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - answers: {of: struck}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      # Commits the inbox row before the effect, so the redelivery is wrongly skipped.
      - id: row-first
        defect: wrong_worker
        change:
          workers: {consumer: {pattern: inbox-before}}
          faults: {death: {at: in_transaction}}
        caught_by: effects
      # Commits the inbox row after the effect, so the redelivery is processed twice.
      - id: row-last
        defect: wrong_worker
        change:
          workers: {consumer: {pattern: inbox-after}}
          faults: {death: {at: effect_committed}}
        caught_by: effects
