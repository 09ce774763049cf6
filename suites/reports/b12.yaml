# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B12: nack redelivery delays range from zero to a minute across clients. Without a delay, a short
# outage exhausts all attempts. https://github.com/streamnative/pulsar-rs/issues/419
kind: suite
property: reports
scenarios:
  - id: b12-nack-delay
    title: A nacked event is redelivered after the configured delay
    about: >
      One event is nacked three times with a three-second delay, and succeeds on the fourth
      delivery.
    clauses: [RTY-4]
    level: extended
    brokers: [pulsar]
    needs: [nack_delay, negative_ack]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
    workload: {events: 10, keys: 2, payload_bytes: 256, poison: [3]}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        handler: [{of: poison, does: nack, times: 3}]
        options:
          pulsar: {nack_delay_ms: 3000}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    checks:
      - gaps: {of: poison, between: all, at_least_ms: 2900, at_most_ms: 9000}
      - deliveries: {of: poison, count: {exactly: 4}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      - id: hardly-any-delay
        defect: wrong_setting
        change:
          workers:
            consumer: {options: {pulsar: {nack_delay_ms: 100}}}
        caught_by: gaps
        strikes: poison
