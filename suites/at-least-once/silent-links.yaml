# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Partial network failures, such as half-open connections and one-way traffic loss.
kind: suite
property: at-least-once
include: [../fragments/billing.yaml]
scenarios:
  - id: half-open
    title: An ACK sent on a half-open connection causes a redelivery
    about: >
      The connections close on the broker side only. The worker commits the effect, and its ACK is
      lost. Once the worker sees the disconnect, the event is redelivered and deduplicated.
    clauses: [ACK-6, LIFE-1]
    level: extended
    brokers: [pulsar, kafka]
    topology: *one-destination
    # One event only: a slow start can also expire a session and cause redeliveries unrelated to the
    # fault.
    workload: &one-event {events: 1, keys: 1, payload_bytes: 256}
    workers: &workers
      producer:
        role: producer
      consumer:
        <<: *inbox-consumer
        options:
          # Shorter than the network fault, so the group rebalances without this member.
          kafka: {session.timeout.ms: 3000, heartbeat.interval.ms: 500}
    phases: &phases
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - cut:
          id: believed-in
          link: broker
          how: half_open
          begins: {at: {worker: consumer, point: in_transaction, event: {ordinal: 1}}}
          lasts: 4 s
    checks: &checks
      # The negative control proves the redelivery: without an inbox, the event has two effects.
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 60, deliveries: 100}
    controls: &controls
      - id: no-inbox
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: no-inbox}
        caught_by: effects

  - id: silent-to-broker
    title: The broker times out a silent consumer before its ACK arrives
    about: >
      Traffic from the worker is blocked for longer than the broker's liveness timeout, so the event
      is redelivered. Neither the late ACK nor the redelivery changes the result.
    clauses: [ACK-6, LIFE-1]
    level: extended
    brokers: [pulsar, kafka]
    topology: *one-destination
    workload: *one-event
    workers: *workers
    phases: *phases
    faults:
      - cut:
          id: unheard
          link: broker
          how: silent_to_server
          begins: {at: {worker: consumer, point: in_transaction, event: {ordinal: 1}}}
          # Pulsar closes the connection after two keep-alive intervals, which are 5 s each here.
          lasts: 12 s
    checks: *checks
    limits: *limits
    controls: *controls

  - id: database-cut
    title: A database disconnect during a transaction loses no event
    about: >
      The database connection drops after the effect is written and before it is committed. The
      worker does not acknowledge, and commits the effect on a later delivery.
    clauses: [ACK-3]
    level: extended
    brokers: [pulsar, kafka]
    topology: *one-destination
    workload: &workload {events: 10, keys: 5, payload_bytes: 256}
    workers: *workers
    phases: *phases
    faults:
      - cut:
          id: no-database
          link: database
          how: refused
          begins: {at: {worker: consumer, point: in_transaction, event: {ordinal: 10}}}
          lasts: 1 s
    checks: *checks
    limits: *limits
    controls:
      # Marks the event as processed before writing the effect, so the effect is lost.
      - id: inbox-before
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: inbox-before}
        caught_by: effects

  - id: black-hole
    title: A network stall shorter than the keep-alive timeout causes no redelivery
    about: >
      Traffic between the worker and the broker stops in both directions for two seconds. The
      connection and the ACK survive. In the negative control, the stall exceeds the broker's
      timeout and the event is redelivered.
    clauses: [LIFE-1]
    level: extended
    brokers: [pulsar, kafka]
    topology: *one-destination
    workload: *workload
    workers:
      producer:
        role: producer
      consumer:
        <<: *inbox-consumer
        options:
          kafka: {session.timeout.ms: 8000, heartbeat.interval.ms: 1000}
    phases: *phases
    faults:
      - cut:
          id: silence
          link: broker
          how: silent
          begins: {at: {worker: consumer, point: in_transaction, event: {ordinal: 10}}}
          lasts: 2 s
    checks:
      - deliveries: {of: all, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: *limits
    controls:
      - id: longer-than-the-keep-alive
        defect: wrong_setting
        change:
          faults:
            silence: {lasts: 12 s}
        caught_by: deliveries

  - id: slow-link
    title: Consumption continues over a slow network
    about: >
      Under traffic, the proxy throttles all broker connections and forwards data in 1,000-byte
      chunks. The last events are processed before the fault is healed.
    clauses: [LIFE-1]
    level: extended
    brokers: [pulsar, kafka]
    topology: *one-destination
    # `marked` selects the last events.
    workload: {events: 20, keys: 5, payload_bytes: 50000, marked: [17, 18, 19, 20]}
    workers:
      producer:
        role: producer
        client_options: {rdkafka: {batch.num.messages: 1}}
      consumer:
        <<: *inbox-consumer
        handler: [{of: all, does: {slow: 50 ms}}]
        # Prefetched messages must not count as progress.
        options: {pulsar: {receiver_queue: 1}}
        client_options:
          pulsar: {flow_permits: 1}
          rdkafka: {queued.min.messages: 1, fetch.queue.backoff.ms: 10, fetch.message.max.bytes: 50000}
          kafka-clients: {max.partition.fetch.bytes: 50000}
    phases: *phases
    faults:
      - cut:
          id: slow
          link: broker
          how: {slow: {bytes_per_s: 1000000, piece_bytes: 1000}}
          begins: {in_phase: flow}
          lasts: 8 s
    checks:
      - progress: {of: marked, during: slow}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: *limits
    controls:
      - id: silent
        defect: wrong_setting
        change:
          faults:
            slow: {how: silent}
        caught_by: progress
        strikes: marked
