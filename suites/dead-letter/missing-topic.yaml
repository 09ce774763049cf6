# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: dead-letter
scenarios:
  - id: missing-topic
    title: A missing DLQ topic blocks the poison event without losing it
    about: >
      One event fails, and the DLQ topic does not exist. The DLQ publish is rejected, and the
      committed offset does not pass the event. Processing resumes once the topic is created.
    clauses: [DLT-2]
    level: core
    brokers: [kafka]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
      dead_letter: {topic: absent, subscription: absent}
    # One poison event, so that the first DLQ publish hits the missing topic.
    workload: {events: 12, keys: 4, payload_bytes: 256, poison: [4]}
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: billing
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 3, on_failure: retry}
        options:
          kafka: {attempt_backoff_ms: 20}
        # By default, clients take 30 seconds or more to report a missing topic.
        client_options:
          rdkafka: &librdkafka
            producer.message.timeout.ms: 3000
            producer.topic.metadata.propagation.max.ms: 500
          confluent-kafka: *librdkafka
          kafka-clients: {producer.max.block.ms: 2000}
          franz-go: {producer.UnknownTopicRetries: 1}
          kafkajs: {producer.retries: 1, producer.retry.backoff.ms: 300}
    phases:
      - {name: refused, start: [consumer, producer], until: dead_letter_refused}
      - {name: created, until: drained}
    faults:
      - withhold: {id: no-topic, piece: dead_letter_topic, heal_in: created}
    checks:
      - not_advanced: {of: poison, during: no-topic}
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 80}
    controls:
      - id: log-and-ack
        defect: wrong_worker
        change:
          workers:
            consumer: {on_dead_letter_failure: log-and-ack}
        caught_by: conserved
        strikes: poison
