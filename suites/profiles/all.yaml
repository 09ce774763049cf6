# yaml-language-server: $schema=../../fixtures/schemas/profile.schema.json
kind: profile
name: all
about: All scenarios of all levels, including informational ones.
scenarios: ["*"]
