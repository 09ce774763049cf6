# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: redrive
include: [../fragments/billing.yaml]
scenarios:
  - id: interrupted
    title: An interrupted redrive resumes from its recorded progress
    about: >
      Twelve events go to the DLQ. After the fix, a redriver starts with a verified canary batch of
      ten and is killed after the fourth message. A second run completes the redrive, and each event
      has one effect.
    clauses: [RDR-2, RDR-3]
    level: core
    brokers: [pulsar, kafka]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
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
        destination: billing
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 2, on_failure: retry}
        options:
          pulsar: {attempt_backoff_ms: 20}
          kafka: {attempt_backoff_ms: 20}
      # The same consumer with its handler fixed.
      fixed:
        role: consumer
        pattern: inbox
        destination: billing
      redriver:
        role: redriver
        pattern: keep-id
        destination: billing
        redrive: {pilot: 10, rate_per_s: 4}
        options:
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
      # The redriver waits 250 ms between the last two.
      - redrive_known: {of: poison, growth: {pilot: 10, at_most_per_s: 5}}
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      - deliveries: {of: poison, count: {at_least: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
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
      # Expects one message per second from the restart on, but the actual rate is at least four.
      # Eight messages leave a margin of six seconds, which a slow machine does not use up.
      - id: slower-than-it-is
        defect: wrong_expectation
        change: {checks: [{redrive_known: {of: poison, growth: {pilot: 4, at_most_per_s: 1}}}]}
        caught_by: redrive_known
        strikes: poison
