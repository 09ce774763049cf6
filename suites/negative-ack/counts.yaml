# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Whether a consumer crash resets the attempt count depends on where the count is stored.
kind: suite
property: negative-ack
include: [../fragments/billing.yaml]
scenarios:
  - id: retry-topic-counts-on
    title: The retry topic's attempt count survives a consumer crash
    about: >
      Three events go to the retry topic for three seconds, with the attempt count in a message
      property. The consumer is killed meanwhile. The restarted consumer continues the count and
      sends each event to the DLQ after its third delivery.
    clauses: [RTY-2]
    level: core
    brokers: [pulsar]
    needs: [dead_letter_policy, dead_letter_properties, nack_delay, negative_ack, retry_topic]
    topology: &with-letters
      <<: *one-destination
      dead_letter: {topic: created, subscription: created}
    # One key, so that every client publishes the event of the crash last.
    workload: {events: 6, keys: 1, payload_bytes: 128, poison: [1, 3, 5]}
    workers:
      producer: {role: producer}
      consumer:
        <<: *inbox-consumer
        handler:
          - {of: poison, does: {reconsume_later: 3 s}}
          - {of: {events: [6]}, does: {slow: 500 ms}}
        dead_letter: {mode: client, max_deliveries: 3, on_failure: retry}
        options: {pulsar: {nack_delay_ms: 3000}}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - kill:
          id: death
          when: {worker: consumer, point: before_ack, event: {ordinal: 6}}
          then: restart
          earlier_acks: visible
    checks:
      - deliveries: {of: poison, count: {exactly: 3}}
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      - effects: {of: healthy, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 90, deliveries: 80}
    controls:
      # The nack count exists only in broker memory and resets when the consumer disconnects.
      - id: plain-nack
        defect: wrong_worker
        change:
          workers:
            consumer: {handler: [{of: poison, does: nack}, {of: {events: [6]}, does: {slow: 500 ms}}]}
        caught_by: deliveries
        strikes: poison

  - id: redelivery-count-begins-anew
    title: The broker's redelivery count is not durable
    about: >
      An event is nacked, and its redelivery count rises. After a crash, the restarted consumer sees
      a first delivery again, so this count cannot enforce a retry limit.
    clauses: [RTY-1]
    level: core
    brokers: [pulsar]
    needs: [negative_ack, redelivery_count]
    topology: *one-destination
    workload: {events: 4, keys: 2, payload_bytes: 128, poison: [2]}
    workers:
      producer: {role: producer}
      consumer:
        <<: *inbox-consumer
        handler: [{of: poison, does: nack, times: 3}]
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - kill:
          id: death
          when: {worker: consumer, point: before_nack, event: {arrival: 3}}
          then: restart
    checks:
      - redelivery_counts: {of: poison, resets: {at_least: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      - id: count-goes-on
        defect: wrong_expectation
        change: {checks: [{redelivery_counts: {of: poison, resets: {exactly: 0}}}]}
        caught_by: redelivery_counts
        strikes: poison

  - id: dependency-away
    title: The retry budget survives a five-second database outage
    about: >
      The database is unavailable for five seconds. With five seconds between attempts, the retries
      outlast the outage and no healthy event goes to the DLQ.
    clauses: [RTY-4]
    level: extended
    brokers: [pulsar]
    needs: [dead_letter_policy, dead_letter_properties, negative_ack]
    topology: *with-letters
    workload: {events: 3, keys: 3, payload_bytes: 128}
    workers:
      producer: {role: producer}
      consumer:
        <<: *inbox-consumer
        dead_letter: {mode: client, max_deliveries: 3, on_failure: retry}
        options: {pulsar: {attempt_backoff_ms: 5000}}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - restart:
          id: outage
          target: database
          how: killed
          in_phase: flow
          at: {worker: consumer, frame: {postgres: Statement}, which: {event: 1}}
          down_for: 5 s
    checks:
      - dead_letters: {of: all, copies: {exactly: 0}, fidelity: id}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 120, deliveries: 60}
    controls:
      - id: no-waits
        defect: wrong_setting
        change: {workers: {consumer: {options: {pulsar: {attempt_backoff_ms: 0}}}}}
        caught_by: dead_letters
        strikes: all
