# yaml-language-server: $schema=../fixtures/schemas/pins.schema.json
# Versions that are tested together. A pin is a full version, or a major version that matches any of
# its releases (used for PostgreSQL, whose minor versions keep transaction semantics).
kind: pins
# Client version sets, usable with any server set. A library that is not listed uses the default
# version in its worker's manifest.
clients:
  current: {}
  previous:
    confluent-kafka: 2.16.1
    franz-go: 1.22.4
    kafka-clients: 4.3.1
    pulsar-client-go: 0.20.0
    pulsar-client-java: 4.2.4
    rdkafka: 0.39.0
sets:
  current:
    pulsar: 5.0.2
    kafka: 4.4.0
    postgres: 19
  previous:
    pulsar: 4.2.4
    kafka: 4.3.1
    postgres: 17
  # The newest supported servers. They equal `current` until a newer release is supported.
  next:
    pulsar: 5.0.2
    kafka: 4.4.0
    postgres: 19
