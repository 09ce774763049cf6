# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Cumulative ACKs work only on ordered subscription types.
kind: suite
property: subscriptions
scenarios:
  - id: cumulative-ack
    title: A cumulative ACK covers all earlier messages
    about: >
      Eight events are processed, and only the fifth is acknowledged, cumulatively. On exclusive and
      failover subscriptions, the broker shows the first five as acknowledged and the last three as
      backlog.
    clauses: [ACK-2]
    level: core
    brokers: [pulsar]
    needs: [cumulative_ack, exclusive, failover]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: exclusive}
        search: {subscription: failover}
    # One key, because some clients reorder publishes across keys.
    workload: &workload {events: 8, keys: 1, payload_bytes: 128, marked: [1, 2, 3, 4, 5]}
    workers: &workers
      producer: {role: producer}
      billing: &forgetful
        role: consumer
        pattern: inbox
        destination: billing
        handler:
          - {of: {events: [5]}, does: ack_cumulative}
          - {of: all, does: forget_ack}
      search: {<<: *forgetful, destination: search}
    phases: &phases
      - {name: flow, start: [billing, search, producer], until: faults_done}
    # Wait for the ACK to reach the broker, because most clients only queue it.
    faults: &faults
      - stall:
          id: billing-waits
          when: {worker: billing, point: effect_committed, event: {ordinal: 8}}
          until: {after_ms: 500}
      - stall:
          id: search-waits
          when: {worker: search, point: effect_committed, event: {ordinal: 8}}
          until: {after_ms: 500}
    checks:
      - acknowledged: {of: marked, count: {exactly: 1}}
      - acknowledged: {of: unmarked, count: {exactly: 0}}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
    limits: &limits {deadline_s: 60, deliveries: 40}
    controls:
      - id: on-shared-ones
        defect: wrong_setting
        change: {subscriptions: {billing: shared, search: key_shared}}
        caught_by: acknowledged
        strikes: marked

  - id: cumulative-ack-on-shared
    title: A cumulative ACK has no effect on shared subscription types
    about: >
      On a subscription that distributes messages across consumers, a cumulative ACK acknowledges
      none of the eight events. Some clients reject the call and others report success. The history
      records each client's response.
    clauses: [ACK-2]
    level: core
    brokers: [pulsar]
    needs: [cumulative_ack, shared, key_shared]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
        search: {subscription: key_shared}
    workload: *workload
    workers: *workers
    phases: *phases
    faults: *faults
    checks:
      - acknowledged: {of: all, count: {exactly: 0}}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
    limits: *limits
    controls:
      - id: backlog-shrank
        defect: wrong_expectation
        change:
          checks:
            - acknowledged: {of: all, count: {exactly: 1}}
        caught_by: acknowledged
        strikes: all

  - id: position-is-cumulative
    title: An offset commit covers all earlier records, processed or not
    about: >
      A Kafka consumer group acknowledges only by offset. Seven records are processed without a
      commit, and committing after the eighth acknowledges all of them.
    clauses: [ACK-2]
    level: core
    brokers: [kafka]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
    # `marked` selects the last event, because some clients reorder publishes.
    workload: {events: 8, keys: 4, payload_bytes: 128, marked: [8]}
    workers:
      producer: {role: producer, publishes: unmarked}
      last: {role: producer, publishes: marked}
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        handler: [{of: {events: [1, 2, 3, 4, 5, 6, 7]}, does: forget_ack}]
    phases:
      - {name: flow, start: [consumer, producer], until: {exited: producer}}
      - {name: last, start: [last], until: drained}
    checks:
      - acknowledged: {of: all, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: *limits
    controls:
      - id: only-its-own
        defect: wrong_expectation
        change:
          checks:
            - acknowledged: {of: all, count: {exactly: 0}}
        caught_by: acknowledged
        strikes: all
