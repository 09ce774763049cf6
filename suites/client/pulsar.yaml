# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
kind: suite
property: client
include: [../fragments/client.yaml]
scenarios:
  - id: pulsar-null-value
    <<: *client-scenario
    title: A null value does not disturb its neighbours
    about: >
      Two messages of a batch have a null value.
    clauses: [ACK-1]
    brokers: [pulsar]
    topology: *on-pulsar
    workload:
      events: 6
      keys: 1
      payload_bytes: 128
      marked: [2, 5]
      attributes:
        - {of: marked, has: null_value}
    workers:
      producer: {role: producer, options: {pulsar: {batch_size: 6, batch_timeout_ms: 5000}}}
      consumer: *consumer
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - deliveries: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
      - exercised: {feature: batching, of: marked}

  - id: pulsar-oversized
    <<: *client-scenario
    title: An oversized message fails without affecting the others
    about: >
      Two messages exceed the size limit. Their sends must fail, and all others must be stored once.
    clauses: [PRD-1]
    brokers: [pulsar]
    topology: *on-pulsar
    workload:
      events: 6
      keys: 1
      payload_bytes: 128
      marked: [2, 5]
      attributes:
        - {of: marked, has: {payload_bytes: 200000}}
    needs: [chunking]
    workers:
      producer: {role: producer, options: {pulsar: {chunking: false}}}
      consumer: *consumer
    phases:
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: consume, start: [consumer], until: {acknowledged: source}}
    checks:
      - confirmed: {of: unmarked, count: {exactly: 1}}
      - effects: {of: unmarked, count: {exactly: 1}}
      - effects: {of: marked, count: {exactly: 0}}
      - conserved: {}
    controls: [{<<: *no-effect, strikes: unmarked}]

  - id: pulsar-chunks
    <<: *client-scenario
    title: Acknowledging a chunked message acknowledges all its chunks
    about: >
      The backlog must drain. Nothing fails here, so a redelivery bug cannot hide an ACK bug.
    clauses: [ACK-1]
    brokers: [pulsar]
    needs: [chunking]
    topology: *on-pulsar
    workload: {events: 3, keys: 1, payload_bytes: 250000}
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - exercised: {feature: chunking, of: all}

  - id: pulsar-delayed
    <<: *client-scenario
    title: A delayed message is not delivered early
    about: >
      Two events are delayed by ten seconds. They must have no effect two seconds after they were
      published.
    clauses: [RTY-4]
    brokers: [pulsar]
    topology: *on-pulsar
    workload:
      events: 6
      keys: 1
      payload_bytes: 128
      marked: [2, 5]
      attributes:
        - {of: marked, has: {deliver_after_ms: 10000}}
    phases:
      - {name: subscribe, start: [consumer], until: {assigned: consumer}}
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: early, until: {after_ms: 2000}}
      - {name: due, until: drained}
    checks:
      - effects: {of: marked, count: {exactly: 0}, after: early}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}

  - id: pulsar-flush
    <<: *client-scenario
    title: A flush sends an incomplete batch
    about: >
      The batch timer outlasts the scenario, so only the flush can send the messages.
    clauses: [PRD-1]
    brokers: [pulsar]
    topology: *on-pulsar
    needs: [finish_call]
    workload: {events: 6, keys: 1, payload_bytes: 128}
    workers:
      producer:
        role: producer
        options: {pulsar: {batch_size: 100, batch_timeout_ms: 600000, finish_call: flush}}
      consumer: *consumer
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - exercised: {feature: batching, of: all}

  - id: pulsar-sigterm
    <<: *client-scenario
    title: Closing a consumer sends its buffered ACKs
    about: >
      The consumer gets SIGTERM while ACKs are buffered. No event is delivered twice.
    clauses: [LIFE-3]
    brokers: [pulsar]
    topology: *on-pulsar
    workload: {events: 12, keys: 1, payload_bytes: 128}
    workers:
      producer: {role: producer}
      consumer:
        <<: *consumer
        client_options: {pulsar-client-java: {ack_receipt: false, ack_group_ms: 2000}}
    faults:
      - terminate: {id: deploy, when: {worker: consumer, point: before_ack, event: {ordinal: 4}}, then: restart}

  - id: pulsar-nack-delay
    <<: *client-scenario
    title: A nack by ${call} waits for its delay
    about: >
      One message of a batch is nacked twice, with a two-second delay.
    clauses: [RTY-3]
    brokers: [pulsar]
    topology: *on-pulsar
    matrix: {call: [message, id]}
    needs: [negative_ack, nack_delay]
    workload: {events: 6, keys: 1, payload_bytes: 128, poison: [3]}
    workers:
      producer: {role: producer, options: {pulsar: {batch_size: 6, batch_timeout_ms: 5000}}}
      consumer:
        <<: *consumer
        handler: [{of: poison, does: nack, times: 2}]
        options: {pulsar: {nack_delay_ms: 2000}}
        client_options: {pulsar-client-java: {nack_call: "${call}", nack_delay_max_ms: 3000}}
    checks:
      - gaps: {of: poison, between: all, at_least_ms: 1000, at_most_ms: 10000}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
      - exercised: {feature: batching, of: poison}

  - id: pulsar-nack-with-timeout
    <<: *client-scenario
    title: A nack by ${call} cancels the ACK timeout
    about: >
      A batch is nacked with a delay that is longer than the ACK timeout. Only the delay applies.
    clauses: [RTY-3]
    brokers: [pulsar]
    matrix: {call: [message, id], partitions: [1, 2]}
    topology:
      <<: *on-pulsar
      partitions: ${partitions}
    needs: [negative_ack, nack_delay, ack_timeout]
    workload: {events: 2, keys: 1, payload_bytes: 128, poison: [1, 2]}
    workers:
      producer: {role: producer, options: {pulsar: {batch_size: 2, batch_timeout_ms: 5000}}}
      consumer:
        <<: *consumer
        handler: [{of: poison, does: nack, times: 1}]
        options: {pulsar: {ack_timeout_ms: 10000, nack_delay_ms: 18000}}
        client_options: {pulsar-client-java: {nack_call: "${call}"}}
    checks:
      # Each of the two nacks may redeliver the whole batch, so the second gap has no minimum.
      - gaps: {of: poison, between: first_two, at_least_ms: 15000}
      - deliveries: {of: poison, count: {at_most: 3}}
      - conserved: {}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - exercised: {feature: batching, of: poison}
    controls:
      - {<<: *no-effect, change: {workers: {consumer: {pattern: announce-without-effect, handler: []}}}, caught_by: conserved}

  - id: pulsar-cumulative
    <<: *client-scenario
    title: A cumulative ACK inside a batch leaves the later messages
    about: >
      The consumer acknowledges cumulatively and is killed in the middle of a batch.
    clauses: [ACK-1]
    brokers: [pulsar]
    needs: [cumulative_ack, failover]
    topology: {<<: *on-pulsar, destinations: {billing: {subscription: failover}}}
    workload: {events: 6, keys: 1, payload_bytes: 128}
    workers:
      producer: {role: producer, options: {pulsar: {batch_size: 6, batch_timeout_ms: 5000}}}
      consumer:
        <<: *consumer
        handler: [{of: all, does: ack_cumulative}]
    faults:
      - kill: {id: crash, when: {worker: consumer, point: in_transaction, event: {ordinal: 4}}, then: restart}
    checks:
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
      - exercised: {feature: batching, of: struck, batch_size: 6}

  - id: pulsar-dlq-refuses
    <<: *client-scenario
    title: A message stays unacknowledged while the DLQ topic rejects writes
    about: >
      The topic is terminated before an event fails. That event must stay in the backlog, and the
      others must be processed.
    clauses: [DLT-2]
    brokers: [pulsar]
    needs: [dead_letter_policy, negative_ack]
    topology: {<<: *on-pulsar, dead_letter: {topic: created, subscription: created}}
    workload: {events: 6, keys: 1, payload_bytes: 128, poison: [3]}
    workers:
      producer: {role: producer}
      consumer:
        <<: *consumer
        handler: [{of: poison, does: nack}]
        dead_letter: {mode: client, max_deliveries: 2, on_failure: retry}
    phases:
      - {name: subscribe, start: [consumer], until: {assigned: consumer}}
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: observe, until: {after_ms: 6000}}
    faults:
      - admin: {id: refuse, action: terminate_topic, topic: dead_letter, after: subscribe}
    checks:
      - acknowledged: {of: poison, count: {exactly: 0}}
      - effects: {of: healthy, count: {exactly: 1}}
      - conserved: {}
    controls: [{<<: *no-effect, strikes: healthy}]

  - id: pulsar-retry-refuses
    <<: *client-scenario
    title: A message stays unacknowledged while the retry topic rejects writes
    about: >
      The topic is terminated before an event fails. That event must stay in the backlog, and the
      others must be processed.
    clauses: [DLT-2]
    brokers: [pulsar]
    needs: [dead_letter_policy, retry_topic]
    topology: {<<: *on-pulsar, dead_letter: {topic: created, subscription: created}}
    workload: {events: 6, keys: 1, payload_bytes: 128, poison: [3]}
    workers:
      producer: {role: producer}
      consumer:
        <<: *consumer
        handler: [{of: poison, does: {reconsume_later: 100 ms}}]
        dead_letter: {mode: client, max_deliveries: 2, on_failure: retry}
    phases:
      - {name: subscribe, start: [consumer], until: {assigned: consumer}}
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: observe, until: {after_ms: 6000}}
    faults:
      - admin: {id: refuse, action: terminate_topic, topic: retry, after: subscribe}
      # A client may fall back to the DLQ.
      - admin: {id: refuse-dlq, action: terminate_topic, topic: dead_letter, after: subscribe}
    checks:
      - acknowledged: {of: poison, count: {exactly: 0}}
      - effects: {of: healthy, count: {exactly: 1}}
      - conserved: {}
    controls: [{<<: *no-effect, strikes: healthy}]
