# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# A new group or subscription chooses its initial position and never receives earlier events.
kind: suite
property: subscriptions
include: [../fragments/billing.yaml]
scenarios:
  - id: new-group-at-the-end
    title: A new group that starts at the latest offset skips earlier events
    about: >
      Six events are published before the group exists. Starting at the latest offset, it receives
      only the next six, with no error. A group that needs the earlier events must set its initial
      position.
    clauses: [SUB-4]
    level: core
    hazard: true
    brokers: [kafka]
    topology: *one-destination
    workload: {events: 12, keys: 4, payload_bytes: 128, marked: [1, 2, 3, 4, 5, 6]}
    workers:
      before: {role: producer, publishes: marked}
      after: {role: producer, publishes: unmarked}
      consumer:
        <<: *inbox-consumer
        options: {kafka: {auto.offset.reset: latest}}
    phases:
      - {name: history, start: [before], until: {exited: before}}
      - {name: join, start: [consumer], until: faults_done}
      - {name: flow, start: [after], until: drained}
    faults:
      # Only marks the first fetch. A client looks up the latest offset after it reports its
      # assignment, and would also skip the events that are published in between.
      - frame:
          id: first-fetch
          worker: consumer
          frame: {kafka: FetchRequest}
          which: {nth: 1}
          action: {delay: 1 ms}
    checks:
      - lost: {of: marked}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      - id: from-the-beginning
        defect: wrong_setting
        change: {workers: {consumer: {options: {kafka: {auto.offset.reset: earliest}}}}}
        caught_by: lost
        strikes: marked

  - id: new-subscription-at-the-end
    title: A new subscription that starts at the latest message skips earlier events
    about: >
      Six events are published before the consumer creates its subscription. Starting at the latest
      message, it receives only the next six, with no error. A subscription that needs the earlier
      events must exist before them, or start at the earliest message.
    clauses: [SUB-4]
    level: extended
    hazard: true
    brokers: [pulsar]
    topology: *one-destination
    workload: {events: 12, keys: 4, payload_bytes: 128, marked: [1, 2, 3, 4, 5, 6]}
    workers:
      before: {role: producer, publishes: marked}
      after: {role: producer, publishes: unmarked}
      consumer:
        <<: *inbox-consumer
        # With this option, the client creates the subscription instead of the runner.
        options: {pulsar: {initial_position: latest}}
    phases:
      - {name: history, start: [before], until: {exited: before}}
      - {name: join, start: [consumer], until: {assigned: consumer}}
      - {name: flow, start: [after], until: drained}
    checks:
      - lost: {of: marked}
      - effects: {of: unmarked, count: {exactly: 1}}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      # Also shows that the broker still had the earlier events.
      - id: from-the-beginning
        defect: wrong_setting
        change: {workers: {consumer: {options: {pulsar: {initial_position: earliest}}}}}
        caught_by: lost
        strikes: marked
      - id: no-effect
        defect: wrong_worker
        change: {workers: {consumer: {pattern: announce-without-effect}}}
        caught_by: effects
        strikes: unmarked
