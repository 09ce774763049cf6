# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B48: the client stores a record's offset on delivery and auto-commits it, so a crash during
# processing loses the record. https://github.com/confluentinc/librdkafka/issues/1122
kind: suite
property: reports
include: [../fragments/billing.yaml]
scenarios:
  - id: b48-commit-after-effect
    title: Committing offsets after the effect prevents loss in a crash
    about: >
      The consumer commits each offset manually after the effect. It is killed with an event's
      transaction open, and the event is redelivered after the restart.
    clauses: [CON-4, CON-2]
    level: extended
    brokers: [kafka]
    needs: [manual_commit]
    topology: &topology
      partitions: 1
      destinations:
        shop: {subscription: shared}
    workload: &workload {events: 20, keys: 5, payload_bytes: 256}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        options:
          # A static member gets its partition back immediately; others wait for the session
          # timeout.
          kafka: {group.instance.id: consumer}
        client_options: *no-static-members
    phases: &phases
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - kill:
          id: sigkill
          when: {worker: consumer, point: in_transaction, event: {ordinal: 10}}
          then: restart
    checks:
      - deliveries: {of: struck, count: {at_least: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 60, deliveries: 100}
    controls:
      # Commits the offset before the handler runs, as auto-commit can.
      - id: ack-then-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: ack-then-effect}
          faults:
            sigkill: {at: ack_visible}
        caught_by: conserved

  - id: b48-auto-commit
    title: Auto-commit does not wait for the handler
    about: >
      The client auto-commits every 200 ms and is killed during an event that takes two seconds.
      Committing that event's offset before the crash is a known deviation.
    clauses: [CON-4]
    level: extended
    brokers: [kafka]
    needs: [auto_commit]
    topology: *topology
    workload: *workload
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        handler: [{of: {events: [10]}, does: {slow: 2 s}, times: 1}]
        options:
          kafka:
            group.instance.id: consumer
            enable.auto.commit: "true"
            auto.commit.interval.ms: 200
        client_options: *no-static-members
    phases: *phases
    faults:
      - kill:
          id: sigkill
          when: {worker: consumer, point: in_transaction, event: {ordinal: 10}}
          then: restart
    checks:
      - effects: {of: unstruck, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: *limits
    controls:
      - id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: announce-without-effect}
        caught_by: conserved
        strikes: all
