# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B58: the broker expires the offsets of a group that stays empty. The offset reset policy then
# applies, and all records are redelivered. https://github.com/confluentinc/librdkafka/issues/1442
kind: suite
property: reports
scenarios:
  - id: b58-idle-group
    title: An idle group resumes from its committed offsets
    about: >
      All events are processed, and the group stays empty until the broker expires its offsets. If
      the offsets were retained, a returning consumer would get no redeliveries.
    clauses: [SUB-4, CON-4]
    level: extended
    brokers: [kafka]
    needs: [manual_commit]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
      server:
        kafka: {offsets.retention.minutes: "1", offsets.retention.check.interval.ms: "100"}
    workload: {events: 20, keys: 5, payload_bytes: 256}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
      later:
        role: consumer
        pattern: inbox
        destination: shop
    phases:
      - {name: work, start: [consumer, producer], until: drained, stop: [consumer]}
      - {name: idle, until: {forgotten: shop}}
      - {name: return, start: [later], until: drained}
    checks:
      - not_redelivered: {of: all, since: reported}
      - deliveries: {of: all, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 240, deliveries: 80}
    controls:
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: announce-without-effect}
            later: {pattern: announce-without-effect}
        caught_by: effects
        strikes: all
      - id: expected-more
        defect: wrong_expectation
        change:
          checks:
            - deliveries: {of: all, count: {exactly: 3}}
        caught_by: deliveries
        strikes: all
