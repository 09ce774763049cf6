# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Outbox publish failures: transient, permanent, and in another application's outbox.
kind: suite
property: outbox
include: [../fragments/billing.yaml]
scenarios:
  - id: dead-row
    title: An unpublishable row is parked after three retries without blocking other aggregates
    about: >
      The first row fails to publish, is retried three times and is left for an operator. Later rows
      of its aggregate wait while other aggregates continue. After the fix, the operator requeues it
      and all rows are published in order.
    clauses: [OUT-4]
    level: core
    brokers: [kafka, pulsar]
    topology: *one-destination
    workload: {events: 12, keys: 4, payload_bytes: 128, poison: [1]}
    workers:
      application: {role: application, pattern: outbox}
      relay:
        role: relay
        pattern: status-column
        handler: [{of: poison, does: fail}]
      # The same relay with the failure fixed.
      fixed: {role: relay, pattern: status-column}
      operator: {role: relay, pattern: requeue}
      consumer: *inbox-consumer
    phases:
      - {name: flow, start: [consumer, relay, application], until: {relayed: application}, stop: [relay]}
      - {name: fix, start: [operator], until: {exited: operator}}
      - {name: rest, start: [fixed], until: drained}
    checks:
      - outbox_status: {of: poison, passes: [pending, failed, dead, pending, published], failures: {exactly: 4}}
      - outbox_status: {of: healthy, passes: [pending, published]}
      - announced: {of: all}
      - effects: {of: all, count: {exactly: 1}}
      - order: {by: effect}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 30, deliveries: 80}
    controls:
      # Retries the first row forever and never reaches the others.
      - id: endless-retry
        defect: wrong_worker
        change:
          workers:
            relay: {pattern: endless-retry}
            fixed: {pattern: endless-retry, handler: [{of: poison, does: fail}]}
        caught_by: announced
        strikes: all

  - id: broker-away
    title: Outbox rows are published after a broker outage
    about: >
      After its first row, the relay loses the broker for eight seconds. The next row fails and is
      retried until the broker is reachable.
    clauses: [OUT-4]
    level: core
    brokers: [kafka]
    topology: *one-destination
    # One aggregate, so that the second row cannot overtake a first one that is slow to publish.
    workload: {events: 6, keys: 1, payload_bytes: 128, poison: [2]}
    workers:
      application: {role: application, pattern: outbox}
      relay:
        role: relay
        pattern: status-column
        options:
          # The client reports a timeout up to a second late, still five seconds before the outage
          # ends. With this backoff, the outage takes only two of a row's four attempts.
          kafka: {outbox_batch: 1, attempt_backoff_ms: 3000, message.timeout.ms: 2000, reconnect.backoff.max.ms: 100}
      consumer: *inbox-consumer
    phases:
      - {name: order, start: [application], until: {exited: application}}
      - {name: flow, start: [consumer, relay], until: drained}
    faults:
      - cut:
          id: away
          link: broker
          how: refused
          begins: {at: {worker: relay, point: outbox_published, event: {ordinal: 1}}}
          lasts: 8 s
    checks:
      - outbox_status: {of: poison, passes: [pending, failed, published]}
      - announced: {of: all}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 40}
    controls:
      - id: endless-retry
        defect: wrong_worker
        change:
          workers: {relay: {pattern: endless-retry}}
        caught_by: outbox_status
        strikes: poison

  - id: own-outbox
    title: A stuck outbox does not block another application
    about: >
      Two applications each have an outbox. The first relay is stuck on its first row, and the
      second application's events are still published.
    clauses: [OUT-5]
    level: core
    brokers: [kafka, pulsar]
    topology: *one-destination
    # `marked` selects the first application's events.
    workload: {events: 8, keys: 4, payload_bytes: 128, marked: [1, 2, 3, 4]}
    workers:
      orders: {role: application, pattern: outbox, publishes: marked}
      payments: {role: application, pattern: outbox, publishes: unmarked}
      stuck-relay:
        role: relay
        pattern: endless-retry
        outbox: orders
        handler: [{of: {events: [1]}, does: fail}]
      relay: {role: relay, pattern: status-column, outbox: payments}
      consumer: *inbox-consumer
    phases:
      - {name: stuck, start: [consumer, stuck-relay, orders], until: {exited: orders}}
      - {name: flow, start: [relay, payments], until: {relayed: payments}}
    checks:
      - announced: {of: unmarked}
      - effects: {of: unmarked, count: {exactly: 1}}
      - conserved: {}
    limits: {deadline_s: 30, deliveries: 40}
    controls:
      # In a shared table, the stuck row blocks the second application's rows.
      - id: shared-table
        defect: wrong_worker
        change:
          workers:
            payments: {outbox: orders}
        caught_by: announced
        strikes: unmarked
