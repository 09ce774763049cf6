# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B82: several relay instances selected the same rows for retry, and all of them published those
# rows. https://github.com/dotnetcore/CAP/issues/1257
kind: suite
property: reports
scenarios:
  - id: b82-several-relays
    title: Only one of several relays publishes each row
    about: >
      Three relays share an outbox whose first row is due for a retry. One relay publishes it and is
      slow to mark it as sent. The others must skip it.
    clauses: [OUT-3, OUT-4]
    level: extended
    brokers: [kafka]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
    workload: {events: 60, keys: 20, payload_bytes: 256, poison: [1]}
    workers:
      application:
        role: application
        pattern: outbox
      relay:
        role: relay
        pattern: status-column
        count: 3
        handler: [{of: poison, does: fail, times: 1}]
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
    phases:
      - {name: order, start: [application], until: {exited: application}}
      - {name: flow, start: [consumer, relay], until: drained}
    faults:
      - stall:
          id: slow
          when: {worker: relay, point: outbox_published, event: {ordinal: 1}}
          until: {after_ms: 1500}
    checks:
      - messages: {of: struck, topic: source, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 300}
    controls:
      - id: unlocked-scan
        defect: wrong_worker
        change:
          workers:
            relay: {pattern: unlocked-scan}
        caught_by: messages
