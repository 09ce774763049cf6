# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B78: a relay that polls for ids above the last one seen skips a row whose transaction got its id
# early and committed late. https://github.com/ThreeDotsLabs/watermill/issues/311
kind: suite
property: reports
scenarios:
  - id: b78-late-commit
    title: An outbox row that commits late is still published
    about: >
      One application leaves its transaction open while eight others write concurrently, so rows
      become visible out of id order. Every row is published.
    clauses: [OUT-7]
    level: extended
    brokers: [kafka, pulsar]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
    workload: {events: 200, keys: 20, payload_bytes: 256, poison: [1]}
    workers:
      slow:
        role: application
        pattern: outbox
        publishes: poison
      application:
        role: application
        pattern: outbox
        publishes: healthy
        outbox: slow
        count: 8
      relay:
        role: relay
        pattern: status-column
        outbox: slow
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
    phases:
      - {name: open, start: [consumer, relay, slow], until: {triggered: long-open}}
      - {name: flow, start: [application], until: {relayed: application}}
      - {name: commit, until: drained}
    faults:
      - stall:
          id: long-open
          when: {worker: slow, point: in_transaction, event: {ordinal: 1}}
          until: {phase: commit}
    checks:
      - confirmed: {of: all, count: {at_least: 1}}
      - effects: {of: all, count: {exactly: 1}}
    limits: {deadline_s: 60, deliveries: 800}
    controls:
      - id: last-seen-id
        defect: wrong_worker
        change:
          workers:
            relay: {pattern: last-seen-id}
            # A single writer's rows become visible in id order.
            application: {count: 1}
        caught_by: confirmed
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: announce-without-effect}
        caught_by: effects
        strikes: all
