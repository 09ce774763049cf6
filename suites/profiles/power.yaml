# yaml-language-server: $schema=../../fixtures/schemas/profile.schema.json
kind: profile
name: power
about: What survives a loss of power, of one node or of all.
scenarios: [power/*]
