# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Every node of the broker loses power. These run only if they are selected.
kind: suite
property: power
include: [../fragments/billing.yaml, ../fragments/cluster.yaml, ../fragments/power.yaml]
scenarios:
  - id: default-settings
    title: Whether a single server keeps a confirmed message through a power loss
    about: >
      One message is confirmed, and the only node loses power. By default, Kafka and a standalone
      Pulsar confirm a message before it is on the disk. The scenario passes whether or not it is
      lost, and says which. With your own server configuration, a loss fails a run of only `power`.
    clauses: [PWR-2]
    level: informational
    hazard: true
    brokers: [pulsar, kafka]
    topology: *one-destination
    workload: *one-more-event
    workers: *early-and-late
    phases: *publish-twice
    faults: *all-nodes-lose-power
    checks: *early-one-lost
    limits: *power-limits
    controls:
      - id: synced
        defect: wrong_setting
        change: {server: *synced}
        caught_by: lost
        strikes: unmarked

  - id: default-cluster
    title: Whether a Kafka cluster keeps a confirmed message through a power loss of all nodes
    about: >
      Three Kafka brokers confirm a message, and lose power together. By default, none has it on its
      disk. The scenario passes whether or not it is lost, and says which.
    clauses: [PWR-2]
    level: informational
    hazard: true
    brokers: [kafka]
    topology: *cluster
    workload: *one-more-event
    workers: *early-and-late
    phases: *publish-twice
    faults: *all-nodes-lose-power
    checks: *early-one-lost
    limits: *power-limits
    controls:
      - id: synced
        defect: wrong_setting
        change: {server: {kafka: {log.flush.interval.messages: 1}}}
        caught_by: lost
        strikes: unmarked

  - id: synced-messages
    title: Confirmed messages survive a power loss of a server that syncs
    about: >
      The server syncs each message before it confirms it, and then loses power. A consumer that starts
      afterwards gets every event.
    clauses: [PWR-2]
    level: informational
    brokers: [pulsar, kafka]
    topology: {<<: *one-destination, server: *synced}
    workload: *twenty-events
    workers: &workers
      producer: {role: producer}
      consumer: *inbox-consumer
    phases: *publish-then-read
    faults: *all-nodes-lose-power
    checks: *nothing-lost
    limits: *power-limits
    controls:
      - id: unsynced
        defect: wrong_setting
        change: {server: *unsynced}
        caught_by: effects
        strikes: all

  - id: synced-acks
    title: Confirmed ACKs survive a power loss of a server that syncs
    about: >
      A consumer acknowledges five events and stops, and the server loses power. The next consumer
      gets none of them again. Syncing the topic alone is not enough: Kafka keeps offsets in another
      topic, and Pulsar by default stores ACKs only once a second.
    clauses: [PWR-2]
    level: informational
    brokers: [pulsar, kafka]
    topology:
      <<: *one-destination
      server: *synced
      settings:
        kafka: {flush.messages: 1}
        pulsar:
          persistence: >-
            {"bookkeeperEnsemble": 1, "bookkeeperWriteQuorum": 1, "bookkeeperAckQuorum": 1,
            "managedLedgerMaxMarkDeleteRate": 0.0}
    # Pulsar stores the first ACK at once. The last event shows that the next consumer reads the topic.
    workload: {events: 6, keys: 1, payload_bytes: 256, marked: [1, 6]}
    workers:
      early: {role: producer, publishes: {events: [1, 2, 3, 4, 5]}}
      late: {role: producer, publishes: {events: [6]}}
      first: *inbox-consumer
      second: *inbox-consumer
    phases:
      - {name: publish, start: [early], until: {exited: early}}
      - {name: handle, start: [first], until: {acknowledged: source}, stop: [first]}
      - {name: outage, until: {exited: early}}
      - {name: again, start: [second, late], until: drained}
    faults: *all-nodes-lose-power
    checks:
      - deliveries: {of: unmarked, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: *power-limits
    controls:
      - id: unsynced-acks
        defect: wrong_setting
        change:
          server:
            kafka: {log.flush.interval.messages: 1000000000}
            pulsar: {managedLedgerCursorPositionFlushSeconds: 3600}
          settings:
            pulsar:
              persistence: >-
                {"bookkeeperEnsemble": 1, "bookkeeperWriteQuorum": 1, "bookkeeperAckQuorum": 1,
                "managedLedgerMaxMarkDeleteRate": 0.001}
        caught_by: deliveries
        strikes: unmarked

  - id: synced-dead-letters
    title: Dead letters survive a power loss of a server that syncs
    about: >
      A consumer publishes a poison event to the DLQ, acknowledges it and stops. The server then loses
      power, and still has the dead letter.
    clauses: [PWR-2]
    level: informational
    brokers: [pulsar, kafka]
    topology:
      <<: *one-destination
      server: *synced
      dead_letter: {topic: created, subscription: created}
    workload: {events: 5, keys: 5, payload_bytes: 256, poison: [3]}
    workers:
      producer: {role: producer}
      consumer:
        <<: *inbox-consumer
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 1, on_failure: retry}
    phases:
      - {name: handle, start: [consumer, producer], until: drained, stop: [consumer]}
      - {name: outage, until: {exited: producer}}
    faults: *all-nodes-lose-power
    checks:
      - dead_letters: {of: poison, copies: {at_least: 1}, fidelity: payload_and_properties}
      - effects: {of: healthy, count: {exactly: 1}}
      - conserved: {}
    limits: *power-limits
    controls:
      - id: unsynced
        defect: wrong_setting
        change: {server: *unsynced}
        caught_by: dead_letters
        strikes: poison

  - id: all-of-a-cluster
    title: A Pulsar cluster keeps confirmed messages through a power loss of all nodes
    about: >
      ZooKeeper, the bookies and the brokers lose power together. Unlike a standalone server, a bookie
      syncs its journal by default.
    clauses: [PWR-2]
    level: informational
    brokers: [pulsar]
    topology: *cluster
    workload: *twenty-events
    workers: *workers
    phases: *publish-then-read
    faults: *all-nodes-lose-power
    checks: *nothing-lost
    limits: *power-limits
    controls:
      - id: unsynced
        defect: wrong_setting
        change: {server: {pulsar: {journalSyncData: false}}}
        caught_by: effects
        strikes: all
