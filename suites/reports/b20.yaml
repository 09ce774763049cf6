# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B20: a DLQ message that had passed through the retry topic lost its original topic and message id.
# https://github.com/apache/pulsar-client-go/issues/1388
kind: suite
property: reports
scenarios:
  - id: b20-origin-kept
    title: A DLQ message keeps its origin after passing through the retry topic
    about: >
      Five events pass through the client's retry topic twice and then go to the DLQ. Each
      identifies its source topic and original message, and keeps its payload and properties.
    clauses: [DLQ-3, RTY-2]
    level: extended
    brokers: [pulsar]
    needs: [dead_letter_policy, dead_letter_properties, retry_topic]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload: {events: 10, keys: 5, payload_bytes: 256, poison: [1, 3, 5, 7, 9]}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        handler: [{of: poison, does: {reconsume_later: 200 ms}}]
        dead_letter: {mode: client, max_deliveries: 3, on_failure: retry}
    phases:
      - {name: letters, start: [consumer, producer], until: dead_lettered}
      - {name: rest, until: drained}
    checks:
      - dead_letters:
          of: poison
          copies: {exactly: 1}
          fidelity: payload_and_properties
          carries:
            REAL_TOPIC: source_topic
            ORIGIN_MESSAGE_ID: source_position
      - deliveries: {of: poison, count: {exactly: 3}}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      - id: origin-is-another-topic
        defect: wrong_expectation
        change:
          checks:
            - dead_letters:
                of: poison
                copies: {exactly: 1}
                fidelity: payload_and_properties
                carries:
                  REAL_TOPIC: {text: elsewhere}
        caught_by: dead_letters
        strikes: poison
