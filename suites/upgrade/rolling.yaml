# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Rolling broker upgrade under traffic.
kind: suite
property: upgrade
include: [../fragments/billing.yaml]
scenarios:
  - id: rolling
    title: A rolling cluster upgrade under traffic loses no event
    about: >
      Each of three brokers restarts with the new version while the other two serve traffic. The new
      feature level is then enabled, and publishing and consuming continue.
    clauses: [ACK-3, PRO-1, VER-1]
    level: extended
    brokers: [kafka]
    topology:
      <<: *one-destination
      nodes: 3
      settings: {kafka: {min.insync.replicas: 2}}
    # Some events are published after all brokers are upgraded.
    workload:
      events: 50
      keys: 5
      payload_bytes: 256
      marked: [46, 47, 48, 49, 50]
    workers:
      # The first broker stops after half of the events are received. From then on, one event every
      # eight seconds keeps traffic flowing during the restarts, which take 95 s on two busy cores.
      early:
        role: producer
        publishes: {events: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25]}
      producer:
        role: producer
        publishes: {events: [26, 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45]}
        options: {kafka: {acks: all, publish_every_ms: 8000}}
      later: {role: producer, publishes: marked, options: {kafka: {acks: all}}}
      consumer:
        <<: *inbox-consumer
    phases:
      - {name: upgrade, start: [consumer, early, producer], until: {exited: producer}}
      - {name: raised, start: [later], until: drained}
    faults:
      - swap: {id: up, target: broker, to: new, how: stopped, in_phase: upgrade, down_for: 1 s}
      - admin: {id: raise, action: raise_features, topic: source, after: upgrade}
    checks:
      - takes_over: {}
      - confirmed: {of: all, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 300, deliveries: 800}
    controls:
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: announce-without-effect}
        caught_by: effects
        strikes: all
