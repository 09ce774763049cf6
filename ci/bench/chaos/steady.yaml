# The workers of `ackproof chaos --batch 500` without faults. measure.py sets the event count.
kind: suite
property: bench
scenarios:
  - id: steady
    brokers: [kafka, pulsar]
    topology: {partitions: 4, destinations: {work: {subscription: failover}}}
    workload: {events: EVENTS, keys: 256, payload_bytes: 128}
    workers:
      producer:
        role: producer
        options:
          kafka: {publish_window: 5000, linger.ms: 20}
          pulsar: {publish_window: 5000, batch_size: 250, batch_timeout_ms: 20}
      consumer:
        pattern: inbox
        options:
          kafka: {batch_events: 500, report: deliveries, fetch.queue.backoff.ms: 10, queued.min.messages: 10000}
          pulsar: {batch_events: 500, report: deliveries}
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - order: {by: first_effect}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 600, deliveries: DELIVERIES}
    controls:
      - id: two-effects
        defect: wrong_expectation
        change: {checks: [{effects: {of: all, count: {exactly: 2}}}]}
        caught_by: effects
        strikes: all
