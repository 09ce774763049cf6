# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B46: a storage write failed, and broker deduplication discarded the producer's retry. The message
# was acknowledged but never stored. https://github.com/apache/pulsar/issues/5218
kind: suite
property: reports
scenarios:
  - id: b46-confirmed-is-there
    title: With deduplication enabled, every acknowledged publish is stored once
    about: >
      The broker and its storage freeze for 5 seconds while acknowledging a publish from a named
      producer. The producer reconnects and resends unacknowledged messages. Every acknowledged
      event is delivered once and has its effect.
    clauses: [PRD-2, PRD-3]
    level: extended
    brokers: [pulsar]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
      settings:
        pulsar: {deduplication: "true"}
    workload: {events: 300, keys: 5, payload_bytes: 256}
    workers:
      producer:
        role: producer
        options:
          pulsar: {producer_name: shop, operation_timeout_ms: 60000}
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
    phases:
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: flow, start: [consumer], until: drained}
    faults:
      # Standalone Pulsar runs its storage in the same container, so storage cannot fail alone. Up
      # to 100 messages after the hundredth are in flight by then.
      - restart:
          id: storage-still
          target: broker
          how: paused
          in_phase: publish
          at: {worker: producer, frame: {pulsar: SendReceipt}, which: {event: 100}}
          down_for: 5 s
    checks:
      - conserved: {}
      - confirmed: {of: all, count: {exactly: 1}}
      # The broker's incoming count includes discarded duplicates, so a check of its log is
      # inconclusive.
      - deliveries: {of: all, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
    limits: {deadline_s: 180, deliveries: 1200}
    controls:
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: announce-without-effect}
        caught_by: conserved
        strikes: all
