# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# PostgreSQL is upgraded by dump and restore, because the new version cannot read the old data
# files.
kind: suite
property: upgrade
include: [../fragments/billing.yaml]
scenarios:
  - id: database
    title: Effects and the inbox survive a database dump and restore
    about: >
      Under traffic, the database stops accepting connections, is dumped and is restored into a
      newer version. Committed rows survive, so a redelivered event has no second effect.
    clauses: [CON-4, INB-1]
    level: extended
    brokers: [pulsar, kafka]
    topology: *one-destination
    workload:
      events: 60
      keys: 5
      payload_bytes: 256
      marked: [1, 2, 3, 4, 5]
      # These events are republished after all others.
      again:
        - {event: 1, payload: same}
        - {event: 2, payload: same}
        - {event: 3, payload: same}
        - {event: 4, payload: same}
        - {event: 5, payload: same}
    workers:
      producer: {role: producer}
      consumer:
        <<: *inbox-consumer
        # Slow enough to still be consuming when the database goes down.
        handler: [{of: all, does: {slow: 30 ms}}]
        options:
          pulsar: {attempt_backoff_ms: 200}
          kafka: {attempt_backoff_ms: 200}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - swap: {id: up, target: database, to: new, how: stopped, in_phase: flow, down_for: 1 s}
    checks:
      - takes_over: {}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 180, deliveries: 600}
    controls:
      - id: no-inbox
        defect: wrong_worker
        change: {workers: {consumer: {pattern: no-inbox}}}
        caught_by: effects
        strikes: marked
