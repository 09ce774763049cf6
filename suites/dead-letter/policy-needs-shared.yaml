# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# The client's dead letter policy works only on subscription types with individual ACKs.
kind: suite
property: dead-letter
include: [../fragments/billing.yaml]
scenarios:
  - id: client-policy
    matrix:
      type: [exclusive, failover]
    title: On ${type} subscriptions, nacks do not trigger the dead letter policy
    about: >
      An event is nacked eight times under a policy that allows three deliveries. Redeliveries are
      not counted on ${type} subscriptions, so it is redelivered until it succeeds. On shared and
      key_shared, it would go to the DLQ.
    clauses: [DLQ-2]
    level: core
    brokers: [pulsar]
    needs: [dead_letter_policy, exclusive, failover, key_shared, negative_ack, shared]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: "${type}"}
      dead_letter: {topic: created, subscription: created}
    workload: {events: 10, keys: 2, payload_bytes: 128, poison: [3]}
    workers:
      producer: {role: producer}
      consumer:
        <<: *inbox-consumer
        handler: [{of: poison, does: nack, times: 8}]
        dead_letter: {mode: client, max_deliveries: 3, on_failure: retry}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    checks:
      - dead_letters: {of: poison, copies: {exactly: 0}, fidelity: id}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      - id: shared
        defect: wrong_setting
        change: {subscriptions: {billing: shared}}
        caught_by: dead_letters
        strikes: poison
      - id: key-shared
        defect: wrong_setting
        change: {subscriptions: {billing: key_shared}}
        caught_by: dead_letters
        strikes: poison

  - id: client-policy-by-timeout
    matrix:
      type: [exclusive, failover]
    title: On ${type} subscriptions, ACK timeouts do not trigger the dead letter policy
    about: >
      An event is left unacknowledged four times under a policy that allows three deliveries. Each
      ACK timeout causes a redelivery, which ${type} subscriptions do not count.
    clauses: [DLQ-2]
    level: extended
    brokers: [pulsar]
    needs: [ack_timeout, dead_letter_policy, exclusive, failover, shared]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: "${type}"}
      dead_letter: {topic: created, subscription: created}
    workload: {events: 1, keys: 1, payload_bytes: 128, poison: [1]}
    workers:
      producer: {role: producer}
      consumer:
        <<: *inbox-consumer
        handler: [{of: poison, does: forget_ack, times: 4}]
        dead_letter: {mode: client, max_deliveries: 3, on_failure: retry}
        options: {pulsar: {ack_timeout_ms: 1000}}
        # The minimum that the native client accepts.
        client_options: {pulsar-client-python: {ack_timeout_ms: 10000}}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    checks:
      - dead_letters: {of: poison, copies: {exactly: 0}, fidelity: id}
      - deliveries: {of: poison, count: {exactly: 5}}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 120, deliveries: 40}
    controls:
      - id: shared
        defect: wrong_setting
        change: {subscriptions: {billing: shared}}
        caught_by: dead_letters
        strikes: poison
