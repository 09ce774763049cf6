# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Kills a worker at its ACK frame. `ackproof sweep` repeats this scenario for every other frame.
kind: suite
property: at-least-once
include: [../fragments/billing.yaml]
scenarios:
  - id: any-frame
    title: A worker can crash safely at any protocol frame of an event
    about: >
      The worker is killed at a protocol frame, and its servers receive nothing further. After a
      restart, the event has exactly one effect.
    clauses: [ACK-3, CON-4]
    level: extended
    brokers: [pulsar, kafka]
    topology: *one-destination
    workload: {events: 2, keys: 1, payload_bytes: 128}
    workers:
      # Publish in sequence, so that only the first event is in flight at the crash.
      first: {role: producer, publishes: {events: [1]}}
      second: {role: producer, publishes: {events: [2]}}
      consumer:
        <<: *inbox-consumer
        options:
          # A static member gets its partition back immediately; others wait for the session
          # timeout.
          kafka: {group.instance.id: consumer}
        client_options: *no-static-members
    phases:
      - {name: publish, start: [consumer, first], until: {exited: first}}
      - {name: handle, start: [], until: {acknowledged: source}}
      - {name: go-on, start: [second], until: drained}
    faults:
      - frame:
          id: death
          worker: consumer
          frame: {pulsar: Ack, kafka: OffsetCommitRequest}
          which: {event: 1}
          action: die_before
          then: restart
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 40}
    controls:
      - id: no-inbox
        defect: wrong_worker
        change:
          workers: {consumer: {pattern: no-inbox}}
        caught_by: effects
      # Acknowledges, then crashes before committing the effect.
      - id: ack-then-effect
        defect: wrong_worker
        change:
          workers: {consumer: {pattern: ack-then-effect}}
          faults: {death: {frame: {postgres: Commit}}}
        caught_by: conserved
