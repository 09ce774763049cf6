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
          action: {delay: 5 s}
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

  - id: full-pending-queue
    title: A full Pulsar producer queue is reported to the application
    about: >
      The broker's first receipt is delayed, and the client queue holds five unconfirmed events. The
      client is set not to block, and rejects further events, which never reach the topic. The first
      five are confirmed and processed.
    clauses: [PRD-1]
    level: extended
    brokers: [pulsar]
    needs: [pending_limit]
    topology: *one-destination
    # The marked events find the queue full. With a key each, none waits for an earlier one.
    workload: {events: 8, keys: 8, payload_bytes: 256, marked: [6, 7, 8]}
    workers:
      producer:
        role: producer
        options: {pulsar: {outbound_queue: 5, block_if_queue_full: false}}
      consumer: *inbox-consumer
    phases:
      - {name: publish, start: [consumer, producer], until: {exited: producer}}
      - {name: handle, until: {acknowledged: source}}
    faults:
      - frame:
          id: late
          worker: producer
          frame: {pulsar: SendReceipt}
          which: {event: 1}
          action: {delay: 5 s}
    checks:
      - confirmed: {of: unmarked, count: {exactly: 1}}
      - confirmed: {of: marked, count: {exactly: 0}}
      - messages: {of: marked, topic: source, count: {exactly: 0}}
      - effects: {of: unmarked, count: {exactly: 1}}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      # A client that blocks publishes the same events once the queue has room.
      - id: block-when-full
        defect: wrong_setting
        change: {workers: {producer: {options: {pulsar: {block_if_queue_full: true}}}}}
        caught_by: messages
        strikes: marked
