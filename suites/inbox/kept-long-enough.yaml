# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# An inbox deduplicates only within its retention period.
kind: suite
property: inbox
scenarios:
  - id: kept-long-enough
    title: The inbox deduplicates a late duplicate
    about: >
      Two events are republished after all others, with the same ids and payloads. Inbox retention
      is longer than any redelivery delay, so neither is processed twice.
    clauses: [INB-1, CON-2]
    level: extended
    brokers: [kafka, pulsar]
    topology:
      partitions: 2
      destinations:
        billing: {subscription: shared}
    workload:
      events: 20
      keys: 5
      payload_bytes: 128
      # These events do not fail. They are marked so that checks can select them.
      marked: [1, 2]
      again: [{event: 1, payload: same}, {event: 2, payload: same}]
    workers:
      producer: {role: producer}
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        options:
          kafka: {inbox_keep_ms: 3600000}
          pulsar: {inbox_keep_ms: 3600000}
    phases:
      - {name: handle, start: [consumer, producer], until: drained}
    checks:
      - deliveries: {of: marked, count: {at_least: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 200}
    controls:
      # The inbox rows are deleted before the duplicates arrive, 18 events later.
      - id: forgets-at-once
        defect: wrong_setting
        change:
          workers:
            consumer: {options: {kafka: {inbox_keep_ms: 0}, pulsar: {inbox_keep_ms: 0}}}
        caught_by: effects
        strikes: marked
      - id: no-inbox
        defect: wrong_worker
        change: {workers: {consumer: {pattern: no-inbox}}}
        caught_by: effects
        strikes: marked
