# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: negative-ack
include: [../fragments/billing.yaml]
scenarios:
  - id: handler-goes-on
    title: A nack does not cancel the handler that sent it
    about: >
      A consumer nacks an event and keeps its transaction open until another consumer receives the
      event. Both process it concurrently, and the inbox allows only one effect.
    clauses: [LIFE-2, INB-2]
    level: core
    brokers: [pulsar]
    needs: [nack_delay, negative_ack]
    topology: *one-destination
    workload: {events: 12, keys: 5, payload_bytes: 256}
    workers:
      producer: {role: producer}
      hasty:
        <<: *inbox-consumer
        handler: [{of: {events: [5]}, does: nack_first, times: 1}]
        # The next event fills the receiver queue, so the nacked event must go to the other
        # consumer. It arrives after the runner has inspected the paused handler.
        options: {pulsar: {receiver_queue: 1, nack_delay_ms: 5000}}
      other: *inbox-consumer
    phases:
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: alone, start: [hasty], until: {triggered: not-yet}}
      - {name: company, start: [other], until: {assigned: other}}
      - {name: both, until: drained}
    faults:
      # Stall until the receiver queue is full and another consumer has joined.
      - stall:
          id: not-yet
          when: {worker: hasty, point: before_nack, event: {ordinal: 5}}
          until: {phase: both}
      - stall:
          id: still-at-it
          when: {worker: hasty, point: in_transaction, event: {ordinal: 5}}
          until: received_elsewhere
    checks:
      - overlap: {of: struck}
      - deliveries: {of: struck, count: {at_least: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      - id: unguarded
        defect: wrong_worker
        change: {workers: {hasty: {pattern: unguarded}, other: {pattern: unguarded}}}
        caught_by: effects
