# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: subscriptions
include: [../fragments/billing.yaml]
scenarios:
  - id: second-is-refused
    title: An exclusive subscription rejects a second consumer
    about: >
      One consumer owns an exclusive subscription. A second tries to subscribe, is rejected and
      exits. Each event is delivered once, to the first consumer.
    clauses: [SUB-2]
    level: core
    brokers: [pulsar]
    needs: [exclusive]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: exclusive}
    workload: {events: 8, keys: 4, payload_bytes: 128}
    workers:
      producer: {role: producer}
      first: *inbox-consumer
      second:
        <<: *inbox-consumer
        # By default, this client retries forever.
        client_options: {pulsar: {operation_max_retries: 0}}
    phases:
      - {name: one, start: [first], until: {assigned: first}}
      # The wait also ends if the consumer exits.
      - {name: two, start: [second], until: {assigned: second}}
      - {name: flow, start: [producer], until: drained}
    checks:
      - gives_up: {worker: second, of: all}
      - deliveries: {of: all, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      - id: shared
        defect: wrong_setting
        change: {subscriptions: {billing: shared}}
        caught_by: gives_up
        strikes: all
      - id: drops-its-work
        defect: wrong_worker
        change: {workers: {first: {handler: [{of: all, does: fail, times: 1}]}}}
        caught_by: deliveries
        strikes: all
      - id: announce-without-effect
        defect: wrong_worker
        change: {workers: {first: {pattern: announce-without-effect}}}
        caught_by: effects
        strikes: all
