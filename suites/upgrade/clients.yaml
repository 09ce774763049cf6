# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Rolling client upgrade on an active subscription.
kind: suite
property: upgrade
include: [../fragments/billing.yaml]
scenarios:
  - id: clients-side-by-side
    title: Old and new client versions share a subscription during a rolling upgrade
    about: >
      A consumer with the new client version joins one with the old version, and both process events
      concurrently. The old consumer then shuts down gracefully, and the new one processes the rest.
    clauses: [ACK-3, VER-1]
    level: extended
    brokers: [pulsar, kafka]
    topology:
      partitions: 4
      destinations:
        billing: {subscription: shared}
    workload: {events: 60, keys: 20, payload_bytes: 256, marked: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]}
    workers:
      first: {role: producer, publishes: marked}
      producer: {role: producer, publishes: unmarked}
      before: &consumer
        <<: *inbox-consumer
        client: old
        # Slow enough that both consumers still have work when the old one is stopped.
        handler: [{of: all, does: {slow: 50 ms}}]
      after: {<<: *consumer, client: new}
    phases:
      - {name: publish, start: [before, first], until: {exited: first}}
      - {name: old, until: {acknowledged: source}}
      - {name: joined, start: [after], until: {assigned: after}}
      - {name: both, start: [producer], until: faults_done, stop: [before]}
      - {name: new, until: drained}
    faults:
      # Pause until the old consumer has committed an effect concurrently.
      - stall:
          id: side-by-side
          when: {worker: after, point: received, event: {arrival: 1}}
          until: another_at_work
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 120, deliveries: 400}
    controls:
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            before: {pattern: announce-without-effect}
            after: {pattern: announce-without-effect}
          # This control writes no effect to wait for.
          faults: {side-by-side: {until: {after_ms: 500}}}
        caught_by: effects
        strikes: all
