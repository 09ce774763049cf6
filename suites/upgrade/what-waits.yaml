# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Compares broker state before and after an upgrade. A same-version restart shows which differences
# are caused by the restart alone.
kind: suite
property: upgrade
include: [../fragments/billing.yaml]
scenarios:
  - id: what-waits
    title: Backlog and DLQ survive an upgrade and rollback without duplicate writes
    about: >
      A consumer crashes and leaves a backlog, two DLQ messages and, on Pulsar, gaps in its ACKs.
      The broker changes version while idle. Its state must be unchanged, and a second consumer
      processes the rest.
    clauses: [ACK-3, DLQ-1, VER-1]
    level: extended
    brokers: [pulsar, kafka]
    topology: &with-letters
      partitions: 1
      destinations:
        billing: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
      settings:
        pulsar:
          messageTTL: 86400
          backlogQuota: '{"limitSize": 1000000000, "policy": "producer_request_hold"}'
        kafka: {retention.ms: 86400000, max.message.bytes: 500000}
    workload: &workload {events: 40, keys: 5, payload_bytes: 256, poison: [3, 8]}
    workers: &workers
      producer:
        role: producer
      first:
        <<: *inbox-consumer
        handler:
          # Fail on the first attempt, because the consumer would be killed before a nacked event
          # returns.
          - {of: poison, does: fail_for_good}
          - {of: {events: [5, 9, 13]}, does: forget_ack}
          - {of: {events: [25]}, does: crash}
        dead_letter: &letters {mode: application, max_deliveries: 2, on_failure: retry}
      second:
        <<: *inbox-consumer
        handler: [{of: poison, does: fail}]
        dead_letter: *letters
    phases: &phases
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: half, start: [first], until: {exited: first}}
      - {name: upgrade, until: {exited: producer}}
      - {name: rollback, until: {exited: producer}}
      - {name: rest, start: [second], until: drained}
    faults: &faults
      - swap: &up {id: up, target: broker, to: new, how: stopped, in_phase: upgrade, down_for: 1 s}
      - swap: {<<: *up, id: back, to: old, in_phase: rollback}
    checks: &checks
      - takes_over: {}
      - survives: {during: up}
      - survives: {during: back}
      - dead_letters: &each-letter {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      - effects: &each-effect {of: healthy, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 240, deliveries: 400}
    controls: &controls
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            first: {pattern: announce-without-effect}
            second: {pattern: announce-without-effect}
        caught_by: effects
        strikes: healthy

  - id: standalone-with-zookeeper
    title: A standalone Pulsar with ZooKeeper keeps its backlog and DLQ through a rollback
    about: >
      As in `what-waits`, but the server keeps its metadata in an embedded ZooKeeper instead of
      RocksDB. The old version must take the data back, also on a path where it refuses RocksDB files.
    clauses: [ACK-3, DLQ-1, VER-1]
    level: extended
    brokers: [pulsar]
    topology:
      <<: *with-letters
      settings: {pulsar: {messageTTL: 86400}}
      server: {pulsar: {standalone.metadataStore: zookeeper}}
    workload: *workload
    workers: *workers
    phases: *phases
    faults: *faults
    checks: *checks
    limits: *limits
    controls: *controls

  - id: what-waits-in-one-version
    title: Backlog and DLQ survive a same-version restart
    about: >
      The broker restarts with a backlog and no version change. Any difference found here is
      unrelated to upgrades.
    clauses: [ACK-3, DLQ-1]
    level: extended
    brokers: [pulsar, kafka]
    topology: *with-letters
    workload: *workload
    workers: *workers
    phases:
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: half, start: [first], until: {exited: first}}
      - {name: restart, until: {exited: producer}}
      - {name: rest, start: [second], until: drained}
    faults:
      - restart: {id: again, target: broker, how: stopped, in_phase: restart, down_for: 1 s}
    checks:
      - survives: {during: again}
      - dead_letters: *each-letter
      - effects: *each-effect
      - drained: {}
      - conserved: {}
    limits: *limits
    controls: *controls

  - id: what-is-compacted
    title: A compacted topic keeps only the newest message per key across an upgrade and rollback
    about: >
      All events are processed, and the topic is compacted. After an upgrade and a rollback, no
      retained message is missing and no removed message has reappeared.
    clauses: [ACK-3, VER-1]
    level: extended
    brokers: [pulsar, kafka]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
      settings:
        # Without retention, the first restart would delete fully acknowledged messages.
        pulsar: {retention: '{"retentionTimeInMinutes": 60, "retentionSizeInMB": 100}'}
        # The active segment is not compacted. The last event arrives late enough to get its own
        # segment.
        kafka: {cleanup.policy: compact, segment.ms: 100, min.cleanable.dirty.ratio: 0.01}
      server:
        kafka: {log.cleaner.backoff.ms: "100"}
    workload: {events: 40, keys: 5, payload_bytes: 256, marked: [40]}
    workers:
      producer: {role: producer, publishes: unmarked}
      later: {role: producer, publishes: marked}
      consumer: *inbox-consumer
    phases:
      - {name: publish, start: [consumer, producer], until: {exited: producer}}
      - {name: handle, until: {acknowledged: source}}
      - {name: last, start: [later], until: drained, stop: [consumer]}
      - {name: compacted, until: {exited: later}}
      - {name: upgrade, until: {exited: later}}
      - {name: rollback, until: drained}
    faults:
      - admin: {id: compact, action: compact, topic: source, after: last}
      - swap: *up
      - swap: {<<: *up, id: back, to: old, in_phase: rollback}
    checks:
      - takes_over: {}
      - survives: {during: up}
      - survives: {during: back}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: *limits
    controls:
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: announce-without-effect}
        caught_by: effects
        strikes: all

  - id: no-way-back
    title: Raising the feature level prevents a rollback without losing data
    about: >
      The broker is upgraded and its feature level is raised. The old version then refuses to start
      on the data and logs the reason. The new version restarts with nothing lost.
    clauses: [ACK-3, VER-1]
    level: extended
    brokers: [kafka]
    topology:
      <<: *with-letters
      settings: {kafka: {retention.ms: 86400000}}
    workload: *workload
    workers: *workers
    phases:
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: half, start: [first], until: {exited: first}}
      - {name: upgrade, until: {exited: producer}}
      - {name: rollback, until: {exited: producer}}
      - {name: rest, start: [second], until: drained}
    faults:
      - swap: *up
      - admin: {id: raise, action: raise_features, topic: source, after: upgrade}
      - swap: {<<: *up, id: back, to: old, in_phase: rollback, expects: refuses}
    checks:
      - takes_over: {}
      - survives: {during: up}
      - survives: {during: back}
      - effects: *each-effect
      - drained: {}
      - conserved: {}
    limits: *limits
    controls: *controls
