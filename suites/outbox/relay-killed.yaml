# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: outbox
include: [../fragments/billing.yaml]
scenarios:
  - id: relay-killed
    title: A relay that crashes before marking its rows republishes them
    about: >
      The relay publishes a batch of four rows and is killed before marking them as sent. After a
      restart, it republishes only those four, with the same ids. The inbox deduplicates them.
    clauses: [OUT-3]
    level: core
    brokers: [kafka, pulsar]
    topology: *one-destination
    # `marked` selects the rows of the first batch.
    workload: {events: 12, keys: 4, payload_bytes: 128, marked: [1, 2, 3, 4]}
    workers:
      application: {role: application, pattern: outbox}
      relay:
        role: relay
        pattern: status-column
        options:
          kafka: {outbox_batch: 4}
          pulsar: {outbox_batch: 4}
      consumer: *inbox-consumer
    phases:
      - {name: order, start: [application], until: {exited: application}}
      - {name: flow, start: [consumer, relay], until: drained}
    faults:
      - kill:
          id: death
          when: {worker: relay, point: outbox_published, event: {ordinal: 4}}
          then: restart
    checks:
      - messages: {of: marked, topic: source, count: {exactly: 2}}
      - messages: {of: unmarked, topic: source, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - announced: {of: all}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      - id: no-inbox
        defect: wrong_worker
        change:
          workers: {consumer: {pattern: no-inbox}}
        caught_by: effects
        strikes: marked
