# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Rolling upgrades of a Pulsar cluster: the bookies and then the brokers, one at a time. The rollback
# takes the reverse order.
kind: suite
property: upgrade
include: [../fragments/billing.yaml, ../fragments/cluster.yaml]
scenarios:
  - id: cluster-under-traffic
    title: A cluster's rolling upgrade and rollback under traffic lose no event
    about: >
      Five events a second are published and consumed while each of three bookies and three brokers
      is upgraded, and then while each is rolled back. Every event has one effect.
    clauses: [ACK-3, VER-1]
    level: extended
    brokers: [pulsar]
    needs: [streamed_workload]
    topology:
      <<: *cluster
      settings: {pulsar: {retention: '{"retentionTimeInMinutes": -1, "retentionSizeInMB": -1}'}}
    # The traffic ends after the last restart. These events would last for 20 minutes.
    workload: {events: 6000, keys: 5, payload_bytes: 256}
    workers:
      producer: {role: producer, options: {pulsar: *patient}}
      consumer: *inbox-consumer
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - swap: &up-in-flow {id: up, target: broker, to: new, how: stopped, in_phase: flow, down_for: 1 s}
      - swap: {<<: *up-in-flow, id: back, to: old}
    checks:
      - takes_over: {}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
      - load: {rate: 5}
    limits: {deadline_s: 600, deliveries: 50000}
    controls:
      - id: announce-without-effect
        defect: wrong_worker
        change: {workers: {consumer: {pattern: announce-without-effect}}}
        caught_by: effects
        strikes: all

  - id: cluster-backlog
    title: Backlog, ACK holes, DLQ, schema and policies survive a cluster's upgrade and rollback
    about: >
      A consumer crashes and leaves a backlog, two DLQ messages and gaps in its ACKs. The topic has a
      schema and policies of its own. All must be unchanged after the upgrade and after the rollback,
      and a second consumer processes the rest.
    clauses: [ACK-3, DLQ-1, VER-1]
    level: extended
    brokers: [pulsar]
    topology:
      <<: *cluster-with-dlq
      settings:
        pulsar:
          messageTTL: 86400
          topic/maxUnackedMessagesOnConsumer: 500
          topic/retention: '{"retentionTimeInMinutes": 60, "retentionSizeInMB": -1}'
          topic/schema: '{"type": "STRING", "schema": "", "properties": {"owner": "billing"}}'
    workload: {events: 40, keys: 5, payload_bytes: 256, poison: [3, 8]}
    workers:
      producer: {role: producer}
      first:
        <<: *inbox-consumer
        handler:
          - {of: poison, does: fail_for_good}
          - {of: {events: [5, 9, 13]}, does: forget_ack}
          - {of: {events: [25]}, does: crash}
        dead_letter: &dead-letter {mode: application, max_deliveries: 2, on_failure: retry}
      second:
        <<: *inbox-consumer
        handler: [{of: poison, does: fail}]
        dead_letter: *dead-letter
    phases: &idle-upgrade
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: half, start: [first], until: {exited: first}}
      - {name: upgrade, until: {exited: producer}}
      - {name: rollback, until: {exited: producer}}
      - {name: rest, start: [second], until: drained}
    faults: &up-and-back
      - swap: &up {id: up, target: broker, to: new, how: stopped, in_phase: upgrade, down_for: 1 s}
      - swap: {<<: *up, id: back, to: old, in_phase: rollback}
    checks:
      - takes_over: {}
      - survives: {during: up}
      - survives: {during: back}
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 600, deliveries: 4000}
    controls:
      - &no-effects
        id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            first: {pattern: announce-without-effect}
            second: {pattern: announce-without-effect}
        caught_by: effects
        strikes: healthy

  - id: cluster-delayed-messages
    title: Delayed messages survive a cluster's upgrade and rollback, and are not delivered early
    about: >
      A consumer sends some events to the retry topic with a delay of three minutes, and crashes. The
      cluster is upgraded and rolled back. A second consumer gets those events when they are due.
    clauses: [RTY-4, VER-1]
    level: extended
    brokers: [pulsar]
    needs: [retry_topic]
    topology: *cluster
    workload: {events: 30, keys: 5, payload_bytes: 256, marked: [2, 5, 8, 11, 14, 17, 20]}
    workers:
      producer: {role: producer}
      first:
        <<: *inbox-consumer
        handler:
          - {of: marked, does: {reconsume_later: 180 s}, times: 1}
          # Its ACKs for the delayed events reach the broker before the crash.
          - {of: {events: [24]}, does: {slow: 1 s}}
          - {of: {events: [25]}, does: crash}
      second:
        <<: *inbox-consumer
        # The client subscribes to the retry topic only if a handler rule uses it.
        handler: [{of: {events: [29]}, does: {reconsume_later: 100 ms}, times: 1}]
    phases: *idle-upgrade
    faults: *up-and-back
    checks:
      - takes_over: {}
      - survives: {during: up}
      - survives: {during: back}
      # Slightly less than the delay, to allow for timing error on a busy machine.
      - gaps: {of: marked, between: first_two, at_least_ms: 175000}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: *limits
    controls: [{<<: *no-effects, strikes: all}]

  - id: cluster-deduplication
    title: Producer deduplication survives a cluster's upgrade and rollback
    about: >
      Early in the upgrade and in the rollback, the proxy drops the acknowledgment of a publish. The
      producer sends that message again to the topic's next owner, which must not store a second copy.
    clauses: [PRO-2, PRD-3, VER-1]
    level: extended
    brokers: [pulsar]
    needs: [idempotent_producer]
    topology:
      <<: *cluster
      # With two brokers, the rollback always moves the topic from the new version to the old one.
      nodes: 2
      settings: {pulsar: {deduplication: true}}
    workload:
      events: 60
      keys: 5
      payload_bytes: 256
      marked: [
        31, 32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45,
        46, 47, 48, 49, 50, 51, 52, 53, 54, 55, 56, 57, 58, 59, 60]
    workers:
      producer:
        role: producer
        publishes: unmarked
        options: {pulsar: &slow-and-patient {producer_name: shop, operation_timeout_ms: 600000, publish_every_ms: 4000}}
      later:
        role: producer
        publishes: marked
        # Some clients count from zero again, so under the same name these would be duplicates.
        options: {pulsar: {<<: *slow-and-patient, producer_name: market}}
      consumer: *inbox-consumer
    # The consumer starts last, so that no restart causes a redelivery.
    phases:
      - {name: upgrade, start: [producer], until: {exited: producer}}
      - {name: rollback, start: [later], until: {exited: later}}
      - {name: handle, start: [consumer], until: drained}
    faults:
      - frame: &drop {id: unconfirmed, worker: producer, frame: {pulsar: SendReceipt}, which: {nth: 3}, action: drop}
      - frame: {<<: *drop, id: later-unconfirmed, worker: later}
      - swap: {<<: *up, at: {worker: producer, frame: {pulsar: Send}, which: {nth: 3}}}
      - swap: {<<: *up, id: back, to: old, in_phase: rollback, at: {worker: later, frame: {pulsar: Send}, which: {nth: 3}}}
    checks:
      - takes_over: {}
      - deliveries: {of: all, count: {exactly: 1}}
      - confirmed: {of: all, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
    limits: *limits
    controls:
      - id: without-deduplication
        defect: wrong_setting
        change: {settings: {pulsar: {deduplication: false}}}
        caught_by: deliveries
