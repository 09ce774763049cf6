# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# The database loses power after its commits were acknowledged to the broker.
kind: suite
property: power
include: [../fragments/billing.yaml, ../fragments/power.yaml]
scenarios:
  - id: asynchronous-commit
    title: A database that commits asynchronously loses effects whose events were acknowledged
    about: >
      With `synchronous_commit=off`, the database confirms a commit before it is on the disk. The consumer
      acknowledges that event, and the power fails at the next one. The broker never delivers it again.
    clauses: [PWR-4]
    level: extended
    hazard: true
    brokers: [pulsar, kafka]
    topology:
      <<: *one-destination
      database: {synchronous_commit: "off", wal_writer_delay: 10s}
    workload: {events: 8, keys: 1, payload_bytes: 256, marked: [6]}
    workers:
      producer: {role: producer}
      consumer:
        <<: *inbox-consumer
        options:
          pulsar: {attempt_backoff_ms: 200}
          kafka: {attempt_backoff_ms: 200}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      # At once, because the database syncs on its own every ten seconds.
      - restart:
          id: power
          target: database
          how: power_loss
          in_phase: flow
          at: {worker: consumer, frame: {postgres: Statement}, which: {event: 7}}
          down_for: 500 ms
    checks:
      - lost: {of: marked}
      - drained: {}
    limits: *power-limits
    controls:
      - id: synchronous-commit
        defect: wrong_setting
        change: {database: {synchronous_commit: "on"}}
        caught_by: lost
        strikes: marked
