# yaml-language-server: $schema=../../fixtures/schemas/pins.schema.json
# Upgrade paths. A scenario with a `swap` runs on every path for its server. A scenario whose
# workers use the `old` client runs on every path for that client.
kind: pins
paths:
  - {server: pulsar, from: 4.0.7, to: 4.2.4}
  # A standalone 5.0 writes RocksDB files that 4.x cannot open (docs/findings.md). With ZooKeeper,
  # the rollback works, so `back` does not apply to those scenarios.
  - {server: pulsar, from: 4.0.7, to: 5.0.2, back: refuses}
  - {server: pulsar, from: 4.2.4, to: 5.0.2, back: refuses}
  - {server: kafka, from: 4.1.2, to: 4.3.1}
  - {server: kafka, from: 4.1.2, to: 4.4.0}
  - {server: kafka, from: 4.3.1, to: 4.4.0}
  - {server: postgres, from: 15, to: 19}
client_paths:
  - {library: pulsar, from: 6.9.0, to: 6.9.1}
  - {library: rdkafka, from: 0.39.0, to: 0.40.0}
  - {library: pulsar-client-java, from: 4.0.13, to: 4.2.4}
  - {library: pulsar-client-java, from: 4.2.4, to: 5.0.2}
  - {library: kafka-clients, from: 4.3.1, to: 4.4.0}
  - {library: pulsar-client-python, from: 3.8.0, to: 3.13.0}
  - {library: confluent-kafka, from: 2.12.2, to: 2.17.0}
  - {library: pulsar-client-go, from: 0.20.0, to: 0.22.0}
  - {library: franz-go, from: 1.22.0, to: 1.22.6}
