# yaml-language-server: $schema=../../fixtures/schemas/profile.schema.json
kind: profile
name: extended
about: The core profile, plus scenarios to run before a release rather than on every change.
scenarios: ["*"]
levels: [core, extended]
