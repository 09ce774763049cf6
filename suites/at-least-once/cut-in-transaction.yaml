# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Losing the broker connection does not cancel work in progress.
kind: suite
property: at-least-once
include: [../fragments/billing.yaml]
scenarios:
  - id: cut-in-transaction
    title: A disconnect during a transaction causes no duplicate write
    about: >
      A consumer loses its broker connections while an event's transaction is open, and the handler
      commits anyway. Meanwhile, the broker redelivers the event to the other consumer, whose inbox
      lookup deduplicates it.
    clauses: [LIFE-1]
    level: core
    brokers: [pulsar, kafka]
    topology:
      # One partition per process, so that both are assigned before the event is published.
      partitions: 2
      destinations:
        billing: {subscription: shared}
    # One event only: a slow start can also expire a session and cause redeliveries unrelated to the
    # fault.
    workload: {events: 1, keys: 1, payload_bytes: 256}
    workers:
      producer:
        role: producer
      consumer:
        <<: *inbox-consumer
        # With a single consumer, some clients send the ACK after reconnecting and get no
        # redelivery.
        count: 2
        options:
          # Shorter than the network fault, so the group rebalances without this member.
          kafka: {session.timeout.ms: 3000, heartbeat.interval.ms: 500}
    phases:
      - {name: group, start: [consumer], until: {assigned: consumer}}
      - {name: flow, start: [producer], until: drained}
    faults:
      - cut:
          id: connection
          link: broker
          how: refused
          begins: {at: {worker: consumer, point: in_transaction, event: {ordinal: 1}}}
          # Leaves a slow broker five seconds to expire the session.
          lasts: 8 s
    checks:
      # The negative control proves the redelivery: without an inbox, the event has two effects.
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
