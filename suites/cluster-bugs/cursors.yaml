# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Upstream reports of ACKs that a cluster confirmed and then forgot.
kind: suite
property: cluster-bugs
include: [../fragments/billing.yaml, ../fragments/cluster.yaml]
scenarios:
  # https://github.com/apache/pulsar/pull/26474
  - id: batch-acks-after-move
    title: Confirmed ACKs inside a batch survive a move of the topic
    about: >
      Half of a batch is acknowledged, with receipts. The topic moves to another broker, and a second
      consumer must get only the other half.
    clauses: [ACK-1]
    level: extended
    brokers: [pulsar]
    needs: [ack_receipt, batch_index_ack]
    topology:
      <<: *cluster
      # The default from 4.1.
      server: {pulsar: {acknowledgmentAtBatchIndexLevelEnabled: true}}
    workload: {events: 10, keys: 1, payload_bytes: 64, marked: [6, 7, 8, 9, 10]}
    workers:
      producer: {role: producer, options: {pulsar: {batch_size: 10, batch_timeout_ms: 3000}}}
      first:
        <<: *inbox-consumer
        handler: [{of: {events: [10]}, does: crash}, {of: marked, does: forget_ack}]
      second: *inbox-consumer
    phases:
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: half, start: [first], until: {exited: first}}
      - {name: rest, start: [second], until: drained}
    faults:
      - admin: {id: move, action: move_topic, topic: source, after: half}
    checks: &checks
      - not_redelivered: {of: unmarked, since: reported}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
    limits: &limits {deadline_s: 300, deliveries: 200}
    controls: &controls
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            first: {pattern: announce-without-effect}
            second: {pattern: announce-without-effect}
        caught_by: effects
        strikes: all

  # https://github.com/apache/pulsar/pull/25528
  - id: acks-without-bookies
    title: A broker that cannot store an ACK does not confirm it
    about: >
      The broker is set to store each ACK. Two of three bookies crash halfway through the events, and
      the broker is killed after they return. No event whose ACK it confirmed may be redelivered.
    clauses: [ACK-1, ACK-6]
    level: extended
    brokers: [pulsar]
    needs: [ack_receipt]
    topology:
      <<: *cluster
      settings: {pulsar: {persistence: *every-ack-stored}}
      # A periodic flush would store the ACKs later.
      server: {pulsar: {managedLedgerCursorPositionFlushSeconds: 3600}}
    workload: {events: 20, keys: 1, payload_bytes: 64, marked: [20]}
    workers:
      producer: {role: producer}
      first:
        <<: *inbox-consumer
        handler: [{of: marked, does: crash}, {of: unmarked, does: {slow: 700 ms}}]
      second: *inbox-consumer
    phases:
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: outage, start: [first], until: {exited: first}}
      - {name: failover, until: {exited: producer}}
      - {name: rest, start: [second], until: drained}
    faults:
      - restart: {id: bookies, target: bookie, count: 2, how: killed, in_phase: outage, down_for: 12 s}
      - restart: {id: owner, target: broker, how: killed, in_phase: failover, down_for: 1 s}
    checks: *checks
    limits: *limits
    controls: *controls
