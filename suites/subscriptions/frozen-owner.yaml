# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# A key can be reassigned while its previous owner still has an event in flight.
kind: suite
property: subscriptions
include: [../fragments/billing.yaml]
scenarios:
  - id: frozen-owner-of-a-key
    title: A frozen key owner does not overwrite newer state when it resumes
    about: >
      The owner is frozen before writing the effect of a key's first event. The broker reassigns the
      key, and the other consumer processes both of its events. The old owner resumes and skips its
      event. Without an inbox, it would overwrite the newer effect.
    clauses: [SUB-2, SUB-3]
    level: extended
    brokers: [pulsar]
    needs: [key_shared]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: key_shared}
    workload: {events: 2, keys: 1, payload_bytes: 128}
    workers:
      # Publish the second event after the key is reassigned.
      producer: {role: producer, options: {pulsar: {publish_every_ms: 12000}}}
      consumer: {<<: *inbox-consumer, count: 2}
    phases:
      - {name: group, start: [consumer], until: {assigned: consumer}}
      - {name: flow, start: [producer], until: drained}
    faults:
      - freeze:
          id: frozen-owner
          when: {worker: consumer, point: before_effect, event: {ordinal: 1}}
          # The broker reassigns the key after two missed keep-alives, five seconds apart.
          until: {after_ms: 20000}
    checks:
      - deliveries: {of: struck, count: {at_least: 2}}
      - order: {by: effect}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 120, deliveries: 40}
    controls:
      - id: no-inbox
        defect: wrong_worker
        change: {workers: {consumer: {pattern: no-inbox}}}
        caught_by: order
