# yaml-language-server: $schema=../../fixtures/schemas/profile.schema.json
kind: profile
name: client
about: Combinations of client features, to run before a client upgrade.
scenarios: [client/*, findings/*, dead-letter/missing-topic]
