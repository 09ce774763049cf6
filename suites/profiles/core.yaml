# yaml-language-server: $schema=../../fixtures/schemas/profile.schema.json
kind: profile
name: core
about: Scenarios that every broker, client and version must pass.
scenarios: ["*"]
levels: [core]
