# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# One node of a cluster loses power.
kind: suite
property: power
include: [../fragments/billing.yaml, ../fragments/cluster.yaml, ../fragments/power.yaml]
scenarios:
  - id: one-broker
    title: Messages, ACKs and dead letters survive a power loss of the Kafka leader
    about: >
      One consumer handles five events, of which one goes to the DLQ. Five more are confirmed, and the
      leader of all topics loses power. Its replicas have everything, so the next consumer gets only
      those five, and the dead letter is still there.
    clauses: [PWR-1]
    level: extended
    brokers: [kafka]
    topology: *cluster-with-dlq
    workload: &workload {events: 10, keys: 5, payload_bytes: 256, poison: [3], marked: [6, 7, 8, 9, 10]}
    workers: &workers
      early: {role: producer, publishes: {events: [1, 2, 3, 4, 5]}}
      late: {role: producer, publishes: {events: [6, 7, 8, 9, 10]}}
      first: &consumer
        <<: *inbox-consumer
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 1, on_failure: retry}
      second: *consumer
    phases: &phases
      - {name: begin, start: [early], until: {exited: early}}
      - {name: handle, start: [first], until: {acknowledged: source}, stop: [first]}
      - {name: publish, start: [late], until: {exited: late}}
      - {name: outage, until: {exited: late}}
      - {name: again, start: [second], until: drained}
    faults:
      - restart: {id: power, target: broker, how: power_loss, in_phase: outage, down_for: 500 ms}
    checks: &checks
      - effects: {of: healthy, count: {exactly: 1}}
      - deliveries: {of: healthy, count: {exactly: 1}}
      - dead_letters: {of: poison, copies: {at_least: 1}, fidelity: payload_and_properties}
      - drained: {}
      - conserved: {}
    limits: *power-limits
    controls: &controls
      - id: announce-without-effect
        defect: wrong_worker
        change: {workers: {second: {pattern: announce-without-effect}}}
        caught_by: effects
        strikes: marked

  - id: one-bookie
    title: Messages, ACKs and dead letters survive a power loss of a bookie
    about: >
      One consumer handles five events, of which one goes to the DLQ. Five more are confirmed, and a
      bookie of the topic's ledger loses power. The topic then moves to a broker that has nothing of it
      in memory. The next consumer gets only those five, and the dead letter is still there.
    clauses: [PWR-1]
    level: extended
    brokers: [pulsar]
    topology: *cluster-with-dlq
    workload: *workload
    workers: *workers
    phases: *phases
    faults:
      - restart: {id: power, target: bookie, how: power_loss, in_phase: outage, down_for: 500 ms}
      - admin: {id: move, action: move_topic, topic: source, after: outage}
    checks: *checks
    limits: *power-limits
    controls: *controls

  - id: last-replica
    title: With eligible leader replicas, a power loss of the last in-sync replica loses nothing
    about: >
      Two replicas confirm twenty messages. One is paused until the leader is the last in sync, which
      then loses power. The controller remembers that the other has every confirmed message, and elects it.
    clauses: [PWR-3]
    level: extended
    brokers: [kafka]
    topology:
      <<: *cluster
      server: {kafka: {eligible.leader.replicas.version: 1}}
      settings: &two-in-sync {kafka: {min.insync.replicas: 2}}
    workload: *twenty-events
    workers:
      producer: {role: producer}
      consumer: *inbox-consumer
    phases: *publish-then-read
    faults: &last-replica
      - restart:
          {id: power, target: broker, how: power_loss, last_in_sync: true, in_phase: outage, down_for: 500 ms}
    checks: *nothing-lost
    limits: *power-limits
    controls:
      - id: no-eligible-leaders
        defect: wrong_setting
        change: {server: &without {kafka: {eligible.leader.replicas.version: 0}}}
        caught_by: effects
        strikes: all

  - id: last-replica-elected
    title: Without eligible leader replicas, the last in-sync replica spreads its loss
    about: >
      The last in-sync replica loses power, comes back without its messages, and leads again. The other
      replica then discards its own copies. This is the default before Kafka 4.1.
    clauses: [PWR-3]
    level: informational
    hazard: true
    brokers: [kafka]
    topology: {<<: *cluster, server: *without, settings: *two-in-sync}
    workload: *one-more-event
    workers: *early-and-late
    phases: *publish-twice
    faults: *last-replica
    checks: *early-one-lost
    limits: *power-limits
    controls:
      - id: synced
        defect: wrong_setting
        change: {server: {kafka: {log.flush.interval.messages: 1}}}
        caught_by: lost
        strikes: unmarked
