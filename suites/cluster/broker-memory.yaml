# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# State that exists only in the memory of a topic's owner, and what an application can rely on instead.
kind: suite
property: cluster
include: [../fragments/billing.yaml, ../fragments/cluster.yaml]
scenarios:
  - id: confirmed-acks-lost
    title: The inbox absorbs confirmed ACKs that are lost with the owner
    about: >
      A broker confirms each ACK at once, but stores the cursor only at intervals. It is killed after
      it has confirmed twenty ACKs. The next owner redelivers 19 of those events, and each keeps one effect.
    clauses: [INB-1, ACK-3]
    level: extended
    brokers: [pulsar]
    needs: [ack_receipt]
    topology:
      <<: *cluster
      # The defaults are one store a second, and a flush every minute. Either could happen to fall
      # between the last ACK and the kill.
      server:
        pulsar:
          managedLedgerDefaultMarkDeleteRateLimit: 0.001
          managedLedgerCursorPositionFlushSeconds: 3600
    # The first ACK is stored at once.
    workload: {events: 20, keys: 5, payload_bytes: 256, marked: [1]}
    workers:
      producer: {role: producer}
      first: *inbox-consumer
      second: *inbox-consumer
    phases:
      - {name: handle, start: [first, producer], until: drained, stop: [first]}
      - {name: failover, until: {exited: producer}}
      - {name: again, start: [second], until: drained}
    faults:
      - restart: {id: owner, target: broker, how: killed, in_phase: failover, down_for: 1 s}
    checks:
      - deliveries: {of: unmarked, count: {at_least: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 300, deliveries: 200}
    controls:
      - id: no-inbox
        defect: wrong_worker
        change: {workers: {first: {pattern: no-inbox}, second: {pattern: no-inbox}}}
        caught_by: effects
        strikes: unmarked
      - id: every-ack-stored
        defect: wrong_setting
        change: {settings: {pulsar: {persistence: *every-ack-stored}}}
        caught_by: deliveries
        strikes: unmarked

  - id: redelivery-count-resets
    title: A change of owner resets the redelivery count, so a limit of four deliveries gives seven
    about: >
      A poison event should go to the DLQ after four deliveries. The topic's owner stops after the
      third. The next owner counts from zero, so the handler gets the event four more times.
    clauses: [RTY-1]
    level: extended
    brokers: [pulsar]
    needs: [dead_letter_policy, dead_letter_properties, negative_ack, redelivery_count]
    topology: *cluster-with-dlq
    workload: &workload {events: 1, keys: 1, payload_bytes: 128, poison: [1]}
    workers:
      producer: {role: producer}
      consumer:
        <<: *inbox-consumer
        handler: [{of: poison, does: fail}]
        dead_letter: &limit-of-four {mode: client, max_deliveries: 4, on_failure: retry}
    phases: &phases
      - {name: flow, start: [consumer, producer], until: dead_lettered}
      - {name: rest, until: drained}
    faults: &after-third-delivery
      - restart:
          id: owner
          target: broker
          how: stopped
          in_phase: flow
          at: {worker: consumer, frame: {pulsar: Message}, which: {nth: 4}}
          down_for: 1 s
    checks:
      - redelivery_counts: {of: poison, sequence: [0, 1, 2, 0, 1, 2, 3]}
      - dead_letters: &dead-lettered {of: poison, copies: {at_least: 1}, fidelity: payload_and_properties}
      - drained: {}
      - conserved: {}
    limits: *limits
    controls:
      # This worker keeps the count in its database.
      - id: counted-by-the-application
        defect: wrong_worker
        change: {workers: {consumer: {dead_letter_mode: application}}}
        caught_by: redelivery_counts
        strikes: poison

  - id: retry-topic-keeps-count
    title: A retry topic keeps the attempt count across a change of owner
    about: >
      The attempt count is a property of each message in the retry topic. The owner stops after the
      third delivery, and the event still goes to the DLQ after the fourth.
    clauses: [RTY-2]
    level: extended
    brokers: [pulsar]
    needs: [dead_letter_policy, dead_letter_properties, nack_delay, negative_ack, retry_topic]
    topology:
      <<: *cluster-with-dlq
      # Keeps the acknowledged messages of the retry topic, so that they can be counted.
      settings: {pulsar: {retention: '{"retentionTimeInMinutes": 60, "retentionSizeInMB": -1}'}}
    workload: *workload
    workers:
      producer: {role: producer}
      consumer:
        <<: *inbox-consumer
        handler: [{of: poison, does: {reconsume_later: 1 s}}]
        dead_letter: *limit-of-four
        options: {pulsar: {nack_delay_ms: 1000}}
    phases: *phases
    faults: *after-third-delivery
    checks:
      - deliveries: {of: poison, count: {at_most: 4}}
      - messages: {of: poison, topic: retry, count: {at_least: 3}}
      - dead_letters: *dead-lettered
      - drained: {}
      - conserved: {}
    limits: *limits
    controls:
      - id: plain-nack
        defect: wrong_worker
        change: {workers: {consumer: {handler: [{of: poison, does: nack}]}}}
        caught_by: deliveries
        strikes: poison
