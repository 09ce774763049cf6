# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B95: a tool removed a batch from the DLQ before republishing it, and lost the batch when cancelled
# in between. https://github.com/Carael/CrossBusExplorer/issues/64
kind: suite
property: reports
include: [../fragments/billing.yaml]
scenarios:
  - id: b95-redrive-killed
    title: A redriver crash loses no DLQ message
    about: >
      Twelve DLQ messages are redriven after a fix, and the redriver is killed after the fourth.
      Each message is either republished or still in the DLQ. A second run completes the redrive,
      and each event has one effect.
    clauses: [RDR-3]
    level: extended
    brokers: [kafka, pulsar]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload:
      events: 20
      keys: 5
      payload_bytes: 256
      poison: [2, 4, 5, 7, 8, 10, 11, 13, 14, 16, 17, 19]
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 2, on_failure: retry}
        options:
          pulsar: {attempt_backoff_ms: 20}
          kafka: {attempt_backoff_ms: 20}
      # The same consumer with its handler fixed.
      fixed:
        role: consumer
        pattern: inbox
        destination: shop
      redriver:
        role: redriver
        pattern: keep-id
        destination: shop
        redrive: {pilot: 10, rate_per_s: 200}
        options:
          # A static member gets its partition back immediately; others wait for the session
          # timeout.
          kafka: {group.instance.id: redriver}
        client_options: *no-static-members
    phases:
      - {name: fail, start: [consumer, producer], until: dead_lettered, stop: [consumer]}
      - {name: fix, start: [fixed, redriver], until: redriven}
    faults:
      - kill:
          id: sigkill
          when: {worker: redriver, point: redriven, event: {arrival: 4}}
          then: restart
    checks:
      - conserved: {}
      - redrive_known: {of: poison}
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
    limits: {deadline_s: 90, deliveries: 200}
    controls:
      # Killed after the broker records the DLQ message's ACK and before the message is republished.
      - id: ack-before-republish
        defect: wrong_worker
        change:
          workers:
            redriver: {pattern: ack-before-republish}
          faults:
            sigkill: {at: ack_visible}
        caught_by: conserved
