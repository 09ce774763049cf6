# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Row selection and message format in an outbox relay.
kind: suite
property: outbox
include: [../fragments/billing.yaml]
scenarios:
  - id: late-commit
    title: An outbox row that commits late is still published
    about: >
      One application writes a row and leaves its transaction open. Another keeps writing and
      rejects one order, and all of its rows are published. The first transaction then commits with
      a lower row id.
    clauses: [OUT-7]
    level: core
    brokers: [kafka, pulsar]
    topology: *one-destination
    # `marked` selects the event of the open transaction.
    workload: {events: 8, keys: 4, payload_bytes: 128, marked: [1]}
    workers:
      early: {role: application, pattern: outbox, publishes: marked}
      late:
        role: application
        pattern: outbox
        publishes: unmarked
        outbox: early
        handler: [{of: {events: [4]}, does: fail}]
      relay: {role: relay, pattern: status-column, outbox: early}
      consumer: *inbox-consumer
    phases:
      - {name: open, start: [consumer, relay, early], until: {triggered: long-open}}
      - {name: overtaken, start: [late], until: {relayed: late}}
      - {name: closed, until: drained}
    faults:
      - stall:
          id: long-open
          when: {worker: early, point: in_transaction, event: {ordinal: 1}}
          until: {phase: closed}
    checks:
      - announced: {of: all}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 30, deliveries: 40}
    controls:
      - id: last-seen-id
        defect: wrong_worker
        change:
          workers: {relay: {pattern: last-seen-id}}
        caught_by: announced

  - id: envelope
    title: An outbox message wraps the original payload in an envelope
    about: >
      Each message carries the event id and type, the aggregate type and id, and a timestamp. Its
      value is the order's JSON, without double encoding. Its outbox row is written in the same
      transaction as the order.
    clauses: [OUT-2, OUT-6]
    level: core
    brokers: [kafka, pulsar]
    topology: *one-destination
    workload: {events: 6, keys: 2, payload_bytes: 128, marked: [1, 3, 5]}
    workers:
      application: {role: application, pattern: outbox}
      relay: {role: relay, pattern: status-column}
      consumer: *inbox-consumer
    phases:
      - {name: flow, start: [consumer, relay, application], until: drained}
    checks:
      - envelope:
          of: all
          carries:
            ce_id: original_id
            ce_type: {text: order.placed}
            ce_aggregatetype: {text: order}
            ce_aggregateid: any
            ce_time: {seconds_after: 0}
      - envelope: {of: marked, carries: {ce_aggregateid: {text: k-1}}}
      - envelope: {of: unmarked, carries: {ce_aggregateid: {text: k-2}}}
      - announced: {of: all}
    limits: {deadline_s: 60, deliveries: 40}
    controls:
      - id: json-in-json
        defect: wrong_worker
        change:
          workers: {relay: {pattern: json-in-json}}
        caught_by: envelope
        strikes: all
      # No crash occurs here. The check detects the use of two transactions.
      - id: outbox-apart
        defect: wrong_worker
        change:
          workers: {application: {pattern: outbox-apart}}
        caught_by: announced
        strikes: all
