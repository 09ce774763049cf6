# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: subscriptions
scenarios:
  - id: standby-takes-over
    title: The standby takes over when the active consumer crashes
    about: >
      Two consumers share a failover subscription. The active one is killed between its effect and
      its ACK, and is not restarted. The standby receives that event and all later ones.
    clauses: [SUB-2, ACK-3]
    level: core
    brokers: [pulsar]
    needs: [failover]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: failover}
    # All events share a key and every second one is slow, so two active consumers would reorder
    # them.
    workload: {events: 16, keys: 1, payload_bytes: 128}
    workers:
      producer: {role: producer, options: {pulsar: {publish_every_ms: 20}}}
      # The broker chooses the active consumer by hashing the names.
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        count: 2
        handler: [{of: {every: 2}, does: {slow: 100 ms}}]
    phases:
      - {name: both, start: [consumer], until: {assigned: consumer}}
      - {name: flow, start: [producer], until: drained}
    faults:
      - kill:
          id: death
          when: {worker: consumer, point: before_ack, event: {ordinal: 6}}
          then: stay_dead
          earlier_acks: visible
    checks:
      - deliveries: {of: struck, count: {at_least: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - order: {by: effect}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      - id: no-inbox
        defect: wrong_worker
        change: {workers: {consumer: {pattern: no-inbox}}}
        caught_by: effects
