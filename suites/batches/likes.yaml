# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Batch processing of likes and unlikes for two products.
kind: suite
property: batches
include: [../fragments/billing.yaml]
scenarios:
  - id: summed-up
    matrix:
      events: [8, 32]
    title: A batch of ${events} likes and unlikes is one write, and each event counts once
    about: >
      Every eight events contain three likes and one unlike for each of two products. The consumer
      takes a batch of ${events}, filters out processed events, writes one sum per product and one
      record of all ids, commits and acknowledges. It is killed between the database commit and the
      ACK, and the redelivered batch is deduplicated. Batches of 8 and 32 events use the same number
      of SQL statements.
    clauses: [CON-6]
    level: core
    brokers: [kafka, pulsar]
    topology:
      partitions: 1
      destinations:
        metrics-collector: {subscription: shared}
    workload:
      events: ${events}
      keys: 2
      payload_bytes: 128
      amounts: [1, 1, 1, -1]
    workers:
      producer: {role: producer}
      collector:
        role: consumer
        pattern: batch
        destination: metrics-collector
        options:
          # A static member gets its partition back immediately; others wait for the session
          # timeout.
          kafka: {batch_events: "${events}", group.instance.id: collector}
          pulsar: {batch_events: "${events}"}
        client_options: *no-static-members
    phases:
      # Publish a full batch before the consumer starts.
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: collect, start: [collector], until: drained}
    faults:
      - kill:
          id: between-the-commits
          when: {worker: collector, point: before_ack, event: {ordinal: 3}}
          then: restart
          # Some clients batch ACKs. Wait for earlier ones, or the kill would lose them too.
          earlier_acks: visible
    checks:
      - sums: {}
      - effects: {of: all, count: {exactly: 1}}
      - statements: {count: {at_most: 8}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 200}
    controls:
      # The batch is acknowledged but never written, and is not redelivered.
      - id: offsets-first
        defect: wrong_worker
        change:
          workers: {collector: {pattern: batch-ack-first}}
          faults:
            between-the-commits:
              at: ack_visible
              event:
                arrival: ${events}
        caught_by: sums
        strikes: all
      # Processing one event at a time is correct but needs too many statements.
      - id: one-by-one
        defect: wrong_worker
        change:
          workers: {collector: {options: {kafka: {batch_events: 1}, pulsar: {batch_events: 1}}}}
        caught_by: statements
        strikes: all
