# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# An upstream report of brokers that did not recover from the expiry of their ZooKeeper sessions.
# https://github.com/apache/pulsar/pull/24932
kind: suite
property: cluster-bugs
include: [../fragments/billing.yaml, ../fragments/cluster.yaml]
scenarios:
  - id: session-expired
    title: Brokers with the extensible load manager serve clients again after their sessions expire
    about: >
      ZooKeeper is cut off under traffic for longer than its sessions last. The brokers must register
      again, and every event must have one effect.
    clauses: [LIFE-1]
    level: extended
    brokers: [pulsar]
    topology:
      <<: *cluster
      server:
        pulsar:
          loadManagerClassName: org.apache.pulsar.broker.loadbalance.extensions.ExtensibleLoadManagerImpl
    workload: {events: 60, keys: 5, payload_bytes: 256}
    workers:
      producer: {role: producer, options: {pulsar: {<<: *patient, publish_every_ms: 1000}}}
      consumer: *inbox-consumer
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - restart:
          id: zookeeper
          target: zookeeper
          how: isolated
          in_phase: flow
          at: {worker: producer, frame: {pulsar: Send}, which: {nth: 5}}
          down_for: 12 s
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 300, deliveries: 600}
    controls:
      - id: announce-without-effect
        defect: wrong_worker
        change: {workers: {consumer: {pattern: announce-without-effect}}}
        caught_by: effects
        strikes: all
