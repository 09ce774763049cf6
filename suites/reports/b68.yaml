# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B68: deliveries to a crashed share group consumer were not counted, so a record that crashes its
# consumer was redelivered forever. https://github.com/apache/kafka/pull/21092
kind: suite
property: reports
scenarios:
  - id: b68-deaths-count
    title: The delivery limit applies to a record that crashes its consumer
    about: >
      The consumer crashes on the first record three times, which is the share group's delivery
      limit. The broker discards the record, and the fourth process receives only the others.
    clauses: [RTY-3]
    level: extended
    brokers: [kafka]
    hazard: true
    topology:
      partitions: 1
      destinations:
        shop:
          subscription: share_group
          # Records are released as soon as a session ends, before their locks expire.
          group: {share.delivery.count.limit: 3, share.record.lock.duration.ms: 10000}
    workload: {events: 10, keys: 5, payload_bytes: 256, marked: [1]}
    workers:
      first: {role: producer, publishes: marked}
      # Published later, because records fetched with the first one would also count as delivered.
      others: {role: producer, publishes: unmarked}
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
    phases:
      - {name: deaths, start: [consumer, first], until: faults_done}
      - {name: rest, start: [others], until: drained}
    faults:
      - kill:
          id: dies-of-it
          when: {worker: consumer, point: received, event: {ordinal: 1}, times: 3}
          then: restart
    checks:
      - redelivery_counts: {of: struck, sequence: [0, 1, 2]}
      - lost: {of: struck}
      - effects: {of: unstruck, count: {exactly: 1}}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      # Simulates a broker that does not count deliveries ended by a crash.
      - id: uncounted
        defect: wrong_expectation
        change:
          checks:
            - redelivery_counts: {of: struck, sequence: [0, 0, 0]}
        caught_by: redelivery_counts
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: announce-without-effect}
        caught_by: effects
        strikes: unstruck
