# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Consumers in one group or subscription split the events. Each separate group receives all of them.
kind: suite
property: subscriptions
scenarios:
  - id: fan-out-and-share
    title: Each group receives every event, and its consumers split them
    about: >
      Billing and search read one topic as separate groups, billing with two consumers. Every event
      has one effect per group. One billing consumer is killed while processing an event, and the
      other takes over.
    clauses: [SUB-1, CON-1]
    level: core
    brokers: [kafka, pulsar]
    topology:
      partitions: 2
      destinations:
        billing: {subscription: shared}
        search: {subscription: shared}
    workload: {events: 20, keys: 10, payload_bytes: 128}
    workers:
      producer: {role: producer}
      billing:
        role: consumer
        pattern: inbox
        destination: billing
        count: 2
        options:
          # Long enough that a slow consumer keeps its partition until it is killed.
          kafka: {session.timeout.ms: 6000, heartbeat.interval.ms: 300}
        # This client sends no heartbeats while a handler runs, so a busy machine could get it
        # evicted.
        client_options: {kafkajs: {session.timeout.ms: 10000}}
      search: {role: consumer, pattern: inbox, destination: search}
    phases:
      - {name: groups, start: [billing, search], until: {assigned: billing}}
      - {name: flow, start: [producer], until: drained}
    faults:
      - kill:
          id: death
          when: {worker: billing, point: before_ack, event: {ordinal: 7}}
          then: stay_dead
          earlier_acks: visible
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 120}
    controls:
      - id: no-inbox
        defect: wrong_worker
        change: {workers: {billing: {pattern: no-inbox}}}
        caught_by: effects
      # Deduplicates by event id alone, so search skips events that billing has processed.
      - id: id-without-group
        defect: wrong_worker
        change: {workers: {search: {pattern: announce-without-effect}}}
        caught_by: effects
        strikes: all

  - id: groups-are-apart
    title: A stalled group does not block another group
    about: >
      Billing stalls on its first event until search has processed the last one.
    clauses: [CON-7]
    level: core
    brokers: [kafka, pulsar]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
        search: {subscription: shared}
    workload: {events: 20, keys: 10, payload_bytes: 128, marked: [1, 20]}
    workers:
      first: {role: producer, publishes: {events: [1]}}
      producer: {role: producer, publishes: unmarked}
      # Published separately, because some clients reorder publishes.
      last: {role: producer, publishes: {events: [20]}}
      billing: {role: consumer, pattern: inbox, destination: billing}
      search: {role: consumer, pattern: inbox, destination: search}
    phases:
      - {name: stands, start: [billing, search, first], until: {triggered: standstill}}
      - {name: alone, start: [producer], until: {exited: producer}}
      - {name: end, start: [last], until: {triggered: last-event}}
      - {name: rest, until: drained}
    faults:
      - stall:
          id: standstill
          when: {worker: billing, point: received, event: {ordinal: 1}}
          until: {phase: rest}
      - stall:
          id: last-event
          when: {worker: search, point: before_ack, event: {ordinal: 20}}
          until: {after_ms: 3000}
    checks:
      - progress: {of: unmarked, during: standstill, worker: search}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 120}
    controls:
      # Search stalls on its second event for longer than billing does, which simulates coupled
      # groups.
      - id: stands-as-well
        defect: wrong_setting
        change: {faults: {last-event: {at: received, event: {arrival: 2}, until: {after_ms: 10000}}}}
        caught_by: progress
        strikes: unmarked

  - id: one-name-shares
    title: Two services that share a group name each miss events
    about: >
      Billing and search use the same group or subscription by mistake. Even without deduplication,
      every event has only one effect, because each service misses the events that the other
      receives.
    clauses: [SUB-1]
    level: core
    brokers: [kafka, pulsar]
    topology:
      partitions: 2
      destinations:
        billing: {subscription: shared}
    workload: {events: 20, keys: 10, payload_bytes: 128}
    workers:
      producer: {role: producer}
      billing: &unguarded {role: consumer, pattern: no-inbox, destination: billing}
      search: *unguarded
    phases:
      - {name: billing, start: [billing], until: {assigned: billing}}
      - {name: search, start: [search], until: {assigned: search}}
      - {name: flow, start: [producer], until: drained}
    checks:
      - effects: {of: all, count: {exactly: 1}}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      - id: fan-out-was-meant
        defect: wrong_expectation
        change: {checks: [{effects: {of: all, count: {exactly: 2}}}]}
        caught_by: effects
        strikes: all
