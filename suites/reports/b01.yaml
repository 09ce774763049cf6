# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B01: a client created its DLQ topic on first use, without a subscription, so the broker deleted
# the messages. https://github.com/apache/pulsar/issues/13408
kind: suite
property: reports
scenarios:
  - id: b01-letters-kept
    title: Messages from the client's dead letter policy are retained until read
    about: >
      The client's policy sends five of twenty events to the DLQ. The topic is unloaded and trimmed
      before it is read, and all five messages must remain.
    clauses: [DLQ-1]
    level: extended
    brokers: [pulsar]
    needs: [dead_letter_policy, dead_letter_properties]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
      # The negative control reproduces the upstream bug by omitting the subscription.
      dead_letter: {topic: created, subscription: created}
    workload: {events: 20, keys: 4, payload_bytes: 256, poison: [2, 6, 10, 14, 18]}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: client, max_deliveries: 3, on_failure: retry}
        options:
          pulsar: {attempt_backoff_ms: 20}
    phases:
      - {name: letters, start: [consumer, producer], until: dead_lettered}
      - {name: rest, until: drained, stop: [consumer]}
    faults:
      - admin: {id: trim, action: unload_and_trim, topic: dead_letter, after: rest}
    checks:
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      - effects: {of: healthy, count: {exactly: 1}}
      - effects: {of: poison, count: {exactly: 0}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      - id: nobody-subscribed
        defect: wrong_setting
        change:
          dead_letter: {topic: created, subscription: absent}
        caught_by: dead_letters
        strikes: poison
