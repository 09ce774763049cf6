# yaml-language-server: $schema=../../fixtures/schemas/fragments.schema.json
# Definitions shared by the client profile. Equal server settings let its scenarios share a broker.
kind: fragments
fragments:
  on-kafka: &on-kafka
    partitions: 1
    destinations: {billing: {subscription: shared}}
    server:
      kafka: {group.consumer.session.timeout.ms: 6000, group.consumer.heartbeat.interval.ms: 500}
  on-pulsar: &on-pulsar
    partitions: 1
    destinations: {billing: {subscription: shared}}
    server:
      pulsar: {acknowledgmentAtBatchIndexLevelEnabled: true, maxMessageSize: 102400}
  consumer: &consumer {role: consumer, pattern: inbox, destination: billing}
  no-effect: &no-effect
    id: no-effect
    defect: wrong_worker
    change: {workers: {consumer: {pattern: announce-without-effect}}}
    caught_by: effects
    strikes: all
  client-scenario: &client-scenario
    level: informational
    workers:
      producer: {role: producer}
      consumer: *consumer
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - deliveries: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 400}
    controls: [*no-effect]
