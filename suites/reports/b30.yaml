# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B30: a nacked chunked message was never redelivered, and the consumer stopped receiving.
# https://github.com/apache/pulsar/issues/25220
kind: suite
property: reports
scenarios:
  - id: b30-chunked-comes-again
    title: A nacked chunked message is redelivered
    about: >
      Each event exceeds the maximum message size and is sent in chunks. The third is nacked once
      and redelivered, and later events are still delivered.
    clauses: [RTY-3]
    level: extended
    brokers: [pulsar]
    needs: [chunking, nack_delay, negative_ack]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
      server:
        pulsar: {maxMessageSize: "102400"}
    workload: {events: 10, keys: 2, payload_bytes: 350000, poison: [3]}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        handler: [{of: poison, does: nack, times: 1}]
        options:
          pulsar: {nack_delay_ms: 200}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    checks:
      - deliveries: {of: poison, count: {exactly: 2}}
      - deliveries: {of: healthy, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
      - exercised: {feature: chunking, of: poison}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      - id: never-given-back
        defect: wrong_worker
        change:
          workers:
            consumer: {handler: []}
        caught_by: deliveries
        strikes: poison
