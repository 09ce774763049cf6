# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Broker upgrades under traffic.
kind: suite
property: upgrade
include: [../fragments/billing.yaml]
scenarios:
  - id: there-and-back
    title: A broker upgrade and rollback under traffic lose no event
    about: >
      The broker is stopped under traffic and upgraded on the same data, then rolled back. Every
      event has one effect, whichever version delivered it.
    clauses: [ACK-3, VER-1]
    level: extended
    brokers: [pulsar, kafka]
    topology: *one-destination
    # Some events are published after the upgrade, so that the rollback also has traffic.
    workload: &workload
      events: 40
      keys: 5
      payload_bytes: 256
      marked: [29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39, 40]
    workers: &workers
      # Slow enough to still be publishing when the broker stops, with enough retries to outlast the
      # restart.
      producer:
        role: producer
        publishes: unmarked
        options: {pulsar: {publish_every_ms: 1000, operation_timeout_ms: 120000}, kafka: {publish_every_ms: 1000}}
      later:
        role: producer
        publishes: marked
        options: {pulsar: {publish_every_ms: 2000, operation_timeout_ms: 120000}, kafka: {publish_every_ms: 2000}}
      consumer: *inbox-consumer
    phases: &phases
      - {name: upgrade, start: [consumer, producer], until: {exited: producer}}
      - {name: rollback, start: [later], until: drained}
    faults:
      - swap: &up {id: up, target: broker, to: new, how: stopped, in_phase: upgrade, down_for: 1 s}
      - swap: {<<: *up, id: back, to: old, in_phase: rollback}
    checks: &checks
      - takes_over: {}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 240, deliveries: 800}
    controls: &controls
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: announce-without-effect}
        caught_by: effects
        strikes: all

  - id: killed
    title: The new broker version recovers data after an unclean shutdown
    about: >
      The old version is killed. The new version recovers its log and resumes serving traffic.
    clauses: [ACK-3, VER-1]
    level: extended
    brokers: [pulsar, kafka]
    topology: *one-destination
    workload: *workload
    workers: *workers
    phases: *phases
    faults:
      - swap: {<<: *up, how: killed}
    checks: *checks
    limits: *limits
    controls: *controls
