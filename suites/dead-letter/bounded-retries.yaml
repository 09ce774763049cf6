# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: dead-letter
scenarios:
  - id: bounded-retries
    title: After three retries with backoff, a record goes to the DLQ and its partition continues
    about: >
      Two poison events are each tried four times, with backoffs of 1, 2 and 4 seconds, and then go
      to the DLQ. All other events in every partition are processed.
    clauses: [DLT-1]
    level: core
    brokers: [kafka]
    topology:
      partitions: 3
      destinations:
        billing: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload: {events: 24, keys: 12, payload_bytes: 128, poison: [4, 9]}
    workers:
      producer: {role: producer}
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 4, on_failure: retry}
        options:
          kafka: {attempt_backoff_ms: "1000,2000,4000"}
    phases:
      - {name: letters, start: [consumer, producer], until: dead_lettered}
      - {name: rest, until: drained}
    checks:
      - deliveries: {of: poison, count: {exactly: 4}}
      # Less than half the shortest backoff. On a busy machine, the runner can record an attempt a
      # few hundred milliseconds late, and a retry without backoff can take almost 200 ms.
      - gaps: {of: poison, between: all, at_least_ms: 450}
      # A constant backoff cannot satisfy both checks.
      - gaps: {of: poison, between: first_two, at_most_ms: 2000}
      - numbers: {retry_ms: {at_least: 6300}}
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      - effects: {of: healthy, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 120}
    controls:
      # Without backoff, all attempts are used before a transient failure can clear.
      - id: no-waits
        defect: wrong_setting
        change:
          workers: {consumer: {options: {kafka: {attempt_backoff_ms: 0}}}}
          # A metric check does not fail on a specific event, so expect its opposite.
          checks: [{numbers: {retry_ms: {at_most: 6299}}}]
        caught_by: gaps
        strikes: poison
