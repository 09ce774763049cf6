# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# The built-in scenario that adds a partition changes broker settings, so `--cluster` excludes it.
kind: suite
property: permissions
scenarios:
  - id: added-partition
    title: A group reads a partition that is added while it is stopped
    about: Adding the partition needs the Alter permission on the topic.
    clauses: [SUB-4]
    level: informational
    brokers: [kafka]
    topology:
      partitions: 1
      destinations: {billing: {subscription: shared}}
    workload: {events: 6, keys: 1, payload_bytes: 128, marked: [1, 2, 3]}
    workers:
      producer: {role: producer, publishes: marked}
      consumer: {role: consumer, pattern: inbox, destination: billing}
      later: {role: producer, publishes: unmarked, options: {kafka: {publish_partition: 1}}}
    phases:
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: before, start: [consumer], until: {acknowledged: source}, stop: [consumer]}
      - {name: more, start: [later], until: {exited: later}}
      - {name: after, start: [consumer], until: drained}
    faults:
      - admin: {id: grow, action: add_partition, topic: source, after: before}
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
    limits: {deadline_s: 30, deliveries: 400}
    controls:
      - id: no-effect
        defect: wrong_worker
        change: {workers: {consumer: {pattern: announce-without-effect}}}
        caught_by: effects
        strikes: all
