# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B66: under the new group protocol, a client fetched offsets with a stale epoch, treated the error
# as "no offset" and skipped records. https://github.com/platformatic/kafka/issues/267
kind: suite
property: reports
scenarios:
  - id: b66-members-come-and-go
    title: Rebalances under the new group protocol skip no records
    about: >
      Three consumers share six partitions. Three times, a consumer is killed and restarted. The
      group rebalances each time, and every event has its effect.
    clauses: [SUB-4, CON-4]
    level: extended
    brokers: [kafka]
    needs: [consumer_protocol]
    topology:
      partitions: 6
      destinations:
        shop: {subscription: shared}
      # Under this protocol, the session timeout is a broker setting.
      server:
        kafka:
          group.consumer.session.timeout.ms: "1500"
          group.consumer.heartbeat.interval.ms: "300"
    workload: {events: 120, keys: 24, payload_bytes: 256}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        count: 3
        handler: [{of: all, does: {slow: 20 ms}}]
        options:
          kafka: {group.protocol: consumer}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - kill:
          id: leaves
          when: {worker: consumer, point: before_effect, event: {arrival: 10}}
          then: restart
      - kill:
          id: leaves-again
          when: {worker: consumer, point: before_effect, event: {arrival: 40}}
          then: restart
      - kill:
          id: leaves-once-more
          when: {worker: consumer, point: before_effect, event: {arrival: 70}}
          then: restart
    checks:
      - conserved: {}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - exercised: {feature: rebalance, of: struck}
    limits: {deadline_s: 90, deliveries: 600}
    controls:
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: announce-without-effect}
        caught_by: conserved
        strikes: all
