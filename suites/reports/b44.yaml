# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B44: after a broker restart, a multi-topic consumer permanently stopped reading some topics while
# appearing healthy. https://github.com/streamnative/pulsar-rs/issues/375
kind: suite
property: reports
scenarios:
  - id: b44-broker-killed
    title: Every partition resumes after a broker crash
    about: >
      The broker is killed and restarted while a consumer reads four partitions. The backlog of
      every partition is delivered.
    clauses: [SUB-4]
    level: extended
    brokers: [pulsar]
    topology: &topology
      partitions: 4
      destinations:
        shop: {subscription: shared}
    workload: &workload {events: 80, keys: 20, payload_bytes: 256}
    workers: &workers
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        # Slow enough to still be consuming when the broker goes down.
        handler: [{of: all, does: {slow: 100 ms}}]
        options:
          pulsar: {receiver_queue: 10}
        client_options: {pulsar: {flow_permits: 5}}
    phases: &phases
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - restart: {id: broker-gone, target: broker, how: killed, in_phase: flow, down_for: 2 s}
    checks: &checks
      - drained: {}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
    limits: &limits {deadline_s: 180, deliveries: 400}
    controls: &controls
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: announce-without-effect}
        caught_by: effects
        strikes: all

  - id: b44-broker-stopped
    title: Every partition resumes after a graceful broker restart
    about: >
      The broker shuts down gracefully, disconnects its clients and restarts. The backlog of every
      partition is delivered.
    clauses: [SUB-4]
    level: extended
    brokers: [pulsar]
    topology: *topology
    workload: *workload
    workers: *workers
    phases: *phases
    faults:
      - restart: {id: broker-gone, target: broker, how: stopped, in_phase: flow, down_for: 2 s}
    checks: *checks
    limits: *limits
    controls: *controls
