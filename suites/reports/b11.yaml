# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B11: some clients have no ACK timeout. An event that is neither acknowledged nor nacked then stays
# with its consumer until the consumer exits. https://github.com/apache/pulsar-client-go/issues/608
kind: suite
property: reports
scenarios:
  - id: b11-forgotten-until-timeout
    title: An unacknowledged event is redelivered after the ACK timeout
    about: >
      The consumer skips one ACK and keeps running. The client requests redelivery of that event.
    clauses: [ACK-1, LIFE-1]
    level: extended
    brokers: [pulsar]
    needs: [ack_timeout]
    topology: &topology
      partitions: 1
      destinations:
        shop: {subscription: shared}
    workload: &workload {events: 4, keys: 1, payload_bytes: 256, poison: [2]}
    workers:
      producer:
        role: producer
      consumer: &consumer
        role: consumer
        pattern: inbox
        destination: shop
        handler: [{of: poison, does: forget_ack, times: 1}]
        options:
          pulsar: {ack_timeout_ms: 2000}
        client_options: {pulsar-client-python: {ack_timeout_ms: 10000}}
    phases: &phases
      - {name: flow, start: [consumer, producer], until: drained}
    checks: &checks
      - deliveries: {of: poison, count: {exactly: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 60, deliveries: 60}
    controls: &controls
      - id: nothing-forgotten
        defect: wrong_worker
        change:
          workers:
            consumer: {handler: []}
        caught_by: deliveries
        strikes: poison

  - id: b11-forgotten-until-death
    title: Without an ACK timeout, an unacknowledged event is redelivered after a crash
    about: >
      The consumer skips one ACK and is killed on the last event. The restarted consumer receives
      both events.
    clauses: [ACK-1, ACK-3]
    level: extended
    brokers: [pulsar]
    needs: [cumulative_ack, exclusive]
    topology: *topology
    workload: *workload
    workers:
      producer:
        role: producer
      consumer:
        <<: *consumer
        # Attempts are counted per process, so the second process sees this as its first.
        handler: [{of: poison, does: forget_ack, times: 1}]
        options: {}
        client_options: {}
      heir:
        role: consumer
        pattern: inbox
        destination: shop
    phases:
      - {name: forget, start: [consumer, producer], until: {exited: consumer}}
      - {name: inherit, start: [heir], until: drained}
    faults:
      - kill:
          id: sigkill
          when: {worker: consumer, point: before_ack, event: {ordinal: 4}}
          then: stay_dead
          earlier_acks: visible
    checks: *checks
    limits: *limits
    controls:
      - id: cumulative
        defect: wrong_worker
        change:
          subscriptions: {shop: exclusive}
          workers:
            consumer: {handler: [{of: poison, does: forget_ack}, {of: {events: [3]}, does: ack_cumulative}]}
        caught_by: deliveries
        strikes: poison
