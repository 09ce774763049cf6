# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Processed ids are in a small table, separate from the growing processing log.
kind: suite
property: inbox
include: [../fragments/billing.yaml]
scenarios:
  - id: log-grows
    title: Inbox lookup cost stays constant as the processing log grows
    about: >
      Each delivery adds a row with its payload to a log. One event arrives 24 more times and is
      looked up and logged each time. Because ids are stored separately, the database pages read per
      lookup do not grow.
    clauses: [CON-3]
    level: core
    brokers: [kafka, pulsar]
    topology: *one-destination
    workload:
      events: 4
      keys: 4
      payload_bytes: 1500
      marked: [2]
      # Twenty-four copies.
      again: [
        &copy {event: 2, payload: same}, *copy, *copy, *copy, *copy, *copy, *copy, *copy, *copy, *copy, *copy, *copy,
        *copy, *copy, *copy, *copy, *copy, *copy, *copy, *copy, *copy, *copy, *copy, *copy]
    workers:
      producer: {role: producer, publishes: once}
      again: {role: producer, publishes: again}
      consumer:
        role: consumer
        pattern: log-apart
        destination: billing
        options: {kafka: {batch_events: 1}, pulsar: {batch_events: 1}}
    phases:
      - {name: short, start: [consumer, producer], until: drained}
      - {name: long, start: [again], until: drained}
    checks:
      - lookups: {}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      # Uses one table for both, so a lookup scans every log row of the event.
      - id: one-table
        defect: wrong_worker
        change: {workers: {consumer: {pattern: log-merged}}}
        caught_by: lookups
        strikes: marked
