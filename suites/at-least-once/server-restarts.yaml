# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# A server goes down under traffic and restarts with the same data.
kind: suite
property: at-least-once
include: [../fragments/billing.yaml]
scenarios:
  - id: broker-killed
    title: A broker crash loses no acknowledged publish
    about: >
      The broker is killed under traffic and restarted a second later. Every event that it
      acknowledged is eventually delivered and has one effect, regardless of redeliveries.
    clauses: [ACK-3, LIFE-1]
    level: extended
    brokers: [pulsar, kafka]
    topology: *one-destination
    workload: &workload {events: 60, keys: 5, payload_bytes: 256}
    workers: &workers
      producer:
        role: producer
      consumer: &slow-consumer
        <<: *inbox-consumer
        # Slow enough to still be consuming when the server goes down.
        handler: [{of: all, does: {slow: 30 ms}}]
    phases: &phases
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - restart: {id: outage, target: broker, how: killed, in_phase: flow, down_for: 1 s}
    checks: &checks
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 120, deliveries: 400}
    controls: &controls
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: announce-without-effect}
        caught_by: effects
        strikes: all

  - id: database-killed
    title: Every acknowledged event keeps its effect after a database crash
    about: >
      The database is killed under traffic and recovers from its WAL. Committed effects survive.
      Events with uncommitted effects were not acknowledged and are processed again.
    clauses: [CON-4, INB-1]
    level: extended
    brokers: [pulsar, kafka]
    topology: *one-destination
    workload: *workload
    workers:
      producer:
        role: producer
      consumer:
        <<: *slow-consumer
        options:
          pulsar: {attempt_backoff_ms: 200}
          kafka: {attempt_backoff_ms: 200}
    phases: *phases
    faults:
      - restart: {id: outage, target: database, how: killed, in_phase: flow, down_for: 1 s}
    checks: *checks
    limits: *limits
    controls: *controls

  - id: commit-in-memory
    title: A database crash loses asynchronously committed effects
    about: >
      The database reports a commit before writing its WAL, and is killed when the next event
      arrives. The previous event loses its effect and is never redelivered.
    clauses: [CON-4, INB-1]
    level: extended
    hazard: true
    brokers: [pulsar, kafka]
    topology:
      <<: *one-destination
      database: {synchronous_commit: "off", wal_writer_delay: 10s}
    workload: {events: 8, keys: 1, payload_bytes: 256, marked: [6]}
    workers:
      producer:
        role: producer
      consumer:
        <<: *inbox-consumer
        options:
          pulsar: {attempt_backoff_ms: 200}
          kafka: {attempt_backoff_ms: 200}
    phases: *phases
    faults:
      - restart:
          id: outage
          target: database
          how: killed
          in_phase: flow
          at: {worker: consumer, frame: {postgres: Statement}, which: {event: 7}}
          down_for: 1 s
    checks:
      - lost: {of: marked}
      - drained: {}
    limits: *limits
    controls:
      - id: synchronous-commit
        defect: wrong_setting
        change:
          database: {synchronous_commit: "on"}
        caught_by: lost
        strikes: marked
