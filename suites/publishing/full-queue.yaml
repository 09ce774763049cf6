# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# The client buffers messages in a bounded queue between the application and the broker.
kind: suite
property: publishing
include: [../fragments/billing.yaml]
scenarios:
  - id: full-queue
    title: A full producer queue is reported to the application
    about: >
      The broker's first acknowledgment is delayed, and the client queue holds five unacknowledged
      events. The client rejects further events, so the application knows immediately that they were
      not published. The first five are acknowledged and processed.
    clauses: [PRD-1]
    level: core
    # The Rust Pulsar client does not count messages that await acknowledgment.
    brokers: [kafka]
    topology: *one-destination
    # The marked events find the queue full.
    workload: {events: 8, keys: 4, payload_bytes: 256, marked: [6, 7, 8]}
    workers:
      producer:
        role: producer
        pattern: tell-when-full
        options: {kafka: {queue.buffering.max.messages: 5}}
      consumer: *inbox-consumer
    phases:
      - {name: publish, start: [consumer, producer], until: {exited: producer}}
      - {name: handle, until: {acknowledged: source}}
    faults:
      - frame:
          id: late
          worker: producer
          frame: {kafka: ProduceResponse}
          which: {event: 1}
          action: {delay: 2 s}
    checks:
      - confirmed: {of: unmarked, count: {exactly: 1}}
      - confirmed: {of: marked, count: {exactly: 0}}
      - messages: {of: marked, topic: source, count: {exactly: 0}}
      - effects: {of: unmarked, count: {exactly: 1}}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      # Drops the events silently and reports them as published.
      - id: drop-when-full
        defect: wrong_worker
        change: {workers: {producer: {pattern: drop-when-full}}}
        caught_by: confirmed
        strikes: marked
