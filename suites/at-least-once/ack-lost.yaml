# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# ACKs that are lost or delayed between the consumer and the broker.
kind: suite
property: at-least-once
include: [../fragments/billing.yaml]
scenarios:
  - id: ack-lost
    title: A dropped ACK causes a redelivery but no duplicate write
    about: >
      The consumer commits an effect and acknowledges. The proxy drops the ACK, and the consumer is
      killed. The broker redelivers the event, and the inbox deduplicates it.
    clauses: [ACK-6, ACK-3]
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
      - frame:
          id: ack
          worker: consumer
          frame: {pulsar: Ack, kafka: OffsetCommitRequest}
          which: {event: 7}
          action: drop
          then: restart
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

  - id: ack-outlives-its-worker
    title: An ACK that arrives after the consumer crashes is accepted
    about: >
      The consumer is killed while an ACK is in flight. The broker accepts the late ACK and does not
      redeliver the event to the restarted consumer.
    clauses: [ACK-6]
    level: extended
    brokers: [pulsar, kafka]
    topology: *one-destination
    workload: &workload {events: 20, keys: 5, payload_bytes: 256}
    workers: &workers
      producer:
        role: producer
      consumer:
        <<: *inbox-consumer
        options:
          kafka: {group.instance.id: consumer}
        client_options: *no-static-members
    phases: &phases
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - frame:
          id: ack
          worker: consumer
          frame: {pulsar: Ack, kafka: OffsetCommitRequest}
          which: {event: 7}
          action: hold
          then: restart
    checks: &once
      - deliveries: {of: all, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 60, deliveries: 100}
    controls:
      - id: never-arrives
        defect: wrong_setting
        change:
          faults:
            ack: {action: drop}
        caught_by: deliveries

  - id: answer-lost
    title: An ACK takes effect even if its response is lost
    about: >
      The broker accepts an ACK, the response is dropped, and the consumer is killed. Neither the
      effect nor the ACK has failed, so the event is not redelivered.
    clauses: [ACK-6]
    level: core
    brokers: [pulsar, kafka]
    # Other clients do not request a response to an ACK.
    needs: [ack_receipt]
    topology: *one-destination
    workload: *workload
    workers: *workers
    phases: *phases
    faults:
      - frame:
          id: answer
          worker: consumer
          frame: {pulsar: AckResponse, kafka: OffsetCommitResponse}
          which: {event: 7}
          action: drop
          then: restart
    checks: *once
    limits: *limits
    controls:
      - id: ack-itself-is-lost
        defect: wrong_setting
        change:
          faults:
            answer: {frame: {pulsar: Ack, kafka: OffsetCommitRequest}}
        caught_by: deliveries
