# yaml-language-server: $schema=../../fixtures/schemas/fragments.schema.json
# Definitions shared by the scenarios on a Pulsar cluster.
kind: fragments
fragments:
  cluster: &cluster
    nodes: 3
    partitions: 1
    destinations:
      billing: {subscription: shared}
  cluster-with-dlq: &cluster-with-dlq
    <<: *cluster
    dead_letter: {topic: created, subscription: created}
  # Waits for a failover instead of giving a publish up.
  patient: &patient {operation_timeout_ms: 120000}
  # The namespace policy `persistence` with the default quorums, and no limit on how often the broker
  # stores ACKs. By default, it stores them at most once a second.
  every-ack-stored: &every-ack-stored >-
    {"bookkeeperEnsemble": 2, "bookkeeperWriteQuorum": 2, "bookkeeperAckQuorum": 2,
    "managedLedgerMaxMarkDeleteRate": 0.0}
