# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: at-least-once
include: [../fragments/billing.yaml]
scenarios:
  - id: sigkill-before-ack
    title: A consumer crashes between its database commit and its ACK
    about: >
      The consumer commits an effect and is killed (SIGKILL) before it can acknowledge. The broker
      redelivers the event, and the inbox prevents a second effect.
    clauses: [ACK-3, ACK-4, CON-4]
    level: core
    brokers: [pulsar, kafka]
    topology: *one-destination
    workload: {events: 20, keys: 5, payload_bytes: 256}
    workers:
      producer:
        role: producer
      consumer:
        <<: *inbox-consumer
        options:
          # A static member gets its partition back immediately; others wait for the session
          # timeout.
          kafka: {group.instance.id: consumer}
        client_options: *no-static-members
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - kill:
          id: sigkill
          when: {worker: consumer, point: before_ack, event: {ordinal: 7}}
          then: restart
          # Some clients batch ACKs. Wait for earlier ones, or the kill would lose them too.
          earlier_acks: visible
    checks:
      - deliveries: {of: struck, count: {at_least: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      - id: no-inbox
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: no-inbox}
        caught_by: effects
      # A worker that acknowledges first loses the in-flight event. Kill it only after the broker
      # records the ACK, or the event would still be redelivered.
      - id: ack-then-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: ack-then-effect}
          faults:
            sigkill: {at: ack_visible}
        caught_by: conserved
