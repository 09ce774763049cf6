# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: redrive
scenarios:
  - id: without-a-fix
    title: A redrive without a fix sends the same events to the DLQ again
    about: >
      Six events go to the DLQ and are redriven to the same faulty consumer. All six fail again,
      which leaves each with a second DLQ message and twice as many deliveries.
    clauses: [RDR-1]
    level: core
    brokers: [pulsar, kafka]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload: {events: 12, keys: 4, payload_bytes: 256, poison: [2, 4, 5, 7, 9, 11]}
    workers:
      producer: {role: producer}
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 2, on_failure: retry}
        options:
          pulsar: {attempt_backoff_ms: 20}
          kafka: {attempt_backoff_ms: 20}
      redriver:
        role: redriver
        pattern: keep-id
        destination: billing
        # The canary batch is larger than the DLQ. A smaller one would stop this redrive.
        redrive: {pilot: 100, rate_per_s: 200}
    phases:
      - {name: fail, start: [consumer, producer], until: dead_lettered, stop: [consumer]}
      - {name: send-back, start: [redriver], until: {acknowledged: dead_letter}, stop: [redriver]}
      - {name: fail-again, start: [consumer], until: drained}
    checks:
      - dead_letters: {of: poison, copies: {exactly: 2}, fidelity: id}
      - deliveries: {of: poison, count: {exactly: 4}}
      - deliveries: {of: healthy, count: {exactly: 1}}
      - effects: {of: poison, count: {exactly: 0}}
      - effects: {of: healthy, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      # Assigns a new id to each DLQ message, so the DLQ appears to contain twice as many events.
      - id: fresh-ids
        defect: wrong_worker
        change: {workers: {redriver: {pattern: fresh-id}}}
        caught_by: dead_letters
        strikes: poison
