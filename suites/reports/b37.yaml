# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B37: an old broker treated a new client's partial batch ACK as an ACK of the whole batch, so
# nacked messages were lost. https://github.com/apache/pulsar/issues/7460
kind: suite
property: reports
scenarios:
  - id: b37-part-of-a-batch
    title: The unacknowledged half of a batch is redelivered
    about: >
      In a batch of ten, events are alternately acknowledged and nacked, and the consumer is killed
      on the last nacked one. The restarted consumer receives the unacknowledged events.
    clauses: [ACK-1]
    level: extended
    brokers: [pulsar]
    needs: [batch_index_ack, nack_delay, negative_ack]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
      # The feature that the old broker in the upstream bug lacked.
      server:
        pulsar: {acknowledgmentAtBatchIndexLevelEnabled: "true"}
    workload: {events: 10, keys: 1, payload_bytes: 256}
    workers:
      producer:
        role: producer
        options:
          pulsar: {batch_size: 10, batch_timeout_ms: 5000}
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        handler: [{of: {every: 2}, does: nack, times: 1}]
        options:
          pulsar: {nack_delay_ms: 500}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - kill:
          id: sigkill
          when: {worker: consumer, point: before_nack, event: {ordinal: 10}}
          then: restart
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - deliveries: {of: struck, count: {at_least: 2}}
      - drained: {}
      - conserved: {}
      - exercised: {feature: batching, of: all, batch_size: 10}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      # Acknowledges without an effect, which simulates the old broker.
      - id: acked-and-not-done
        defect: wrong_worker
        change:
          workers:
            consumer: {pattern: announce-without-effect}
        caught_by: conserved
        strikes: all
