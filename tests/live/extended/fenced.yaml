kind: suite
property: worker
scenarios:
  - id: fenced
    title: A transaction times out while its worker is frozen
    about: The broker aborts the transaction and fences the producer, which cannot recover.
    clauses: [DLT-1]
    level: extended
    brokers: [kafka]
    needs: [transactions]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload: {events: 12, keys: 4, payload_bytes: 256, poison: [4, 7, 10]}
    workers:
      producer: {role: producer}
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        handler: [{of: poison, does: fail_for_good}]
        dead_letter: {mode: transaction, max_deliveries: 3, on_failure: retry}
        options:
          kafka: {producer.transaction.timeout.ms: 8000, session.timeout.ms: 45000}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - freeze:
          id: frozen
          when: {worker: consumer, point: dlq_published, event: {ordinal: 7}}
          until: {after_ms: 14000}
    checks:
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: announce-without-effect}
        caught_by: effects
        strikes: healthy
