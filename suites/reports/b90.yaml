# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B90: a listener committed offsets before writing its inbox, so a database outage lost messages
# after a few attempts. https://github.com/JasperFx/wolverine/issues/1708
kind: suite
property: reports
scenarios:
  - id: b90-database-away
    title: A database outage causes no premature ACK and no loss
    about: >
      The database restarts under traffic while the broker stays up. Every event eventually has its
      effect.
    clauses: [INB-1, CON-4, CON-2]
    level: extended
    brokers: [kafka]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
    workload: {events: 200, keys: 20, payload_bytes: 256}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        # Slow enough to still be consuming when the database goes down.
        handler: [{of: all, does: {slow: 20 ms}}]
        options:
          kafka: {attempt_backoff_ms: 1000}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - restart: {id: outage, target: database, how: stopped, in_phase: flow, down_for: 20 s}
    checks:
      - conserved: {}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
    limits: {deadline_s: 180, deliveries: 800}
    controls:
      # Commits the offset without an effect, as the listener in the upstream bug did.
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: announce-without-effect}
        caught_by: conserved
        strikes: all
