# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B22: two consumers with the same name created DLQ producers with the same name, so the second
# could never publish. https://github.com/apache/pulsar-client-go/issues/1297
kind: suite
property: reports
scenarios:
  - id: b22-one-name-for-two
    title: Two consumers with the same name can both publish to the DLQ
    about: >
      Two consumers share a subscription and a consumer name, and receive events in turn. Poison
      events reach the DLQ from either consumer.
    clauses: [DLQ-2]
    level: extended
    brokers: [pulsar]
    needs: [dead_letter_policy, dead_letter_properties, shared]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload:
      events: 20
      keys: 4
      payload_bytes: 256
      poison: [3, 4, 7, 8, 11, 12, 15, 16]
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        count: 2
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: client, max_deliveries: 2, on_failure: retry}
        options:
          # Prefetch one message, so that both consumers receive poison events.
          pulsar:
            consumer_name: shop
            receiver_queue: 1
            attempt_backoff_ms: 20
        client_options: {pulsar: {flow_permits: 1}}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    checks:
      # Duplicates are allowed: in one of six runs, Pulsar 4.2.4 redelivered a nacked message to
      # both consumers at once, and both sent it to the DLQ.
      - dead_letters: {of: poison, copies: {at_least: 1}, fidelity: payload_and_properties}
      - deliveries: {of: poison, count: {at_most: 4}}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      - id: nothing-fails
        defect: wrong_worker
        change:
          workers:
            consumer: {handler: []}
        caught_by: dead_letters
        strikes: poison
