# yaml-language-server: $schema=../fixtures/schemas/pins.schema.json
# Versions that are tested together. A pin is a full version, or a major version that matches any of
# its releases (used for PostgreSQL, whose minor versions keep transaction semantics).
kind: pins
# Client version sets, usable with any server set. A library that is not listed uses the default
# version in its worker's manifest.
clients:
  current: {}
  previous: {pulsar-client-java: 4.0.13, kafka-clients: 4.1.2}
sets:
  current:
    pulsar: 4.2.4
    kafka: 4.3.1
    postgres: 17
  previous:
    pulsar: 4.0.7
    kafka: 4.1.2
    postgres: 15
  next:
    pulsar: 5.0.2
    kafka: 4.4.0
    postgres: 19
