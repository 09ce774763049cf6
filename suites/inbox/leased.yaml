# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Work that is too long for one transaction uses a time-limited lease on the event.
kind: suite
property: inbox
include: [../fragments/billing.yaml]
scenarios:
  - id: thawed-owner-is-fenced
    title: A frozen consumer is fenced after its lease expires
    about: >
      The first consumer leases an event and is frozen with the effect uncommitted. When the lease
      expires, the second consumer takes over a copy with the next generation number and commits the
      effect. The first resumes, sees the newer generation and rolls back.
    clauses: [INB-3]
    level: core
    brokers: [kafka, pulsar]
    needs: [failover]
    topology:
      partitions: 2
      destinations:
        # Gives Pulsar one consumer per partition, as in a Kafka group.
        billing: {subscription: failover}
    workload:
      events: 8
      keys: 8
      payload_bytes: 128
      # The originals go to the first partition and the duplicate to the second.
      again: [{event: 5, payload: same, key: 1}]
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
      first: &owner
        role: consumer
        pattern: lease
        destination: billing
        options:
          kafka: {lease_ms: 1000, attempt_backoff_ms: 100}
          pulsar: {lease_ms: 1000, attempt_backoff_ms: 100}
      second: *owner
    phases:
      - {name: first, start: [first], until: {assigned: first}}
      - {name: second, start: [second], until: {assigned: second}}
      - {name: hold, start: [producer], until: {triggered: frozen-owner}}
      - {name: copy, start: [again], until: drained}
    faults:
      - freeze:
          id: frozen-owner
          when: {worker: first, point: in_transaction, event: {ordinal: 5}}
          until: received_elsewhere
    checks:
      - deliveries: {of: struck, count: {at_least: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 150}
    controls:
      # Does not fence the old owner after a takeover.
      - id: no-generation
        defect: wrong_worker
        change:
          workers: {first: {pattern: lease-without-generation}, second: {pattern: lease-without-generation}}
        caught_by: effects

  - id: owner-dies-with-a-lease
    title: An event leased by a crashed consumer is retried until the lease expires
    about: >
      The consumer leases an event and is killed before committing the effect. The restarted
      consumer finds the event in progress with the same payload, which is neither a duplicate nor a
      conflict. The event is redelivered until the lease expires, and is then processed.
    clauses: [INB-3]
    level: core
    brokers: [kafka, pulsar]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload: {events: 8, keys: 4, payload_bytes: 128}
    workers:
      producer: {role: producer}
      consumer:
        <<: *inbox-consumer
        pattern: lease
        dead_letter: {mode: application, max_deliveries: 2, on_failure: retry}
        options:
          # A static member gets its partition back immediately; others wait for the session
          # timeout.
          kafka: {lease_ms: 4000, attempt_backoff_ms: 100, group.instance.id: consumer}
          pulsar: {lease_ms: 4000, attempt_backoff_ms: 100}
        client_options: *no-static-members
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - kill:
          id: death
          when: {worker: consumer, point: in_transaction, event: {ordinal: 4}}
          then: restart
          # Some clients batch ACKs. Wait for earlier ones, or the kill would lose them too.
          earlier_acks: visible
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 150}
    controls:
      # These two controls do not wait for expiry, so the lease must still be active when they see
      # it.
      - id: taken-for-done
        defect: wrong_worker
        change:
          workers:
            consumer:
              pattern: processing-is-done
              options: &long-lease {kafka: {lease_ms: 30000}, pulsar: {lease_ms: 30000}}
        caught_by: effects
      # Quarantines the event and sends it to the DLQ.
      - id: taken-for-a-conflict
        defect: wrong_worker
        change:
          workers: {consumer: {pattern: processing-is-conflict, options: *long-lease}}
        caught_by: effects
