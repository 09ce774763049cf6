# yaml-language-server: $schema=../../fixtures/schemas/fragments.schema.json
# Definitions shared by the scenarios with a loss of power.
kind: fragments
fragments:
  synced: &synced
    kafka: {log.flush.interval.messages: 1}
    pulsar: {journalSyncData: true}
  unsynced: &unsynced
    # Kafka's default is the largest number, which means never.
    kafka: {log.flush.interval.messages: 1000000000}
    pulsar: {journalSyncData: false}
  twenty-events: &twenty-events {events: 20, keys: 5, payload_bytes: 256}
  # No worker runs while the power is off, so none can repair a loss with a retry.
  publish-then-read: &publish-then-read
    - {name: publish, start: [producer], until: {exited: producer}}
    - {name: outage, until: {exited: producer}}
    - {name: read, start: [consumer], until: drained}
  # For an expected loss. Only one message comes before it, because a server that syncs every few messages
  # could save several by chance. The second comes after it, and shows that the consumer would get them.
  one-more-event: &one-more-event {events: 2, keys: 1, payload_bytes: 256, marked: [2]}
  early-and-late: &early-and-late
    early: {role: producer, publishes: {events: [1]}}
    late: {role: producer, publishes: {events: [2]}}
    consumer: {role: consumer, pattern: inbox, destination: billing}
  publish-twice: &publish-twice
    - {name: publish, start: [early], until: {exited: early}}
    - {name: outage, until: {exited: early}}
    - {name: read, start: [consumer, late], until: drained}
  early-one-lost: &early-one-lost
    - confirmed: {of: all, count: {exactly: 1}}
    - lost: {of: unmarked}
    - effects: {of: marked, count: {exactly: 1}}
  all-nodes-lose-power: &all-nodes-lose-power
    - restart: {id: power, target: all_nodes, how: power_loss, in_phase: outage, down_for: 500 ms}
  nothing-lost: &nothing-lost
    - confirmed: {of: all, count: {exactly: 1}}
    - effects: {of: all, count: {exactly: 1}}
    - drained: {}
    - conserved: {}
  power-limits: &power-limits {deadline_s: 300, deliveries: 200}
