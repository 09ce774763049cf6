# yaml-language-server: $schema=../../fixtures/schemas/fragments.schema.json
# Definitions shared by the single-consumer scenarios.
kind: fragments
fragments:
  # One partition, so events are processed in ordinal order.
  one-destination: &one-destination
    partitions: 1
    destinations:
      billing: {subscription: shared}
  # Writes the effect and the inbox row in one transaction, then acknowledges.
  inbox-consumer: &inbox-consumer
    role: consumer
    pattern: inbox
    destination: billing
  # Options for clients without Kafka static membership, where a restarted consumer waits for the
  # old session to expire. Three seconds is too short on a busy machine: the first commit can take
  # longer, and this client sends no heartbeats while a handler runs.
  no-static-members: &no-static-members
    kafkajs: &kafkajs-no-static-member {group.instance.id: null, session.timeout.ms: 10000}
