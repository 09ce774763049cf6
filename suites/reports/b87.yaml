# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B87: a change data capture relay lost its log position in a failover and resumed from a new one,
# so rows written in between were never published. https://github.com/debezium/debezium/pull/3970
kind: suite
property: reports
scenarios:
  - id: b87-place-lost
    title: A relay catches up after a database disconnect
    about: >
      The relay loses its database connection for eight seconds, with one row published and three
      pending. More rows are written meanwhile. After reconnecting, it publishes every committed
      row.
    clauses: [OUT-7]
    level: extended
    brokers: [kafka]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
    workload: {events: 12, keys: 6, payload_bytes: 256, marked: [1, 2, 3, 4]}
    workers:
      application: {role: application, pattern: outbox, publishes: marked}
      meanwhile: {role: application, pattern: outbox, publishes: unmarked, outbox: application}
      relay:
        role: relay
        pattern: status-column
        outbox: application
        options:
          kafka: {outbox_batch: 1}
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
    phases:
      - {name: order, start: [application], until: {exited: application}}
      - {name: flow, start: [consumer, relay], until: {triggered: failover}}
      - {name: away, start: [meanwhile], until: drained}
    faults:
      - cut:
          id: failover
          link: database
          how: refused
          begins: {at: {worker: relay, point: outbox_published, event: {ordinal: 1}}}
          # Long enough for all rows to be written.
          lasts: 8 s
    checks:
      - confirmed: {of: all, count: {at_least: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 200}
    controls:
      # Resumes after the last id seen, which skips rows as a recreated log position does.
      - id: last-seen-id
        defect: wrong_worker
        change:
          workers:
            relay: {pattern: last-seen-id}
        caught_by: confirmed
        strikes: unstruck
