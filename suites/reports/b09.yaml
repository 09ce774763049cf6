# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B09: a dead letter policy implicitly enabled a 30 s ACK timeout, so slower handlers received their
# events twice. https://github.com/apache/pulsar/issues/8484
kind: suite
property: reports
scenarios:
  - id: b09-no-timeout-behind-the-back
    title: A dead letter policy does not enable an ACK timeout
    about: >
      Two consumers with a dead letter policy and no ACK timeout take 35 s per event. Each event has
      one delivery and one effect, and the DLQ stays empty.
    clauses: [LIFE-2]
    level: extended
    brokers: [pulsar]
    needs: [dead_letter_policy]
    topology:
      partitions: 1
      destinations:
        shop: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload: {events: 2, keys: 2, payload_bytes: 256}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        # No deduplication, so a redelivery produces a second effect.
        pattern: no-inbox
        destination: shop
        count: 2
        # The 30 s timeout is built into the client and cannot be shortened.
        handler: [{of: all, does: {slow: 35 s}}]
        dead_letter: {mode: client, max_deliveries: 3, on_failure: retry}
        options:
          pulsar: {receiver_queue: 1}
        client_options: {pulsar: {flow_permits: 1}}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - deliveries: {of: all, count: {exactly: 1}}
      - dead_letters: {of: all, copies: {exactly: 0}, fidelity: id}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 150, deliveries: 40}
    controls:
      # Redelivers each event once, as the timeout in the upstream bug did.
      - id: given-back-once
        defect: wrong_worker
        change:
          workers:
            consumer:
              handler: [{of: all, does: nack, times: 1}]
        caught_by: deliveries
        strikes: all
