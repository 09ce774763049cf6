# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B65: transaction markers occupy offsets, so a consumer that waits for its offset to reach the log
# end waits forever. https://github.com/apache/druid/issues/16689
kind: suite
property: reports
scenarios:
  - id: b65-markers-take-offsets
    title: A trailing transaction marker does not count as backlog
    about: >
      A relay publishes in transactions to a read-committed consumer. Every event is acknowledged,
      although the log end offset lies beyond the last record.
    clauses: [CON-4]
    level: extended
    brokers: [kafka]
    needs: [manual_commit]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
    workload: {events: 20, keys: 5, payload_bytes: 256, poison: [20]}
    workers:
      application:
        role: application
        pattern: outbox
      relay:
        role: relay
        pattern: status-column
        options:
          # Unique per process, because the broker fences older producers with the same id.
          kafka: {transactional.id: "{worker}"}
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        options:
          kafka: {isolation.level: read_committed}
    phases:
      - {name: flow, start: [consumer, relay, application], until: drained}
    checks:
      - drained: {}
      - effects: {of: all, count: {exactly: 1}}
    limits: {deadline_s: 30, deliveries: 100}
    controls:
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: announce-without-effect}
        caught_by: effects
        strikes: all
      - id: last-one-not-acknowledged
        defect: wrong_worker
        change:
          workers:
            consumer: {handler: [{of: poison, does: forget_ack}]}
        caught_by: drained
        strikes: poison
