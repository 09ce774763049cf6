# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: findings
include: [../fragments/client.yaml]
scenarios:
  - id: auto-commit-during-handling
    <<: *client-scenario
    title: Auto-commit under the consumer protocol loses nothing in a crash
    about: >
      The consumer is killed during three events, each of which takes longer than the auto-commit
      interval. Their offsets must not have been committed.
    clauses: [CON-4]
    brokers: [kafka]
    topology: *on-kafka
    needs: [auto_commit, consumer_protocol]
    workload: {events: 20, keys: 1, payload_bytes: 128}
    workers:
      producer: {role: producer}
      consumer:
        <<: *consumer
        handler: [{of: all, does: {slow: 200 ms}}]
        options:
          kafka: {group.protocol: consumer, enable.auto.commit: true, auto.commit.interval.ms: 100}
        client_options:
          rdkafka: {enable.auto.offset.store: false}
          confluent-kafka: {enable.auto.offset.store: false}
    faults:
      - kill:
          id: crash
          when: {worker: consumer, point: in_transaction, event: {arrival: 6}, times: 3}
          then: restart
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}

  - id: auto-commit-on-close
    <<: *client-scenario
    title: A clean stop commits only the records that were handled
    about: >
      The consumer gets SIGTERM between two auto-commits, with records prefetched. Its successor
      must process the rest.
    clauses: [LIFE-3]
    brokers: [kafka]
    topology: *on-kafka
    needs: [auto_commit]
    workload: {events: 20, keys: 1, payload_bytes: 128}
    workers:
      producer: {role: producer}
      consumer:
        <<: *consumer
        options: {kafka: {enable.auto.commit: true, auto.commit.interval.ms: 60000}}
      successor: *consumer
    phases:
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: stop, start: [consumer], until: {triggered: busy}, stop: [consumer]}
      - {name: rest, start: [successor], until: drained}
    faults:
      - stall: {id: busy, when: {worker: consumer, point: in_transaction, event: {ordinal: 10}}, until: {after_ms: 2000}}
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
    controls:
      - <<: *no-effect
        change:
          workers:
            consumer: {pattern: announce-without-effect}
            successor: {pattern: announce-without-effect}

  - id: nack-in-batch
    <<: *client-scenario
    title: A nacked message of a batch is redelivered
    about: >
      The third message of a batch is nacked once, and the others are acknowledged. A client without
      batch index ACKs may redeliver the whole batch, but must not lose the message.
    clauses: [ACK-1]
    brokers: [pulsar]
    topology: *on-pulsar
    needs: [negative_ack]
    workload: {events: 6, keys: 1, payload_bytes: 128, poison: [3]}
    workers:
      producer: {role: producer, options: {pulsar: {batch_size: 6, batch_timeout_ms: 5000}}}
      consumer:
        <<: *consumer
        handler: [{of: poison, does: nack, times: 1}]
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - exercised: {feature: batching, of: poison}

  - id: nack-of-chunks
    <<: *client-scenario
    title: A nacked chunked message is redelivered on a partitioned topic
    about: >
      One of three chunked messages is nacked once.
    clauses: [RTY-3]
    brokers: [pulsar]
    needs: [chunking, negative_ack]
    topology: {<<: *on-pulsar, partitions: 2}
    workload: {events: 3, keys: 2, payload_bytes: 250000, poison: [2]}
    workers:
      producer: {role: producer}
      consumer:
        <<: *consumer
        handler: [{of: poison, does: nack, times: 1}]
    phases:
      - {name: subscribe, start: [consumer], until: {assigned: consumer}}
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: observe, until: {after_ms: 10000}}
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - exercised: {feature: chunking, of: poison}
