# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B53: a handler that exceeds the poll interval silently loses its partition. Another member
# processes the same record and duplicates the effect.
# https://github.com/fede1024/rust-rdkafka/issues/264
kind: suite
property: reports
scenarios:
  - id: b53-slow-handler
    title: Exceeding the poll interval causes a rebalance but no duplicate write
    about: >
      One of two consumers keeps an event's transaction open for longer than the maximum poll
      interval. The group rebalances, and the other consumer also receives the event.
    clauses: [CON-4, INB-2, LIFE-2]
    level: extended
    brokers: [kafka]
    needs: [max_poll_interval]
    topology: &topology
      partitions: 2
      destinations:
        shop: {subscription: shared}
    workload: &workload {events: 20, keys: 10, payload_bytes: 256}
    workers: &workers
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        count: 2
        options:
          kafka: {max.poll.interval.ms: 1500, session.timeout.ms: 1500, heartbeat.interval.ms: 300}
        # These clients have no poll interval limit. A frozen process also stops sending heartbeats.
        client_options:
          franz-go: {max.poll.interval.ms: null}
          kafkajs: {max.poll.interval.ms: null}
    phases: &phases
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - stall:
          id: late
          when: {worker: consumer, point: in_transaction, event: {ordinal: 3}}
          until: received_elsewhere
    checks: &checks
      - overlap: {of: struck}
      - deliveries: {of: struck, count: {at_least: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
      - exercised: {feature: rebalance, of: struck}
    limits: &limits {deadline_s: 60, deliveries: 200}
    controls:
      - id: unguarded
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: unguarded}
          # Use the last event, because events queued behind it would also time out.
          faults:
            late: {event: {ordinal: 20}}
        caught_by: effects

  - id: b53-frozen
    title: A frozen process causes a rebalance but no duplicate write
    about: >
      One of two consumers is frozen, including its timers and heartbeats. It resumes after the
      other consumer receives the event.
    clauses: [CON-4, INB-2, LIFE-2]
    level: extended
    brokers: [kafka]
    topology: *topology
    workload: *workload
    workers: *workers
    phases: *phases
    faults:
      - freeze:
          id: late
          when: {worker: consumer, point: in_transaction, event: {ordinal: 3}}
          until: received_elsewhere
    checks: *checks
    limits: *limits
    controls:
      - id: unguarded
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: unguarded}
        caught_by: effects
