# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Released and rejected records in a share group. There is no DLQ here, so discarded records are
# lost.
kind: suite
property: share-groups
include: [../fragments/billing.yaml]
scenarios:
  - id: release-and-reject
    title: A released record is redelivered, and a rejected record is not
    about: >
      Each healthy event is released once and redelivered with its delivery count incremented. Two
      events are rejected, so each is delivered once, has no effect and is discarded.
    clauses: [RTY-3]
    level: extended
    brokers: [kafka]
    hazard: true
    topology:
      partitions: 1
      destinations:
        billing: {subscription: share_group}
    workload: {events: 10, keys: 5, payload_bytes: 256, poison: [3, 6]}
    workers:
      producer:
        role: producer
      consumer:
        <<: *inbox-consumer
        handler:
          - {of: poison, does: fail_for_good}
          - {of: healthy, does: nack, times: 1}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    checks:
      - lost: {of: poison}
      - deliveries: {of: poison, count: {exactly: 1}}
      - deliveries: {of: healthy, count: {exactly: 2}}
      - redelivery_counts: {of: healthy, sequence: [0, 1]}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      - id: released-only
        defect: wrong_worker
        change:
          workers:
            consumer: {handler: [{of: poison, does: fail}, {of: healthy, does: nack, times: 1}]}
        caught_by: deliveries
        strikes: poison
      - id: accepted-at-once
        defect: wrong_worker
        change:
          workers:
            consumer: {handler: [{of: poison, does: fail_for_good}]}
        caught_by: redelivery_counts
        strikes: healthy

  - id: limit-without-dead-letters
    title: A record that reaches the delivery limit is lost
    about: >
      Two events always fail. The share group discards each after three deliveries, as configured.
      There is no DLQ to recover them from.
    clauses: [RTY-3]
    level: extended
    brokers: [kafka]
    hazard: true
    topology:
      partitions: 1
      destinations:
        billing: {subscription: share_group, group: {share.delivery.count.limit: 3}}
    workload: {events: 10, keys: 5, payload_bytes: 256, poison: [3, 6]}
    workers:
      producer:
        role: producer
      consumer:
        <<: *inbox-consumer
        handler: [{of: poison, does: fail}]
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    checks:
      - lost: {of: poison}
      - redelivery_counts: {of: poison, sequence: [0, 1, 2]}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      # The last allowed delivery succeeds, so the check that expects a loss must fail.
      - id: recovers-in-time
        defect: wrong_worker
        change:
          workers:
            consumer: {handler: [{of: poison, does: fail, times: 2}]}
        caught_by: lost
        strikes: poison
