# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Brokers, bookies and ZooKeeper go down and return.
kind: suite
property: cluster
include: [../fragments/billing.yaml, ../fragments/cluster.yaml]
scenarios:
  - id: bookie-lost
    title: A confirmed publish survives the loss of a bookie
    about: >
      The topic moves to a broker that has none of its messages in memory. A bookie of their ledger
      is killed before a consumer subscribes. The consumer gets every event while that bookie is down.
    clauses: [PRO-1]
    level: extended
    brokers: [pulsar]
    topology: *cluster
    workload: {events: 20, keys: 5, payload_bytes: 256}
    workers:
      producer: {role: producer}
      consumer: *inbox-consumer
    phases:
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: read, start: [consumer], until: drained}
    faults:
      - admin: {id: move, action: move_topic, topic: source, after: publish}
      - restart:
          id: bookie
          target: bookie
          how: killed
          in_phase: read
          at: {worker: consumer, frame: {pulsar: Flow}, which: {nth: 1}}
          down_for: 20 s
    checks:
      - confirmed: {of: all, count: {exactly: 1}}
      - progress: {of: all, during: bookie}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 300, deliveries: 600}
    controls:
      # With one copy of each message, the consumer gets none until the bookie is back.
      - id: one-copy
        defect: wrong_setting
        change:
          settings:
            pulsar:
              persistence: '{"bookkeeperEnsemble": 1, "bookkeeperWriteQuorum": 1, "bookkeeperAckQuorum": 1}'
        caught_by: progress
        strikes: all

  - id: two-bookies-stopped
    title: Consumers go on after two of three bookies stop and return
    about: >
      Both bookies of the topic's ledger stop under traffic, so the broker can neither write nor
      open another ledger. After they return, every event is published and has one effect.
    clauses: [LIFE-1, ACK-3]
    level: extended
    brokers: [pulsar]
    topology: *cluster
    workload: &workload {events: 60, keys: 5, payload_bytes: 256}
    workers: &workers
      # Slow enough to still be publishing when the nodes are down.
      producer: {role: producer, options: {pulsar: {<<: *patient, publish_every_ms: 200}}}
      consumer: *inbox-consumer
    phases: &phases
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - restart: {id: outage, target: bookie, count: 2, how: stopped, in_phase: flow, down_for: 3 s}
    checks: &checks
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: *limits
    controls: &controls
      - id: announce-without-effect
        defect: wrong_worker
        change: {workers: {consumer: {pattern: announce-without-effect}}}
        caught_by: effects
        strikes: all

  - id: all-brokers-restarted
    title: Consumers go on after all brokers restart
    about: >
      All three brokers are killed under traffic, and started again. Every event has one effect,
      regardless of redeliveries.
    clauses: [LIFE-1, ACK-3]
    level: extended
    brokers: [pulsar]
    topology: *cluster
    workload: *workload
    workers: *workers
    phases: *phases
    faults:
      - restart: {id: outage, target: broker, count: 3, how: killed, in_phase: flow, down_for: 1 s}
    checks: *checks
    limits: *limits
    controls: *controls
