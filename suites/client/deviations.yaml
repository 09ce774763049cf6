# yaml-language-server: $schema=../../fixtures/schemas/deviations.schema.json
# Deviations in the client profile. See docs/findings.md.
kind: deviations
deviations:
  - scenarios: [findings/nack-of-chunks]
    check: effects
    for: {client: pulsar-client-java, versions: "=4.2.4"}
    reason: on a partitioned topic, a nacked chunked message is not redelivered
    url: https://github.com/apache/pulsar/blob/v4.2.4/pulsar-client/src/main/java/org/apache/pulsar/client/impl/MultiTopicsConsumerImpl.java
    occurs: always
  - &whole-batch
    scenarios: [client/pulsar-nack*-batch-*, client/pulsar-timeout-batch-*, client/pulsar-dlq-batch-*,
                client/pulsar-*-zipped-*]
    check: effects
    for: {client: pulsar, versions: "<=6.9.1"}
    reason: acknowledging one message acknowledges its whole batch
    url: https://github.com/streamnative/pulsar-rs/issues/345
    occurs: sometimes
  - {<<: *whole-batch, check: conserved}
  - {<<: *whole-batch, check: deliveries}
  - {<<: *whole-batch, scenarios: [client/pulsar-dlq-batch-*, client/pulsar-dlq-zipped-*], check: dead_letters}
  - &chunks
    scenarios: [client/pulsar-nack*-chunked-*, client/pulsar-timeout-chunked-*, client/pulsar-reconnect-in-chunks]
    check: deliveries
    for: {client: pulsar-client-python, versions: "<=3.13.0"}
    reason: a chunked message is not redelivered
    url: https://github.com/apache/pulsar-client-cpp/blob/main/lib/ConsumerImpl.cc
    occurs: always
  - {<<: *chunks, check: drained}
  - {<<: *chunks, scenarios: [client/pulsar-timeout-chunked-*], check: conserved}
  - <<: *chunks
    scenarios: [client/pulsar-nack*-chunked-*, client/pulsar-reconnect-in-chunks, findings/nack-of-chunks]
    check: effects
  - &acked-in-dlq
    scenarios: [client/pulsar-dlq-batch-*, client/pulsar-dlq-zipped-*]
    check: dead_letters
    for: {client: pulsar-client-python, versions: "=3.13.0"}
    reason: acknowledged messages go to the DLQ with the rest of their batch
    url: https://github.com/apache/pulsar-client-cpp/blob/v4.2.0/lib/ConsumerImpl.cc
    occurs: always
  - {<<: *acked-in-dlq, check: conserved}
  - &chunk-ack
    scenarios: [client/pulsar-retry-chunked-*]
    check: drained
    for: {client: pulsar-client-go, versions: ">=0.20.0, <=0.21.0"}
    reason: a consumer with a retry topic cannot acknowledge a chunked message
    url: https://github.com/apache/pulsar-client-go/blob/v0.21.0/pulsar/consumer_multitopic.go
    occurs: always
  - {<<: *chunk-ack, check: conserved}
  - &resend
    scenarios: [client/kafka-resend-*]
    check: order
    for: {client: kafkajs, versions: "<=2.2.4"}
    reason: later sends overtake a send that waits for its retry
    url: https://github.com/tulios/kafkajs/blob/v2.2.4/src/producer/sendMessages.js
    occurs: sometimes
  - &reused-sequence
    <<: *resend
    scenarios: [client/kafka-resend-frame-produceresponse]
    check: messages
    reason: >
      after a lost response the next record reuses the sequence number, so the broker discards it as a
      duplicate and stores the retried record twice
  - {<<: *reused-sequence, check: effects}
  - {<<: *reused-sequence, check: published}
