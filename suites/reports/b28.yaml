# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B28: the client computes a delayed message's delivery time from its own clock. Clock skew makes
# the message arrive immediately or far too late. https://github.com/apache/pulsar/issues/13567
kind: suite
property: reports
scenarios:
  - id: b28-clock-behind
    title: A 2 s retry delay is honoured when the consumer's clock is behind
    about: >
      The consumer's clock is one minute behind. It sends each event to the retry topic once with a
      two-second delay, and the runner measures the actual delay.
    clauses: [RTY-4]
    level: extended
    brokers: [pulsar]
    needs: [retry_topic]
    topology: &topology
      partitions: 1
      destinations:
        shop: {subscription: shared}
    workload: &workload {events: 10, keys: 5, payload_bytes: 256}
    workers: &workers
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        handler: [{of: all, does: {reconsume_later: 2 s}, times: 1}]
    phases: &phases
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - skew: {id: clock, worker: consumer, by_s: -60}
    checks: &checks
      - gaps: {of: all, between: first_two, at_least_ms: 2000, at_most_ms: 4000}
      - effects: {of: all, count: {exactly: 1}}
    limits: &limits {deadline_s: 120, deliveries: 60}
    controls: &controls
      - id: expected-much-later
        defect: wrong_expectation
        change:
          checks:
            - gaps: {of: all, between: first_two, at_least_ms: 600000}
        caught_by: gaps
        strikes: all

  - id: b28-clock-ahead
    title: A 2 s retry delay is honoured when the consumer's clock is ahead
    about: >
      The consumer's clock is one minute ahead. Events sent to the retry topic must not arrive a
      minute late.
    clauses: [RTY-4]
    level: extended
    brokers: [pulsar]
    needs: [retry_topic]
    topology: *topology
    workload: *workload
    workers: *workers
    phases: *phases
    faults:
      - skew: {id: clock, worker: consumer, by_s: 60}
    checks: *checks
    limits: *limits
    controls: *controls
