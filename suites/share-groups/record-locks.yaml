# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# A share group gives the receiving member a time-limited lock on each record.
kind: suite
property: share-groups
include: [../fragments/billing.yaml]
scenarios:
  - id: lock-expires
    title: An expired record lock does not cancel a slow handler
    about: >
      A share group member keeps a record's transaction open until its lock expires and another
      member receives the record. Both process it concurrently. The inbox allows only one effect,
      and the late ACK is rejected.
    clauses: [LIFE-2, INB-2]
    level: extended
    brokers: [kafka]
    topology: &shared-out
      partitions: 1
      destinations:
        # A shorter lock can expire a second time on a busy machine, and add a delivery.
        billing: {subscription: share_group, group: {share.record.lock.duration.ms: 5000}}
    workload: {events: 10, keys: 5, payload_bytes: 256}
    workers:
      producer:
        role: producer
      consumer:
        <<: *inbox-consumer
        count: 2
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - stall:
          id: too-long-handling
          # The last event: the locks of any records that were fetched behind it would expire too.
          when: {worker: consumer, point: in_transaction, event: {ordinal: 10}}
          until: received_elsewhere
    checks:
      - overlap: {of: struck}
      - deliveries: {of: struck, count: {at_least: 2}}
      - redelivery_counts: {of: struck, sequence: [0, 1]}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      - id: unguarded
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: unguarded}
        caught_by: effects

  - id: killed-holding-locks
    title: A share group member crashes between its database commit and its ACK
    about: >
      The member commits the effect and is killed before it can acknowledge. When the lock is
      released, the record is redelivered with its delivery count incremented, and the inbox
      deduplicates it.
    clauses: [ACK-3, ACK-4]
    level: extended
    brokers: [kafka]
    topology: *shared-out
    workload: {events: 20, keys: 5, payload_bytes: 256}
    workers:
      producer:
        role: producer
      consumer: *inbox-consumer
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - kill:
          id: sigkill
          when: {worker: consumer, point: before_ack, event: {ordinal: 7}}
          then: restart
    checks:
      - deliveries: {of: struck, count: {at_least: 2}}
      - redelivery_counts: {of: struck, sequence: [0, 1]}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      - id: no-inbox
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: no-inbox}
        caught_by: effects
      - id: ack-then-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: ack-then-effect}
          faults:
            sigkill: {at: ack_visible}
        caught_by: conserved
