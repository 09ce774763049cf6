# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Publishing to the DLQ and acknowledging the source in one transaction gives exactly one DLQ
# message. Without a transaction, each crash between the two can add a duplicate.
kind: suite
property: dead-letter
include: [../fragments/billing.yaml]
scenarios:
  - id: killed-in-transaction
    title: An uncommitted DLQ message is invisible to read-committed consumers
    about: >
      Three events are rejected. The consumer is killed after writing the second DLQ message, with
      its transaction open. The restarted consumer writes it again. The log has two copies, and a
      read-committed consumer sees one.
    clauses: [DLT-1]
    level: extended
    brokers: [kafka, pulsar]
    needs: [transactions]
    topology:
      <<: *one-destination
      dead_letter: &letters {topic: created, subscription: created}
      server: {pulsar: {transactionCoordinatorEnabled: true}}
    workload: &workload {events: 12, keys: 4, payload_bytes: 256, poison: [4, 7, 10]}
    workers:
      producer:
        role: producer
      consumer: &consumer
        role: consumer
        pattern: inbox
        destination: billing
        handler: [{of: poison, does: fail_for_good}]
        dead_letter: {mode: transaction, max_deliveries: 3, on_failure: retry}
        options:
          kafka: {group.instance.id: consumer}
        client_options: *no-static-members
    phases: &phases
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - kill:
          id: sigkill
          when: {worker: consumer, point: dlq_published, event: {ordinal: 7}}
          then: restart
    checks: &checks
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      # A read-uncommitted consumer also sees the aborted DLQ message.
      - messages: {of: struck, topic: dead_letter, count: {exactly: 2}}
      - deliveries: {of: struck, count: {at_least: 2}}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 60, deliveries: 80}
    controls: &controls
      - id: letter-then-commit
        defect: wrong_worker
        change:
          workers:
            consumer: {dead_letter_mode: application}
        caught_by: dead_letters

  - id: frozen-in-transaction
    title: A consumer that lost its partition cannot commit its DLQ message
    about: >
      A consumer stalls with a DLQ message in an open transaction until another consumer receives
      the event and also writes it to the DLQ. When the first resumes, its transaction is rejected.
    clauses: [DLT-1, LIFE-2]
    level: extended
    brokers: [kafka]
    needs: [transactions, max_poll_interval]
    topology:
      <<: *one-destination
      dead_letter: *letters
    workload: *workload
    workers:
      producer:
        role: producer
      consumer:
        <<: *consumer
        count: 2
        options:
          kafka: {max.poll.interval.ms: 1500, session.timeout.ms: 1500, heartbeat.interval.ms: 300}
    phases: *phases
    faults:
      - freeze:
          id: frozen
          when: {worker: consumer, point: dlq_published, event: {ordinal: 7}}
          until: {percent_of_ack_timeout: 400}
    checks:
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      # Each further rebalance can abort another copy, which a read-committed consumer never sees.
      - messages: {of: struck, topic: dead_letter, count: {at_least: 2}}
      - deliveries: {of: struck, count: {at_least: 2}}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: *limits
    controls: *controls
