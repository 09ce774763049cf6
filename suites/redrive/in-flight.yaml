# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: redrive
scenarios:
  - id: in-flight
    title: An empty DLQ does not mean that its events were processed
    about: >
      Five events go to the DLQ after three attempts each and are redriven while no consumer runs.
      The DLQ is then empty, but five events remain unresolved. Deliveries, effects, DLQ messages,
      durations and unresolved events are separate metrics.
    clauses: [OBS-1]
    level: core
    brokers: [pulsar, kafka]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload: {events: 12, keys: 4, payload_bytes: 256, poison: [2, 4, 6, 8, 10]}
    workers:
      producer: {role: producer}
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 3, on_failure: retry}
        options:
          pulsar: {attempt_backoff_ms: 20}
          kafka: {attempt_backoff_ms: 20}
      redriver:
        role: redriver
        pattern: keep-id
        destination: billing
        # The canary batch is larger than the DLQ, so the redriver does not check the results.
        redrive: {pilot: 100, rate_per_s: 200}
    phases:
      - {name: fail, start: [consumer, producer], until: dead_lettered, stop: [consumer]}
      - {name: send-back, start: [redriver], until: {acknowledged: dead_letter}}
    checks:
      - deliveries: {of: poison, count: {exactly: 3}}
      - deliveries: {of: healthy, count: {exactly: 1}}
      - numbers:
          # Unlike the checks above, the metric includes a second redelivery for one nack.
          deliveries: {at_least: 22}
          effects: {exactly: 7}
          dead_letters_unresolved: {exactly: 0}
          unresolved: {exactly: 5}
          retry_ms: {at_least: 40}
          dlq_ms: {at_least: 1}
          ack_latency_ms: {at_most: 10000}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      # Assumes that an empty DLQ means no unresolved events.
      - id: letters-taken-for-users
        defect: wrong_expectation
        change:
          checks:
            - numbers: {unresolved: {exactly: 0}}
        caught_by: numbers
        strikes: poison
