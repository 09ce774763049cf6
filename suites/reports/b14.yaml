# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B14: batched messages went to the DLQ even though they were acknowledged on the last allowed
# attempt. https://github.com/apache/pulsar/issues/26125
kind: suite
property: reports
scenarios:
  - id: b14-acked-is-not-dead
    title: An event acknowledged on its last attempt does not go to the DLQ
    about: >
      In a batch of ten, seven events are acknowledged on the first attempt and the rest on the
      third, which is the last allowed. The DLQ stays empty, even after another ACK timeout.
    clauses: [ACK-1]
    level: extended
    brokers: [pulsar]
    needs: [ack_timeout, batch_index_ack, dead_letter_policy]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
      server:
        pulsar: {acknowledgmentAtBatchIndexLevelEnabled: "true"}
    # `poison` selects the events that are acknowledged only on the last attempt.
    workload:
      events: 10
      keys: 1
      payload_bytes: 256
      poison: [8, 9, 10]
      again:
        - {event: 1, payload: same}
        - {event: 2, payload: same}
        - {event: 3, payload: same}
        - {event: 4, payload: same}
        - {event: 5, payload: same}
        - {event: 6, payload: same}
        - {event: 7, payload: same}
    workers:
      producer:
        role: producer
        publishes: once
        options:
          pulsar: {batch_size: 10, batch_timeout_ms: 5000}
      again:
        role: producer
        publishes: again
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        handler:
          - {of: poison, does: forget_ack, times: 2}
          - {of: healthy, does: ok, times: 1}
          # Process the duplicates in sequence, so that a client still tracking the batch times out.
          - {of: healthy, does: {slow: 0.3 × ack_timeout}}
        dead_letter: {mode: client, max_deliveries: 3, on_failure: retry}
        options:
          # The timeout covers the whole batch, which a new consumer handles slowly.
          pulsar: {ack_timeout_ms: 4000}
        client_options: {pulsar-client-python: {ack_timeout_ms: 10000}}
    phases:
      - {name: batch, start: [consumer, producer], until: drained}
      - {name: one-timeout-later, start: [again], until: drained}
    checks:
      - dead_letters: {of: all, copies: {exactly: 0}, fidelity: id}
      - deliveries: {of: poison, count: {exactly: 3}}
      - deliveries: {of: healthy, count: {exactly: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
      - exercised: {feature: batching, of: all, batch_size: 10}
    limits: {deadline_s: 90, deliveries: 80}
    controls:
      - id: never-acknowledged
        defect: wrong_worker
        change:
          workers:
            consumer:
              # Except for the duplicates.
              handler: [{of: all, does: forget_ack, times: 3}]
        caught_by: dead_letters
        strikes: all
