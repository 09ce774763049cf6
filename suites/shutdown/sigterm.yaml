# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: shutdown
scenarios:
  - id: sigterm
    title: On SIGTERM, a consumer finishes its current event and takes no more
    about: >
      The consumer receives SIGTERM with a transaction open. It commits and acknowledges that event,
      then exits. The next consumer receives only the remaining events.
    clauses: [LIFE-3, SUB-4]
    level: core
    brokers: [kafka, pulsar]
    needs: [ack_timeout, max_poll_interval]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
    workload: {events: 16, keys: 4, payload_bytes: 128, marked: [7, 8, 9, 10, 11, 12, 13, 14, 15, 16]}
    workers:
      producer: {role: producer, publishes: unmarked}
      # Published separately, because some clients reorder publishes.
      later: {role: producer, publishes: marked}
      consumer: &consumer
        role: consumer
        pattern: inbox
        destination: billing
        options:
          pulsar: {ack_timeout_ms: 20000}
          kafka: {max.poll.interval.ms: 20000, session.timeout.ms: 20000}
      successor: *consumer
    phases:
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: publish-later, start: [later], until: {exited: later}}
      - {name: stop, start: [consumer], until: {triggered: in-hand}, stop: [consumer]}
      - {name: rest, start: [successor], until: drained}
    faults:
      - stall:
          id: in-hand
          when: {worker: consumer, point: in_transaction, event: {ordinal: 6}}
          # Allows six seconds for the signal to arrive, even on a busy machine.
          until: {percent_of_ack_timeout: 30}
    checks:
      - deliveries: {of: all, count: {exactly: 1}}
      - effects: {of: marked, count: {exactly: 0}, after: stop}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      # Abandons the in-flight event, which is then redelivered.
      - id: drops-its-work
        defect: wrong_worker
        change:
          workers: {consumer: {handler: [{of: {events: [6]}, does: hang}]}}
          faults: {in-hand: {at: received}}
        caught_by: deliveries
      - id: goes-on
        defect: wrong_setting
        change: {faults: {in-hand: {event: {arrival: 16}}}}
        caught_by: effects
        strikes: marked
