# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B40: when a Key_Shared consumer crashed, its unacknowledged messages were not redelivered until a
# new message was published. https://github.com/apache/pulsar/issues/23845
kind: suite
property: reports
scenarios:
  - id: b40-others-take-over
    title: A crashed consumer's keys are reassigned without a new publish
    about: >
      All events are published before three consumers start. One is killed while processing an
      event. The other two receive that event and all remaining events of its keys, in order.
    clauses: [SUB-2, SUB-3]
    level: extended
    brokers: [pulsar]
    needs: [key_shared]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: key_shared}
    workload: {events: 60, keys: 12, payload_bytes: 256}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        count: 3
        handler: [{of: all, does: {slow: 20 ms}}]
        options:
          # A small prefetch, so that all three consumers have messages in flight.
          pulsar: {receiver_queue: 10}
        client_options: {pulsar: {flow_permits: 5}}
    phases:
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: flow, start: [consumer], until: drained}
    faults:
      - kill:
          id: sigkill
          when: {worker: consumer, point: before_ack, event: {arrival: 1}}
          then: stay_dead
    checks:
      - drained: {}
      - deliveries: {of: struck, count: {at_least: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - order: {by: effect}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 240}
    controls:
      - id: no-inbox
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: no-inbox}
        caught_by: effects
