# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Processing an unlike before its like can make the count negative.
kind: suite
property: ordering
scenarios:
  - id: partition-key
    title: The partition key orders likes before unlikes, so no count goes negative
    about: >
      Nine products are liked and then unliked. Two consumers have one partition each, and the first
      like is slow to process. Each unlike waits behind its like, because both use the product id as
      the key.
    clauses: [CON-5]
    level: core
    brokers: [kafka, pulsar]
    needs: [failover]
    topology:
      partitions: 2
      destinations:
        # Gives Pulsar one consumer per partition too.
        counts: {subscription: failover}
    # With an odd number of products, round-robin partitioning separates each like from its unlike.
    # `marked` selects the last unlike.
    workload: {events: 18, keys: 9, payload_bytes: 128, amounts: [1, -1], marked: [18]}
    workers:
      # Published separately, because some clients reorder publishes.
      first: {role: producer, publishes: {events: [1]}}
      most:
        role: producer
        publishes: {events: [2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17]}
        # One record per request. Without keys, a client would send a whole batch to one partition.
        client_options:
          rdkafka: {batch.num.messages: 1}
          confluent-kafka: {batch.num.messages: 1}
          kafka-clients: {batch.size: 0}
          franz-go: {ProducerBatchMaxBytes: 512}
      last: {role: producer, publishes: marked}
      consumer: {role: consumer, pattern: inbox, destination: counts, count: 2}
    phases:
      - {name: group, start: [consumer], until: {assigned: consumer}}
      - {name: held, start: [first], until: {triggered: slow-like}}
      - {name: most, start: [most], until: {exited: most}}
      - {name: last, start: [last], until: {exited: last}}
      - {name: rest, until: drained}
    faults:
      - stall:
          id: slow-like
          when: {worker: consumer, point: received, event: {ordinal: 1}}
          until: {phase: rest}
    checks:
      - balance: {never_below: 0}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
      - drained: {}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      # Ignores the key, so the last unlike and its like go to different partitions.
      - id: any-partition
        defect: wrong_setting
        change:
          workers:
            first: &partition-0 {options: {kafka: {publish_partition: 0}, pulsar: {publish_partition: 0}}}
            most: *partition-0
            last: {options: {kafka: {publish_partition: 1}, pulsar: {publish_partition: 1}}}
          # The other consumer processes that unlike first.
          faults: {slow-like: {until: another_at_work}}
        caught_by: balance
        strikes: marked
