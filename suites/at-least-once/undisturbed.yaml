# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Only the negative controls have faults. They use the proxy to simulate a faulty broker.
kind: suite
property: at-least-once
include: [../fragments/billing.yaml]
scenarios:
  - id: undisturbed
    title: Each event is delivered once without faults, and a faulty broker is detected
    about: >
      Events are processed normally, and one poison event goes to the DLQ. In the negative controls,
      the broker acknowledges a DLQ message without storing it, delivers an event twice, or loses an
      ACK.
    clauses: [ACK-6, DLQ-3]
    level: core
    brokers: [pulsar, kafka]
    topology:
      partitions: 1
      destinations:
        billing: {subscription: shared}
      dead_letter: {topic: created, subscription: created}
    workload: {events: 20, keys: 5, payload_bytes: 256, poison: [3]}
    workers:
      producer:
        role: producer
        # One record per request, so that a fault on a request affects one event.
        client_options:
          rdkafka: {batch.num.messages: 1}
          confluent-kafka: {batch.num.messages: 1}
          kafka-clients: {batch.size: 0}
          franz-go: {ProducerBatchMaxBytes: 512}
      consumer:
        <<: *inbox-consumer
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 2, on_failure: retry}
        options:
          kafka: {group.instance.id: consumer, attempt_backoff_ms: 10}
          pulsar: {attempt_backoff_ms: 10}
        client_options: {kafkajs: {group.instance.id: null}}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    checks:
      - deliveries: {of: healthy, count: {exactly: 1}}
      - dead_letters:
          of: poison
          copies: {exactly: 1}
          fidelity: payload_and_properties
          keeps: [key, event_time]
          carries:
            dl_original_event_id: original_id
            dl_payload_version: {text: "1"}
            dl_fingerprint: fingerprint
            dl_origin_topic: source_topic
            dl_origin_subscription: source_subscription
            dl_origin_position: source_position
            dl_first_received: {seconds_after: 0}
            dl_last_error: {text: poison}
            dl_attempts: {text: "2"}
            dl_schema: {text: order/1}
            dl_owner: {text: billing}
            dl_recovery_deadline: {seconds_after: 86400}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      - id: without-the-original-id
        defect: wrong_expectation
        change:
          checks:
            - dead_letters:
                of: poison
                copies: {exactly: 1}
                fidelity: id
                carries: {dl_original_event_id: {text: another}}
        caught_by: dead_letters
        strikes: poison
      - id: letter-confirmed-and-dropped
        defect: wrong_server
        change:
          # No nack, because a second redelivery would replace the dropped dead letter.
          workers: {consumer: {max_deliveries: 1}}
          lies:
            - id: letter
              worker: consumer
              frame: {pulsar: Send, kafka: ProduceRequest}
              which: {event: 3}
              action: forget
        caught_by: dead_letters
        strikes: poison
      - id: handed-over-twice
        defect: wrong_server
        brokers: [pulsar]
        change:
          lies:
            - id: twice
              worker: consumer
              frame: {pulsar: Message}
              which: {event: 5}
              action: duplicate
        caught_by: deliveries
      - id: written-twice
        defect: wrong_server
        brokers: [kafka]
        change:
          workers:
            producer: {options: {kafka: {enable.idempotence: false}}}
          lies:
            - id: twice
              worker: producer
              frame: {kafka: ProduceRequest}
              # Use the last event, because clients close a connection after an unsolicited
              # response.
              which: {event: 20}
              action: duplicate
        caught_by: deliveries
      - id: ack-forgotten
        defect: wrong_server
        change:
          lies:
            - id: ack
              worker: consumer
              frame: {pulsar: Ack, kafka: OffsetCommitRequest}
              which: {event: 7}
              action: forget
              then: restart
        caught_by: deliveries
