# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B51: when a handler failed, the client committed the offsets of all earlier records even though
# auto-commit was disabled. https://github.com/tulios/kafkajs/issues/782
kind: suite
property: reports
include: [../fragments/billing.yaml]
scenarios:
  - id: b51-failure-commits-nothing
    title: A handler failure does not acknowledge earlier events
    about: >
      A consumer buffers events for a later write and has acknowledged none when the fifth fails. It
      is killed during the retry, and the next consumer receives all of them.
    clauses: [CON-4]
    level: extended
    brokers: [kafka]
    needs: [manual_commit]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
    # Here `poison` selects the events that are only buffered.
    workload: {events: 10, keys: 5, payload_bytes: 256, poison: [1, 2, 3, 4]}
    workers:
      producer:
        role: producer
      gatherer:
        role: consumer
        # The buffer exists only in memory.
        pattern: announce-without-effect
        destination: shop
        handler:
          - {of: poison, does: forget_ack}
          - {of: {events: [5]}, does: fail}
        options: &static
          # A static member gets its partition back immediately; others wait for the session
          # timeout.
          kafka: {group.instance.id: consumer}
        client_options:
          kafkajs: {<<: *kafkajs-no-static-member, retry_by: client}
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        options: *static
        client_options: *no-static-members
    phases:
      - {name: gather, start: [gatherer, producer], until: faults_done}
      - {name: flow, start: [consumer], until: drained}
    faults:
      - kill:
          id: sigkill
          # The second delivery of the fifth event.
          when: {worker: gatherer, point: received, event: {arrival: 6}}
          then: stay_dead
    checks:
      - conserved: {}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      # Acknowledges buffered events, as the client in the upstream bug did.
      - id: acknowledged
        defect: wrong_worker
        change:
          workers:
            gatherer: {handler: [{of: {events: [5]}, does: fail}]}
        caught_by: conserved
        strikes: poison
