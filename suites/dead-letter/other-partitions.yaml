# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# In-place retries block their partition, so they must be bounded.
kind: suite
property: dead-letter
scenarios:
  - id: other-partitions
    title: A slow record blocks only its own partition
    about: >
      The only event in one partition takes a long time to fail. Meanwhile, a second consumer
      processes all of the other partition. A consumer with unbounded retries never gets past the
      event.
    clauses: [DLT-1]
    level: core
    brokers: [kafka]
    topology:
      partitions: 2
      destinations:
        billing: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload: {events: 12, keys: 12, payload_bytes: 128, poison: [1]}
    workers:
      failing: {role: producer, publishes: poison, options: {kafka: {publish_partition: 0}}}
      others: &others
        role: producer
        publishes: {events: [2, 3, 4, 5, 6, 7, 8, 9, 10, 11]}
        options: {kafka: {publish_partition: 1}}
      # Published separately, because some clients reorder publishes.
      last: {<<: *others, publishes: {events: [12]}}
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        count: 2
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 4, on_failure: retry}
        options:
          kafka: {attempt_backoff_ms: "100,200,400"}
    phases:
      - {name: group, start: [consumer], until: {assigned: consumer}}
      - {name: failing, start: [failing], until: {triggered: takes-long}}
      - {name: others, start: [others], until: {exited: others}}
      - {name: end, start: [last], until: {exited: last}}
      - {name: published, until: {triggered: last-event}}
      - {name: rest, until: drained}
    faults:
      - stall:
          id: takes-long
          when: {worker: consumer, point: received, event: {ordinal: 1}}
          until: {phase: rest}
      - stall:
          id: last-event
          when: {worker: consumer, point: before_ack, event: {ordinal: 12}}
          until: {phase: rest}
    checks:
      - progress: {of: healthy, during: takes-long}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      - id: one-consumer
        defect: wrong_setting
        change:
          workers: {consumer: {count: 1}}
          # End the stall early, or it would wait forever for this consumer's own work.
          faults: {takes-long: {until: {phase: published}}}
        caught_by: progress
        strikes: healthy
      - id: tried-without-end
        defect: wrong_setting
        change:
          workers:
            consumer: {max_deliveries: 1000, options: {kafka: {attempt_backoff_ms: 20}}}
        caught_by: drained
        strikes: poison
