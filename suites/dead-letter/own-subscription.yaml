# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# The client's dead letter policy can create the DLQ's initial subscription.
kind: suite
property: dead-letter
scenarios:
  - id: own-subscription
    title: The client's initial DLQ subscription retains dead letters
    about: >
      Neither the DLQ topic nor the redriver's subscription exists. The client creates the topic and
      a subscription before its first DLQ publish, so all dead letters survive an unload and trim.
    clauses: [DLQ-1]
    level: extended
    brokers: [pulsar]
    needs: [dead_letter_policy, dead_letter_properties, dead_letter_subscription]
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
        dead_letter: {mode: client, max_deliveries: 3, on_failure: retry}
        options:
          pulsar: {attempt_backoff_ms: 20, dead_letter_subscription: letters}
    phases:
      - {name: letters, start: [consumer, producer], until: dead_lettered}
      - {name: rest, until: drained, stop: [consumer]}
    faults:
      # The broker confirms that the client's subscription exists and the redriver's does not.
      - withhold: {id: no-subscription, piece: dead_letter_subscription}
      - admin: {id: trim, action: unload_and_trim, topic: dead_letter, after: rest}
    checks:
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      - id: no-initial-subscription
        defect: wrong_setting
        change:
          workers:
            consumer: {options: {pulsar: {dead_letter_subscription: ""}}}
        caught_by: dead_letters
        strikes: poison
