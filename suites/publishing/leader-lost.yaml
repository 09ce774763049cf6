# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# The partition leader crashes with unreplicated records.
kind: suite
property: publishing
include: [../fragments/billing.yaml]
scenarios:
  # Covers PRO-1, with an acks=1 negative control.
  - id: leader-lost
    title: Records acknowledged with acks=all survive the loss of the partition leader
    about: >
      Two of three brokers are frozen while ten events are published to the leader, which is then
      killed. The leader cannot acknowledge them without its followers, so the client resends them
      to the new leader.
    clauses: [PRO-1]
    level: extended
    brokers: [kafka]
    topology:
      <<: *one-destination
      nodes: 3
      # Longer than the freeze, so that the followers stay in the cluster.
      server: {kafka: {broker.session.timeout.ms: 12000}}
      settings: {kafka: {min.insync.replicas: 2}}
    workload: {events: 20, keys: 5, payload_bytes: 256}
    workers:
      early:
        role: producer
        publishes: {events: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10]}
      producer:
        role: producer
        publishes: {events: [11, 12, 13, 14, 15, 16, 17, 18, 19, 20]}
        # Buffers the records until the followers are frozen. This is shorter than `alone_for`,
        # so the records reach the leader before it is killed.
        options: {kafka: {acks: all, linger.ms: 6000}}
        client_options:
          kafka-clients: {max.block.ms: 60000}
          # With idempotence, franz-go and kafkajs contact a random broker just before they send.
          # If that broker is frozen, the records never reach the old leader.
          franz-go: {enable.idempotence: false}
          kafkajs:
            enable.idempotence: false
            linger.ms: null
            send_delay_ms: 6000
            # The default of five retries runs out before a new leader is elected.
            retries: 60
            retry.backoff.max.ms: 1000
      consumer: *inbox-consumer
    phases:
      # Connect before the freeze: a client may ask any broker for metadata or a producer id.
      - {name: before, start: [producer, early], until: {exited: early}}
      - {name: alone, until: {exited: producer}}
      - {name: rest, start: [consumer], until: drained}
    faults:
      # The leader stays down until the other brokers have elected a new one.
      - restart:
          {id: leader, target: broker, how: killed, in_phase: alone, alone_for: 8 s, down_for: 21 s}
    checks:
      - confirmed: {of: all, count: {exactly: 1}}
      - messages: {of: all, topic: source, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 120, deliveries: 100}
    controls:
      # With acks=1 the records are acknowledged and then lost with the leader.
      - id: confirmed-by-one
        defect: wrong_setting
        change:
          workers:
            producer: {options: {kafka: {acks: 1, enable.idempotence: false}}}
        caught_by: messages
        strikes: struck
