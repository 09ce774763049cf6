# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Two scenarios that differ only in whether the DLQ has a subscription.
kind: suite
property: dead-letter
scenarios:
  - id: missing-subscription
    title: A DLQ without a subscription loses its messages
    about: >
      Three poison events go to a DLQ that has no subscription. The broker accepts them, but none
      remains after the topic is unloaded and trimmed.
    clauses: [DLQ-1]
    level: core
    brokers: [pulsar]
    hazard: true
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
      dead_letter: {topic: created, subscription: absent}
    workload: {events: 12, keys: 4, payload_bytes: 256, poison: [3, 6, 9]}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 3, on_failure: retry}
        options:
          pulsar: {attempt_backoff_ms: 20}
    phases:
      - {name: letters, start: [consumer, producer], until: dead_lettered}
      - {name: rest, until: drained, stop: [consumer]}
    faults:
      - withhold: {id: no-subscription, piece: dead_letter_subscription}
      - admin: {id: trim, action: unload_and_trim, topic: dead_letter, after: rest}
    checks:
      - unretained: {of: poison}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      - id: subscription-created
        defect: wrong_setting
        change:
          dead_letter: {topic: created, subscription: created}
        caught_by: unretained
        strikes: poison

  - id: subscription-present
    title: A DLQ with a subscription retains its messages byte for byte
    about: >
      Three poison events go to a DLQ that has a subscription. After the topic is unloaded and
      trimmed, all three remain with their original payloads and properties.
    clauses: [DLQ-1]
    level: core
    brokers: [pulsar]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload: {events: 12, keys: 4, payload_bytes: 256, poison: [3, 6, 9]}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 3, on_failure: retry}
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
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      - id: subscription-absent
        defect: wrong_setting
        change:
          dead_letter: {topic: created, subscription: absent}
        caught_by: dead_letters
        strikes: poison
