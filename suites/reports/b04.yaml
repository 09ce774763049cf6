# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B04: a consumer crash or disconnect reset a message's redelivery count to 0, so it never reached
# its limit. https://github.com/apache/pulsar/issues/18239
kind: suite
property: reports
scenarios:
  - id: b04-killed
    title: The delivery limit for a poison event applies across a consumer crash
    about: >
      One event always fails and should go to the DLQ after four attempts. The consumer is killed
      during the third attempt and restarted. Attempts before the crash must still count.
    clauses: [RTY-1]
    level: extended
    brokers: [pulsar]
    needs: [dead_letter_policy, dead_letter_properties]
    topology: &topology
      partitions: 1
      destinations:
        shop: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload: &workload {events: 4, keys: 2, payload_bytes: 256, poison: [2]}
    workers: &workers
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: client, max_deliveries: 4, on_failure: retry}
        options:
          pulsar: {attempt_backoff_ms: 20}
    phases: &phases
      - {name: flow, start: [consumer, producer], until: drained}
    faults: &kill
      # Only the poison event reaches this failpoint, so the third arrival is its third attempt.
      - kill:
          id: sigkill
          when: {worker: consumer, point: before_nack, event: {arrival: 3}}
          then: restart
    checks: &checks
      - deliveries: {of: poison, count: {at_most: 4}}
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 60, deliveries: 60}
    controls: &controls
      - id: attempts-taken-for-effects
        defect: wrong_expectation
        change:
          checks:
            - deliveries: {of: poison, count: {exactly: 1}}
        caught_by: deliveries
        strikes: poison

  - id: b04-counted
    title: The redelivery count continues after a consumer crash
    about: >
      The consumer is killed during a poison event's third attempt. The client must report
      redelivery counts of 0, 1 and 2, then 3 after the restart.
    clauses: [RTY-1]
    level: extended
    brokers: [pulsar]
    needs: [dead_letter_policy, dead_letter_properties, redelivery_count]
    topology: *topology
    workload: *workload
    workers: *workers
    phases: *phases
    faults: *kill
    checks:
      - redelivery_counts: {of: poison, sequence: [0, 1, 2, 3], resets: {exactly: 0}}
      - deliveries: {of: poison, count: {at_most: 4}}
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      - drained: {}
    limits: *limits
    controls: *controls

  - id: b04-cut
    title: A disconnect does not reset the delivery limit
    about: >
      One event always fails. Instead of a crash, the proxy refuses connections for more than two
      keep-alive intervals.
    clauses: [RTY-1]
    level: extended
    brokers: [pulsar]
    needs: [dead_letter_policy, dead_letter_properties]
    topology: *topology
    workload: *workload
    workers: *workers
    phases: *phases
    faults:
      - cut: {id: link-refused, link: broker, how: refused, begins: {in_phase: flow}, lasts: 12 s}
    checks: *checks
    limits: *limits
    controls: *controls
