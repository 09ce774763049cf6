# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# A producer acknowledgment covers only the broker's log. The processing result needs a lookup.
kind: suite
property: publishing
include: [../fragments/billing.yaml]
scenarios:
  - id: confirmed-is-not-done
    title: A producer acknowledgment does not mean that the event was processed
    about: >
      The broker acknowledges all events while no consumer runs, so there are no effects. The
      consumer starts later and stores a result with each effect, which the publisher can look up by
      event id.
    clauses: [PRD-4]
    level: core
    brokers: [pulsar, kafka]
    topology: *one-destination
    workload: {events: 12, keys: 4, payload_bytes: 256}
    workers:
      producer: {role: producer}
      consumer: *inbox-consumer
    phases:
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: handle, start: [consumer], until: drained}
    checks:
      - confirmed: {of: all, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 0}, after: publish}
      - effects: {of: all, count: {exactly: 1}}
      - answers: {of: all}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      - id: taken-for-done
        defect: wrong_expectation
        change:
          checks:
            - effects: {of: all, count: {exactly: 1}, after: publish}
        caught_by: effects
        strikes: all
      - id: never-confirmed
        defect: wrong_expectation
        change:
          checks:
            - confirmed: {of: all, count: {exactly: 0}}
        caught_by: confirmed
        strikes: all
      # Writes the effects but stores no result to look up.
      - id: no-inbox
        defect: wrong_worker
        change: {workers: {consumer: {pattern: no-inbox}}}
        caught_by: answers
        strikes: all
