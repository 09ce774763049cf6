# yaml-language-server: $schema=../fixtures/schemas/deviations.schema.json
# The checks that known defects fail, generated from ackproof's fixtures/embedded/defects.
# No entry has `expires`, so each explains a failure and none accepts it.
kind: deviations
deviations:
  - scenarios: ["reports/b58-idle-group"]
    check: not_redelivered
    for: {server: "kafka", versions: ">=2.0"}
    reason: "The broker deletes an empty group's offsets after their retention period, so `auto.offset.reset` decides where the group resumes"
    url: "https://github.com/confluentinc/librdkafka/issues/1442"
    occurs: always
  - scenarios: ["reports/b58-idle-group"]
    check: deliveries
    for: {server: "kafka", versions: ">=2.0"}
    reason: "The broker deletes an empty group's offsets after their retention period, so `auto.offset.reset` decides where the group resumes"
    url: "https://github.com/confluentinc/librdkafka/issues/1442"
    occurs: always
  - scenarios: ["findings/auto-commit-during-handling"]
    check: effects
    for: {client: "kafka-clients", versions: "4.3.0 || 4.3.1 || 4.4.0"}
    reason: "With `group.protocol=consumer`, the client auto-commits the record that is still being handled, so a crash loses it"
    url: "https://github.com/apache/kafka/blob/4.3.1/clients/src/main/java/org/apache/kafka/clients/consumer/internals/AsyncKafkaConsumer.java"
    occurs: sometimes
  - scenarios: ["findings/auto-commit-during-handling"]
    check: conserved
    for: {client: "kafka-clients", versions: "4.3.0 || 4.3.1 || 4.4.0"}
    reason: "With `group.protocol=consumer`, the client auto-commits the record that is still being handled, so a crash loses it"
    url: "https://github.com/apache/kafka/blob/4.3.1/clients/src/main/java/org/apache/kafka/clients/consumer/internals/AsyncKafkaConsumer.java"
    occurs: sometimes
  - scenarios: ["publishing/resend-recognised", "client/kafka-resend-frame-produceresponse"]
    check: messages
    for: {client: "kafkajs", versions: "2.2.4"}
    reason: "After a lost response, the next record reuses the sequence number, so the broker discards it as a duplicate and can store the retried record twice"
    url: "https://github.com/tulios/kafkajs/blob/v2.2.4/src/producer/sendMessages.js"
    occurs: sometimes
  - scenarios: ["publishing/resend-recognised", "client/kafka-resend-frame-produceresponse"]
    check: effects
    for: {client: "kafkajs", versions: "2.2.4"}
    reason: "After a lost response, the next record reuses the sequence number, so the broker discards it as a duplicate and can store the retried record twice"
    url: "https://github.com/tulios/kafkajs/blob/v2.2.4/src/producer/sendMessages.js"
    occurs: sometimes
  - scenarios: ["publishing/resend-recognised", "client/kafka-resend-frame-produceresponse"]
    check: published
    for: {client: "kafkajs", versions: "2.2.4"}
    reason: "After a lost response, the next record reuses the sequence number, so the broker discards it as a duplicate and can store the retried record twice"
    url: "https://github.com/tulios/kafkajs/blob/v2.2.4/src/producer/sendMessages.js"
    occurs: sometimes
  - scenarios: ["publishing/resend-recognised"]
    check: conserved
    for: {client: "kafkajs", versions: "2.2.4"}
    reason: "After a lost response, the next record reuses the sequence number, so the broker discards it as a duplicate and can store the retried record twice"
    url: "https://github.com/tulios/kafkajs/blob/v2.2.4/src/producer/sendMessages.js"
    occurs: sometimes
  - scenarios: ["client/kafka-resend-*", "reports/b61-producer-goes-on"]
    check: order
    for: {client: "kafkajs", versions: "2.2.4"}
    reason: "Later sends overtake a send that waits for its retry"
    url: "https://github.com/tulios/kafkajs/blob/v2.2.4/src/producer/sendMessages.js"
    occurs: sometimes
  - scenarios: ["reports/b48-auto-commit"]
    check: conserved
    for: {client: "rdkafka", versions: ">=0.30"}
    reason: "The client stores a record's offset as soon as it delivers the record, so with auto-commit a crash in the handler loses it"
    url: "https://github.com/confluentinc/librdkafka/issues/2609"
    occurs: sometimes
  - scenarios: ["reports/b48-auto-commit"]
    check: conserved
    for: {client: "confluent-kafka", versions: ">=1.0"}
    reason: "The client stores a record's offset as soon as it delivers the record, so with auto-commit a crash in the handler loses it"
    url: "https://github.com/confluentinc/librdkafka/issues/2609"
    occurs: sometimes
  - scenarios: ["upgrade/there-and-back", "upgrade/killed", "upgrade/rolling", "reports/b71-broker-restarted"]
    check: drained
    for: {client: "rdkafka", versions: "0.39.0"}
    reason: "After the group coordinator restarts, a consumer can lose its partitions and never rejoin"
    url: "https://github.com/confluentinc/confluent-kafka-dotnet/issues/1726"
    occurs: sometimes
  - scenarios: ["upgrade/there-and-back", "upgrade/killed", "upgrade/rolling", "reports/b71-broker-restarted"]
    check: effects
    for: {client: "rdkafka", versions: "0.39.0"}
    reason: "After the group coordinator restarts, a consumer can lose its partitions and never rejoin"
    url: "https://github.com/confluentinc/confluent-kafka-dotnet/issues/1726"
    occurs: sometimes
  - scenarios: ["findings/auto-commit-on-close"]
    check: effects
    for: {client: "rdkafka", versions: "0.39.0 || 0.40.0"}
    reason: "Dropping a consumer of the `rdkafka` crate polls and discards prefetched records, and then commits them"
    url: "https://docs.rs/rdkafka/0.39.0/src/rdkafka/consumer/base_consumer.rs.html#762-781"
    occurs: sometimes
  - scenarios: ["findings/auto-commit-on-close"]
    check: conserved
    for: {client: "rdkafka", versions: "0.39.0 || 0.40.0"}
    reason: "Dropping a consumer of the `rdkafka` crate polls and discards prefetched records, and then commits them"
    url: "https://docs.rs/rdkafka/0.39.0/src/rdkafka/consumer/base_consumer.rs.html#762-781"
    occurs: sometimes
  - scenarios: ["cluster-bugs/batch-acks-after-move"]
    check: not_redelivered
    for: {server: "pulsar", versions: ">=4.0.0, <4.0.14 || >=4.1.0, <4.2.5"}
    reason: "A broker forgets confirmed batch index ACKs when the topic is unloaded or moves"
    url: "https://github.com/apache/pulsar/pull/26474"
    occurs: always
  - scenarios: ["cluster-bugs/acks-without-bookies"]
    check: not_redelivered
    for: {server: "pulsar", versions: ">=4.0.0, <=4.0.14 || >=4.1.0, <=4.2.5"}
    reason: "A broker sends the receipt of an ACK that it could not store"
    url: "https://github.com/apache/pulsar/pull/25528"
    occurs: sometimes
  - scenarios: ["reports/b04-*"]
    check: deliveries
    for: {server: "pulsar", versions: ">=4.0"}
    reason: "The broker discards the redelivery count when the last consumer disconnects, so a message that crashes its consumer never reaches the DLQ"
    url: "https://github.com/apache/pulsar/issues/18239"
    occurs: always
  - scenarios: ["reports/b04-counted"]
    check: redelivery_counts
    for: {server: "pulsar", versions: ">=4.0"}
    reason: "The broker discards the redelivery count when the last consumer disconnects, so a message that crashes its consumer never reaches the DLQ"
    url: "https://github.com/apache/pulsar/issues/18239"
    occurs: always
  - scenarios: ["reports/b28-*"]
    check: gaps
    for: {server: "pulsar", versions: ">=4.0"}
    reason: "A delay is sent as an absolute time from the client's clock, so clock skew makes the message early or late"
    url: "https://github.com/apache/pulsar/issues/13567"
    occurs: always
  - scenarios: ["findings/nack-of-chunks"]
    check: effects
    for: {client: "pulsar-client-java", versions: "4.2.4 || 5.0.1"}
    reason: "With partitions or a retry topic, a nacked chunked message is not redelivered"
    url: "https://github.com/apache/pulsar/blob/v4.2.4/pulsar-client/src/main/java/org/apache/pulsar/client/impl/MultiTopicsConsumerImpl.java"
    occurs: always
  - scenarios: ["client/pulsar-retry-chunked-*"]
    check: drained
    for: {client: "pulsar-client-go", versions: "0.20.0 || 0.21.0 || 0.22.0"}
    reason: "A consumer with a retry topic cannot acknowledge a chunked message"
    url: "https://github.com/apache/pulsar-client-go/blob/v0.21.0/pulsar/consumer_multitopic.go"
    occurs: always
  - scenarios: ["client/pulsar-retry-chunked-*"]
    check: conserved
    for: {client: "pulsar-client-go", versions: "0.20.0 || 0.21.0 || 0.22.0"}
    reason: "A consumer with a retry topic cannot acknowledge a chunked message"
    url: "https://github.com/apache/pulsar-client-go/blob/v0.21.0/pulsar/consumer_multitopic.go"
    occurs: always
  - scenarios: ["dead-letter/killed-in-transaction"]
    check: dead_letters
    for: {client: "pulsar-client-go", versions: "0.20.0 || 0.22.0"}
    reason: "Consumers receive the messages of a transaction that this client aborts"
    url: "https://github.com/apache/pulsar-client-go/issues/1498"
    occurs: always
  - scenarios: ["reports/b14-*", "reports/b16-*", "client/pulsar-dlq-batch-*", "client/pulsar-dlq-zipped-*"]
    check: dead_letters
    for: {client: "pulsar-client-python", versions: ">=3.3.0, <=3.13.0"}
    reason: "Acknowledged messages go to the DLQ with a failing message of their batch"
    url: "https://github.com/apache/pulsar-client-cpp/blob/v4.2.0/lib/ConsumerImpl.cc"
    occurs: always
  - scenarios: ["reports/b14-*", "reports/b16-*", "client/pulsar-dlq-batch-*", "client/pulsar-dlq-zipped-*"]
    check: conserved
    for: {client: "pulsar-client-python", versions: ">=3.3.0, <=3.13.0"}
    reason: "Acknowledged messages go to the DLQ with a failing message of their batch"
    url: "https://github.com/apache/pulsar-client-cpp/blob/v4.2.0/lib/ConsumerImpl.cc"
    occurs: always
  - scenarios: ["client/pulsar-nack*-chunked-*", "client/pulsar-timeout-chunked-*", "client/pulsar-reconnect-in-chunks"]
    check: deliveries
    for: {client: "pulsar-client-python", versions: ">=3.3.0, <=3.13.0"}
    reason: "A chunked message is not redelivered after a nack, an ACK timeout or a reconnect between its chunks"
    url: "https://github.com/apache/pulsar-client-cpp/pull/604"
    occurs: always
  - scenarios: ["client/pulsar-nack*-chunked-*", "client/pulsar-timeout-chunked-*", "client/pulsar-reconnect-in-chunks"]
    check: drained
    for: {client: "pulsar-client-python", versions: ">=3.3.0, <=3.13.0"}
    reason: "A chunked message is not redelivered after a nack, an ACK timeout or a reconnect between its chunks"
    url: "https://github.com/apache/pulsar-client-cpp/pull/604"
    occurs: always
  - scenarios: ["client/pulsar-timeout-chunked-*"]
    check: conserved
    for: {client: "pulsar-client-python", versions: ">=3.3.0, <=3.13.0"}
    reason: "A chunked message is not redelivered after a nack, an ACK timeout or a reconnect between its chunks"
    url: "https://github.com/apache/pulsar-client-cpp/pull/604"
    occurs: always
  - scenarios: ["client/pulsar-nack*-chunked-*", "client/pulsar-reconnect-in-chunks", "findings/nack-of-chunks"]
    check: effects
    for: {client: "pulsar-client-python", versions: ">=3.3.0, <=3.13.0"}
    reason: "A chunked message is not redelivered after a nack, an ACK timeout or a reconnect between its chunks"
    url: "https://github.com/apache/pulsar-client-cpp/pull/604"
    occurs: always
  - scenarios: ["findings/nack-in-batch"]
    check: effects
    for: {client: "pulsar", versions: ">=6.0.0, <=6.9.1"}
    reason: "Acknowledging one message acknowledges its whole batch, so a nack or a crash loses the others"
    url: "https://github.com/streamnative/pulsar-rs/issues/345"
    occurs: always
  - scenarios: ["findings/nack-in-batch"]
    check: conserved
    for: {client: "pulsar", versions: ">=6.0.0, <=6.9.1"}
    reason: "Acknowledging one message acknowledges its whole batch, so a nack or a crash loses the others"
    url: "https://github.com/streamnative/pulsar-rs/issues/345"
    occurs: always
  - scenarios: ["client/pulsar-cumulative"]
    check: effects
    for: {client: "pulsar", versions: ">=6.0.0, <=6.9.1"}
    reason: "Acknowledging one message acknowledges its whole batch, so a nack or a crash loses the others"
    url: "https://github.com/streamnative/pulsar-rs/issues/345"
    occurs: sometimes
  - scenarios: ["client/pulsar-cumulative"]
    check: conserved
    for: {client: "pulsar", versions: ">=6.0.0, <=6.9.1"}
    reason: "Acknowledging one message acknowledges its whole batch, so a nack or a crash loses the others"
    url: "https://github.com/streamnative/pulsar-rs/issues/345"
    occurs: sometimes
  - scenarios: ["client/pulsar-nack*-batch-*", "client/pulsar-timeout-batch-*", "client/pulsar-dlq-batch-*", "client/pulsar-*-zipped-*"]
    check: effects
    for: {client: "pulsar", versions: ">=6.0.0, <=6.9.1"}
    reason: "Acknowledging one message acknowledges its whole batch, so a nack or a crash loses the others"
    url: "https://github.com/streamnative/pulsar-rs/issues/345"
    occurs: sometimes
  - scenarios: ["client/pulsar-nack*-batch-*", "client/pulsar-timeout-batch-*", "client/pulsar-dlq-batch-*", "client/pulsar-*-zipped-*"]
    check: conserved
    for: {client: "pulsar", versions: ">=6.0.0, <=6.9.1"}
    reason: "Acknowledging one message acknowledges its whole batch, so a nack or a crash loses the others"
    url: "https://github.com/streamnative/pulsar-rs/issues/345"
    occurs: sometimes
  - scenarios: ["client/pulsar-nack*-batch-*", "client/pulsar-timeout-batch-*", "client/pulsar-dlq-batch-*", "client/pulsar-*-zipped-*"]
    check: deliveries
    for: {client: "pulsar", versions: ">=6.0.0, <=6.9.1"}
    reason: "Acknowledging one message acknowledges its whole batch, so a nack or a crash loses the others"
    url: "https://github.com/streamnative/pulsar-rs/issues/345"
    occurs: sometimes
  - scenarios: ["client/pulsar-dlq-batch-*", "client/pulsar-dlq-zipped-*"]
    check: dead_letters
    for: {client: "pulsar", versions: ">=6.0.0, <=6.9.1"}
    reason: "Acknowledging one message acknowledges its whole batch, so a nack or a crash loses the others"
    url: "https://github.com/streamnative/pulsar-rs/issues/345"
    occurs: sometimes
  - scenarios: ["reports/b33-call-returned"]
    check: not_redelivered
    for: {client: "pulsar", versions: ">=6.0.0, <=6.9.1"}
    reason: "The ACK call returns once the ACK is queued, so a crash redelivers the message"
    url: "https://github.com/apache/pulsar/issues/10890"
    occurs: sometimes
