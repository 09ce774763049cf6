# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Two consumers process copies of one event concurrently.
kind: suite
property: inbox
scenarios:
  - id: same-event-at-once
    title: A unique constraint deduplicates concurrent copies of an event
    about: >
      An event is published to two partitions, each with its own consumer. The first consumer pauses
      in its transaction until the second blocks on it in the database. One commits the effect, and
      the other reads the stored result and acknowledges.
    clauses: [INB-2, CON-2]
    level: core
    brokers: [kafka, pulsar]
    needs: [failover]
    topology:
      partitions: 2
      destinations:
        # Gives Pulsar one consumer per partition, as in a Kafka group.
        billing: {subscription: failover}
    workload:
      events: 12
      keys: 12
      payload_bytes: 128
      # The originals go to the first partition and the duplicate to the second.
      again: [{event: 8, payload: same}]
    workers:
      producer:
        role: producer
        publishes: once
        options: {kafka: {publish_partition: 0}, pulsar: {publish_partition: 0}}
      again:
        role: producer
        publishes: again
        options: {kafka: {publish_partition: 1}, pulsar: {publish_partition: 1}}
      # Start in sequence, so that the first consumer gets the first partition.
      first: &consumer {role: consumer, pattern: inbox, destination: billing}
      second: *consumer
    phases:
      - {name: first, start: [first], until: {assigned: first}}
      - {name: second, start: [second], until: {assigned: second}}
      - {name: hold, start: [producer], until: {triggered: until-both-are-in-it}}
      - {name: copy, start: [again], until: drained}
    faults:
      # A worker that is blocked on the other's row lock counts as having reached the barrier.
      - barrier:
          id: until-both-are-in-it
          when: {worker: first, point: in_transaction, event: {ordinal: 8}}
          with: [second]
    checks:
      - overlap: {of: struck}
      - deliveries: {of: struck, count: {at_least: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - answers: {of: struck}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      # Checks the inbox, writes the effect, then inserts the row. Both consumers pass the check.
      - id: find-then-insert
        defect: wrong_worker
        change: {workers: {first: {pattern: find-then-insert}, second: {pattern: find-then-insert}}}
        caught_by: effects
      - id: no-inbox
        defect: wrong_worker
        change: {workers: {first: {pattern: no-inbox}, second: {pattern: no-inbox}}}
        caught_by: effects
