# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# A frozen worker times out like a crashed one, but later resumes its in-flight work.
kind: suite
property: at-least-once
scenarios:
  - id: frozen-consumer
    title: A consumer frozen during a transaction causes no duplicate write
    about: >
      The first consumer is frozen with an event's transaction open. The group rebalances, and the
      second consumer blocks on that transaction. The first resumes and commits, and the second
      skips the event as already processed.
    clauses: [LIFE-1, LIFE-2, INB-2]
    level: core
    brokers: [kafka]
    needs: [max_poll_interval]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
    workload: {events: 10, keys: 5, payload_bytes: 256}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        count: 2
        options:
          kafka: {max.poll.interval.ms: 1500, session.timeout.ms: 1500, heartbeat.interval.ms: 300}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - freeze:
          id: frozen-in-transaction
          when: {worker: consumer, point: in_transaction, event: {ordinal: 5}}
          until: received_elsewhere
    checks:
      - overlap: {of: struck}
      - deliveries: {of: struck, count: {at_least: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      - id: unguarded
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: unguarded}
        caught_by: effects
