# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Issuing a limited stock of five coupons and rejecting further requests.
kind: suite
property: limited-issue
include: [../fragments/billing.yaml]
scenarios:
  - id: last-one-at-once
    title: Two workers race for the last coupon, and only one issues it
    about: >
      Six users request five coupons through two partitions, each with its own worker. One worker
      pauses in the fifth coupon's transaction while the other takes the sixth request. The second
      worker blocks in the database and then rejects the request.
    clauses: [CON-8]
    level: core
    brokers: [kafka, pulsar]
    needs: [failover]
    topology:
      partitions: 2
      destinations:
        # Gives Pulsar one consumer per partition, as in a Kafka group.
        coupon-issuer: {subscription: failover}
    workload: {events: 6, keys: 1, payload_bytes: 128}
    workers:
      producer:
        role: producer
        publishes: {events: [1, 2, 3, 4, 5]}
        options: {kafka: {publish_partition: 0}, pulsar: {publish_partition: 0}}
      late:
        role: producer
        publishes: {events: [6]}
        options: {kafka: {publish_partition: 1}, pulsar: {publish_partition: 1}}
      # Start in sequence, so that the first consumer gets the first partition.
      first: &issuer
        role: consumer
        pattern: limited-issue
        destination: coupon-issuer
        options: &five {kafka: {stock: 5}, pulsar: {stock: 5}}
      second: *issuer
    phases:
      - {name: first, start: [first], until: {assigned: first}}
      - {name: second, start: [second], until: {assigned: second}}
      - {name: hold, start: [producer], until: {triggered: last-coupon}}
      - {name: late, start: [late], until: drained}
    faults:
      - stall:
          id: last-coupon
          when: {worker: first, point: in_transaction, event: {ordinal: 5}}
          until: another_at_work
    checks:
      - issued: {stock: 5}
      - effects: {of: all, count: {at_most: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      # Both workers read a count of four and write five.
      - id: read-then-write
        defect: wrong_worker
        change: {workers: {first: {pattern: read-then-issue}, second: {pattern: read-then-issue}}}
        caught_by: issued
        strikes: all

  - id: killed-over-a-coupon
    matrix:
      point: [in_transaction, before_ack]
    title: A crash at ${point} neither duplicates nor loses a coupon
    about: >
      Seven users request five coupons. One user asks twice, and the worker is killed at ${point} on
      that request. The issued count and the coupon owners are updated in one transaction, so both
      are correct on redelivery.
    clauses: [CON-8]
    level: core
    brokers: [kafka, pulsar]
    topology: &issuer-alone
      partitions: 1
      destinations:
        coupon-issuer: {subscription: shared}
    workload:
      events: 7
      keys: 1
      payload_bytes: 128
      again: [{event: 3, payload: same}]
    workers:
      producer: {role: producer}
      issuer:
        role: consumer
        pattern: limited-issue
        destination: coupon-issuer
        options:
          # A static member gets its partition back immediately; others wait for the session
          # timeout.
          kafka: {stock: 5, group.instance.id: issuer}
          pulsar: {stock: 5}
        client_options: *no-static-members
    phases:
      - {name: flow, start: [issuer, producer], until: drained}
    faults:
      - kill:
          id: death
          when: {worker: issuer, point: "${point}", event: {ordinal: 3}}
          then: restart
          # Some clients batch ACKs. Wait for earlier ones, or the kill would lose them too.
          earlier_acks: visible
    checks:
      - issued: {stock: 5}
      - effects: {of: all, count: {at_most: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      # The repeated request takes a second coupon, so another user gets none.
      - id: no-inbox
        defect: wrong_worker
        change:
          workers: {issuer: {pattern: issue-without-inbox}}
          faults: {death: {at: before_ack}}
        caught_by: issued
