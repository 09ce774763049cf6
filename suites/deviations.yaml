# yaml-language-server: $schema=../fixtures/schemas/deviations.schema.json
# Known client deviations across scenarios. Each was observed in a run.
# No entry in these suites has `expires`, so each explains a failure and none accepts it.
kind: deviations
deviations:
  - &dead-batch
    scenarios: [reports/b14-*, reports/b16-*]
    check: dead_letters
    for: {client: pulsar-client-python, versions: "<=3.13.0"}
    reason: dead-lettering one message also sends the acknowledged messages of its batch to the DLQ
    url: https://github.com/apache/pulsar-client-cpp/blob/v4.2.0/lib/ConsumerImpl.cc
    occurs: always
  - <<: *dead-batch
    check: conserved
  - &number-used-twice
    scenarios: [publishing/resend-recognised]
    check: messages
    for: {client: kafkajs, versions: "<=2.2.4"}
    reason: >
      after a lost response the next record reuses the previous sequence number, so the broker
      acknowledges it as a duplicate and never stores it
    url: https://github.com/tulios/kafkajs/blob/v2.2.4/src/producer/sendMessages.js
    occurs: sometimes
  - <<: *number-used-twice
    check: effects
  - <<: *number-used-twice
    check: conserved
  - <<: *number-used-twice
    check: published
  # Observed once in 18 restarts: the session timed out, and the client never rejoined its group.
  - &out-of-its-group
    scenarios: [upgrade/there-and-back, upgrade/killed, upgrade/rolling, reports/b71-broker-restarted]
    check: drained
    for: {client: rdkafka, versions: "<=0.39.0"}
    reason: >
      after the group coordinator restarts, the client loses its partitions and never rejoins
      (librdkafka 2.12.1); it must be restarted
    url: https://github.com/confluentinc/confluent-kafka-dotnet/issues/1726
    occurs: sometimes
  - <<: *out-of-its-group
    check: effects
  - scenarios: [reports/b61-producer-goes-on]
    check: order
    for: {client: kafkajs, versions: "<=2.2.4"}
    reason: each message is sent and retried separately, in any order
    url: https://github.com/tulios/kafkajs/blob/v2.2.4/src/producer/sendMessages.js
    occurs: sometimes
