# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: negative-ack
scenarios:
  - id: attempts-are-not-effects
    title: An event nacked twice has three deliveries and one effect
    about: >
      Three events are each nacked twice before they succeed. The report counts deliveries and
      effects separately.
    clauses: [RTY-3]
    level: core
    brokers: [pulsar]
    needs: [negative_ack]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
    # These events do not fail permanently. They are listed so that checks can select them.
    workload: {events: 12, keys: 4, payload_bytes: 128, poison: [2, 5, 8]}
    workers:
      producer: {role: producer}
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        handler: [{of: poison, does: nack, times: 2}]
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    checks:
      - deliveries: {of: poison, count: {exactly: 3}}
      - deliveries: {of: healthy, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      - id: attempts-taken-for-effects
        defect: wrong_expectation
        change:
          checks:
            - effects: {of: poison, count: {exactly: 3}}
        caught_by: effects
        strikes: poison
