# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# A redrive starts with a canary batch, and redriven events may be older than the current state.
kind: suite
property: redrive
include: [../fragments/billing.yaml]
scenarios:
  - id: pilot-fails
    title: A failed canary batch stops the redrive
    about: >
      Twelve events are in the DLQ, and the consumer is not fixed. The redriver republishes ten,
      which fail again. It then stops and leaves the last two in the DLQ.
    clauses: [RDR-2]
    level: core
    brokers: [pulsar, kafka]
    topology: &with-letters
      <<: *one-destination
      dead_letter: {topic: created, subscription: created}
    workload:
      events: 12
      keys: 4
      payload_bytes: 128
      poison: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]
      marked: [11, 12]
    workers:
      producer: {role: producer, publishes: unmarked}
      # Published separately, because some clients reorder publishes.
      last: {role: producer, publishes: marked}
      consumer: &broken
        <<: *inbox-consumer
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 1, on_failure: retry}
      still-broken: *broken
      redriver:
        role: redriver
        pattern: keep-id
        destination: billing
        redrive: {pilot: 10, rate_per_s: 200}
        options: {pulsar: {pilot_deadline_ms: 500}, kafka: {pilot_deadline_ms: 500}}
    phases:
      - {name: publish, start: [consumer, producer], until: {exited: producer}}
      - {name: fail, start: [last], until: dead_lettered, stop: [consumer]}
      - {name: pilot, start: [still-broken, redriver], until: drained, stop: [redriver]}
    faults:
      # Gives the redriver six seconds to evaluate its canary batch and possibly send the rest. The
      # phase cannot wait for its exit instead, because it keeps running in the negative controls.
      - stall:
          id: time-for-more
          when: {worker: still-broken, point: before_ack, event: {arrival: 10}}
          until: {after_ms: 6000}
    checks:
      - gives_up: {worker: redriver, of: marked}
      - deliveries: {of: marked, count: {exactly: 1}}
      - effects: {of: marked, count: {exactly: 0}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      - id: pilot-passes
        defect: wrong_worker
        change:
          workers:
            still-broken: {handler: []}
            # Keeps the canary batch from timing out on a busy machine.
            redriver: {options: {pulsar: {pilot_deadline_ms: 60000}, kafka: {pilot_deadline_ms: 60000}}}
          # Makes the phase last until the last two events have arrived.
          faults: {time-for-more: {event: {arrival: 12}, until: {after_ms: 1}}}
        caught_by: deliveries
        strikes: marked
      - id: no-pilot
        defect: wrong_worker
        change:
          workers:
            redriver: {pattern: no-pilot}
            # Prevents an endless loop between the DLQ and the redriver.
            still-broken: {handler: [{of: poison, does: fail, times: 1}]}
        caught_by: gives_up
        strikes: marked

  - id: late-letters
    title: A redriven event does not overwrite newer state
    about: >
      The first events of two entities are in the DLQ, and newer events have been processed. The
      redriven events arrive last, and the read model keeps the newest state.
    clauses: [RDR-2]
    level: core
    brokers: [kafka, pulsar]
    topology:
      partitions: 1
      destinations:
        read-model: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload: {events: 8, keys: 4, payload_bytes: 128, poison: [1, 2], marked: [1, 2, 5, 6]}
    workers:
      producer: {role: producer}
      consumer:
        role: consumer
        pattern: snapshot
        destination: read-model
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 1, on_failure: retry}
      fixed: {role: consumer, pattern: snapshot, destination: read-model}
      redriver:
        role: redriver
        pattern: keep-id
        destination: read-model
        redrive: {pilot: 10, rate_per_s: 200}
    phases:
      - {name: fail, start: [consumer, producer], until: dead_lettered, stop: [consumer]}
      - {name: fix, start: [fixed, redriver], until: redriven}
    checks:
      - agrees: {}
      - order: {by: effect}
      - effects: {of: all, count: {at_most: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      - id: last-arrival-wins
        defect: wrong_worker
        change: {workers: {fixed: {pattern: last-arrival}}}
        caught_by: agrees
        strikes: marked
