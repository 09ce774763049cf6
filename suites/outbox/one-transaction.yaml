# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Crashes at each failpoint test that an order and its outbox row commit atomically.
kind: suite
property: outbox
include: [../fragments/billing.yaml]
scenarios:
  - id: one-transaction
    title: An order and its event are committed atomically
    about: >
      The application is killed before, during and after the transaction that places an order, and
      it rejects one order. Events are published for exactly the committed orders.
    clauses: [OUT-1, OUT-2]
    level: core
    brokers: [kafka, pulsar]
    topology: *one-destination
    workload: {events: 12, keys: 4, payload_bytes: 128, poison: [2]}
    workers:
      application:
        role: application
        pattern: outbox
        handler: [{of: poison, does: fail}]
      relay: {role: relay, pattern: status-column}
      consumer: *inbox-consumer
    phases:
      - {name: flow, start: [consumer, relay, application], until: drained}
    faults:
      - kill:
          id: before
          when: {worker: application, point: before_effect, event: {ordinal: 4}}
          then: restart
      - kill:
          id: within
          when: {worker: application, point: in_transaction, event: {ordinal: 7}}
          then: restart
      - kill:
          id: behind
          when: {worker: application, point: effect_committed, event: {ordinal: 10}}
          then: restart
    checks:
      - announced: {of: all}
      - effects: {of: poison, count: {exactly: 0}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      # Each crash leaves an event without an order.
      - id: publish-then-save
        defect: wrong_worker
        change:
          workers: {application: {pattern: publish-then-save, handler: []}}
          faults: {behind: {at: in_transaction}}
          checks: [{effects: {of: poison, count: {exactly: 1}}}]
        caught_by: announced
      # Each crash leaves an order without an event.
      - id: save-then-publish
        defect: wrong_worker
        change:
          workers: {application: {pattern: save-then-publish}}
          faults:
            before: {at: effect_committed}
            within: {at: effect_committed}
        caught_by: announced
      - id: never-refused
        defect: wrong_worker
        change:
          workers: {application: {handler: []}}
        caught_by: effects
        strikes: poison

  - id: without-outbox
    title: Without an outbox, a crash loses an order's event
    about: >
      The application saves each order and then publishes its event. It is killed between the two
      steps, so the order exists and its event is permanently lost.
    clauses: [OUT-1]
    level: core
    brokers: [kafka, pulsar]
    topology: *one-destination
    workload: {events: 6, keys: 3, payload_bytes: 128}
    workers:
      application: {role: application, pattern: save-then-publish}
      relay: {role: relay, pattern: status-column}
      consumer: *inbox-consumer
    phases:
      - {name: flow, start: [consumer, relay, application], until: drained}
    faults:
      - kill:
          id: death
          when: {worker: application, point: effect_committed, event: {ordinal: 3}}
          then: restart
    checks:
      - lost: {of: struck}
    hazard: true
    limits: {deadline_s: 60, deliveries: 40}
    controls:
      # With an outbox nothing is lost, so the check that expects a loss must fail.
      - id: with-outbox
        defect: wrong_worker
        change:
          workers: {application: {pattern: outbox}}
        caught_by: lost
