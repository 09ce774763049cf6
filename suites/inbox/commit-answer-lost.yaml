# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# The database commits, but the worker never receives the response.
kind: suite
property: inbox
include: [../fragments/billing.yaml]
scenarios:
  - id: commit-answer-lost
    title: A lost COMMIT response is resolved on redelivery
    about: >
      The database connection closes before the response to COMMIT arrives. The worker cannot know
      the outcome and does not acknowledge. On redelivery, the inbox shows whether the effect was
      committed.
    clauses: [ACK-3, INB-2]
    level: core
    brokers: [pulsar, kafka]
    topology: *one-destination
    workload: {events: 20, keys: 5, payload_bytes: 256}
    workers:
      producer:
        role: producer
      consumer: *inbox-consumer
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - frame:
          id: answer
          worker: consumer
          frame: {postgres: CommitComplete}
          which: {event: 7}
          action: sever
    checks:
      # The negative control proves the redelivery: without an inbox, the event has two effects.
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      - id: no-inbox
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: no-inbox}
        caught_by: effects
