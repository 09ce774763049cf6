# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B07: an exclusive subscription accepts a dead letter policy but ignores it, so a nacked event is
# redelivered forever. https://github.com/streamnative/pulsar-rs/issues/339
kind: suite
property: reports
scenarios:
  - id: b07-policy-takes-effect
    title: An event that is nacked too often goes to the DLQ
    about: >
      One event is nacked on every delivery. On a shared subscription, the third delivery is the
      last. The negative control shows that an exclusive subscription does not enforce the limit.
    clauses: [DLQ-2]
    level: extended
    brokers: [pulsar]
    needs: [dead_letter_policy, exclusive, negative_ack, shared]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload: {events: 10, keys: 2, payload_bytes: 256, poison: [3]}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        # More nacks than the policy allows, but a finite number.
        handler: [{of: poison, does: nack, times: 8}]
        dead_letter: {mode: client, max_deliveries: 3, on_failure: retry}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    checks:
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: id}
      - deliveries: {of: poison, count: {at_most: 4}}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      - id: exclusive
        defect: wrong_setting
        change:
          subscriptions: {shop: exclusive}
        caught_by: dead_letters
        strikes: poison
