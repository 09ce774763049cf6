# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# B73: DLQ messages kept their source partition number, so they could not be published when the DLQ
# had fewer partitions. https://github.com/spring-projects/spring-kafka/issues/1700
kind: suite
property: reports
scenarios:
  - id: b73-fewer-partitions
    title: A single-partition DLQ accepts messages from six partitions
    about: >
      Twelve poison events from six partitions all reach a DLQ with one partition, and no source
      partition is blocked. A consumer that reuses the source partition number and drops failed
      publishes loses them.
    clauses: [DLT-3]
    level: extended
    brokers: [kafka]
    topology:
      partitions: 6
      destinations:
        shop: {subscription: shared}
      dead_letter: {topic: created, subscription: created, partitions: 1}
    # Twelve keys with one poison event each.
    workload:
      events: 24
      keys: 12
      payload_bytes: 256
      poison: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]
    workers:
      producer:
        role: producer
      consumer:
        role: consumer
        pattern: inbox
        destination: shop
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 2, on_failure: retry}
        options:
          kafka: {attempt_backoff_ms: 20}
        # By default, clients take 30 seconds or more to report a missing partition.
        client_options:
          rdkafka: &librdkafka
            producer.message.timeout.ms: 3000
            producer.topic.metadata.propagation.max.ms: 500
          confluent-kafka: *librdkafka
          kafka-clients: {producer.max.block.ms: 2000}
          franz-go: {producer.UnknownTopicRetries: 1}
          kafkajs: {producer.retries: 1, producer.retry.backoff.ms: 300}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    checks:
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 120}
    controls:
      - id: number-forwarded-and-dropped
        defect: wrong_worker
        change:
          workers:
            consumer: {on_dead_letter_failure: log-and-ack, options: {kafka: {publish_partition: 5}}}
        caught_by: conserved
        strikes: poison
