# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# The same handler, finishing before and after the timeout that triggers redelivery.
kind: suite
property: ack-timeout
include: [../fragments/billing.yaml]
scenarios:
  - id: inside-limit
    title: A handler that takes less than the ACK timeout causes no redelivery
    about: >
      The handler keeps one event's transaction open for 20 percent of the timeout. The event has
      one delivery and one effect.
    clauses: [LIFE-2]
    level: core
    brokers: [pulsar, kafka]
    needs: [ack_timeout, max_poll_interval]
    topology: *one-destination
    workload: {events: 10, keys: 5, payload_bytes: 256}
    workers:
      producer:
        role: producer
      consumer:
        <<: *inbox-consumer
        options:
          # Prefetch one message: the client's timeout also runs for messages in its receiver queue.
          pulsar: {ack_timeout_ms: 3000, receiver_queue: 1}
          kafka: {max.poll.interval.ms: 3000, session.timeout.ms: 3000, heartbeat.interval.ms: 300}
        client_options:
          pulsar: {flow_permits: 1}
          # The minimum that the native client accepts.
          pulsar-client-python: {ack_timeout_ms: 10000}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - stall:
          id: long-handling
          when: {worker: consumer, point: in_transaction, event: {ordinal: 5}}
          until: {percent_of_ack_timeout: 20}
    checks:
      - within_limit: {of: struck}
      - deliveries: {of: struck, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 60}
    controls:
      - id: limit-too-short
        defect: wrong_setting
        change:
          faults:
            # The check is inconclusive if the runner pauses for longer than the excess.
            long-handling: {until: {percent_of_ack_timeout: 140}}
        caught_by: within_limit

  - id: past-limit
    title: The ACK timeout does not cancel a slow handler
    about: >
      The first consumer keeps an event's transaction open until the second receives the same event.
      Both process it concurrently, and the inbox allows only one effect.
    clauses: [LIFE-2, INB-2]
    level: core
    brokers: [pulsar, kafka]
    needs: [ack_timeout, max_poll_interval]
    topology: *one-destination
    workload: {events: 10, keys: 5, payload_bytes: 256}
    workers:
      producer:
        role: producer
      consumer:
        <<: *inbox-consumer
        count: 2
        options:
          # The next event fills the receiver queue, so the redelivery must go to the other
          # consumer. Some clients request redelivery only once, however long the handler takes.
          pulsar: {ack_timeout_ms: 1000, receiver_queue: 1}
          kafka: {max.poll.interval.ms: 1500, session.timeout.ms: 1500, heartbeat.interval.ms: 300}
        client_options:
          # In this client (6.9.1), a full queue blocks the timer, so the timeout would never fire.
          # It keeps requesting redelivery until the other consumer gets the event.
          pulsar: {receiver_queue: 100, flow_permits: 100}
          pulsar-client-python: {ack_timeout_ms: 10000}
    phases:
      - {name: flow, start: [consumer, producer], until: drained}
    faults:
      - stall:
          id: too-long-handling
          when: {worker: consumer, point: in_transaction, event: {ordinal: 5}}
          until: received_elsewhere
    checks:
      - overlap: {of: struck}
      - deliveries: {of: struck, count: {at_least: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: {deadline_s: 60, deliveries: 100}
    controls:
      - id: unguarded
        defect: wrong_worker
        change:
          workers:
            consumer:
              pattern: unguarded
              # The other events are not deduplicated either, and a short timeout would redeliver
              # some on a slow machine.
              options:
                pulsar: {ack_timeout_ms: 3000}
                kafka: {max.poll.interval.ms: 4000, session.timeout.ms: 4000}
              client_options: {pulsar-client-python: {ack_timeout_ms: 10000}}
          # Use the last event, because events queued behind it would also time out.
          faults:
            too-long-handling: {event: {ordinal: 10}}
        caught_by: effects
