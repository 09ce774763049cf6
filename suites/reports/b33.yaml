# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B33: a message was redelivered after a crash even though the ACK call had returned, because
# clients batch ACKs before sending them. https://github.com/apache/pulsar/issues/10890
kind: suite
property: reports
scenarios:
  - id: b33-receipt
    title: An event is not redelivered after the broker confirms its ACK
    about: >
      The consumer is killed immediately after the broker responds to its ACK. No effect is
      duplicated, even without an inbox.
    clauses: [ACK-3, ACK-6]
    level: extended
    brokers: [pulsar]
    needs: [ack_receipt]
    topology: &topology
      partitions: 1
      destinations:
        shop: {subscription: shared}
    workload: &workload {events: 40, keys: 5, payload_bytes: 256}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: no-inbox
        destination: shop
    phases: &phases
      - {name: flow, start: [consumer, producer], until: drained}
    faults: &kill
      - kill:
          id: sigkill
          when: {worker: consumer, point: ack_returned, event: {ordinal: 20}}
          then: restart
    checks: &checks
      - not_redelivered: {of: struck, since: reported}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 60, deliveries: 160}
    controls:
      - id: killed-before-ack
        defect: wrong_setting
        change:
          faults:
            sigkill: {at: before_ack}
        caught_by: effects

  - id: b33-call-returned
    title: The inbox deduplicates an event whose queued ACK is lost in a crash
    about: >
      The consumer is killed after an ACK call that only queues the ACK. The event may be
      redelivered, but has one effect.
    clauses: [ACK-3, ACK-6]
    level: extended
    brokers: [pulsar]
    topology: *topology
    workload: *workload
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
    phases: *phases
    faults: *kill
    checks: *checks
    limits: *limits
    controls:
      - id: no-inbox
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: no-inbox}
          # A kill before the ACK guarantees a redelivery.
          faults:
            sigkill: {at: before_ack}
        caught_by: effects
