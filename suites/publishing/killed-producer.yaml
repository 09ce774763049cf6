# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# When send returns, the client has the message, but the broker may not.
kind: suite
property: publishing
include: [../fragments/billing.yaml]
scenarios:
  - id: killed-and-not-there
    title: A producer crashes after send returns, and the broker never receives the event
    about: >
      The client sends the last event, the request is dropped, and the producer is killed. The event
      was never acknowledged, so it does not count as lost.
    clauses: [PRD-1]
    level: core
    brokers: [pulsar, kafka]
    topology: *one-destination
    # The marked event belongs to the producer that is killed.
    workload: &workload {events: 8, keys: 4, payload_bytes: 256, marked: [8]}
    workers: &workers
      first: {role: producer, publishes: unmarked}
      doomed: {role: producer, publishes: marked}
      consumer: *inbox-consumer
    phases: &phases
      - {name: confirmed, start: [consumer, first], until: {exited: first}}
      - {name: sent, start: [doomed], until: faults_done}
      - {name: rest, until: {acknowledged: source}}
    faults:
      - frame:
          id: death
          worker: doomed
          frame: {pulsar: Send, kafka: ProduceRequest}
          # This producer sends only one request.
          which: {nth: 1}
          action: drop
          then: stay_dead
    checks:
      - confirmed: {of: unmarked, count: {exactly: 1}}
      - confirmed: {of: marked, count: {exactly: 0}}
      - messages: {of: marked, topic: source, count: {exactly: 0}}
      - effects: {of: unmarked, count: {exactly: 1}}
      - effects: {of: marked, count: {exactly: 0}}
      - conserved: {}
    limits: &limits {deadline_s: 60, deliveries: 60}
    controls: &controls
      # Counts the event as published once the call has returned.
      - id: counts-the-call
        defect: wrong_worker
        change: {workers: {doomed: {pattern: sent-is-published}}}
        caught_by: confirmed
        strikes: marked

  - id: killed-and-there
    title: A producer crashes before the acknowledgment, but the event is stored
    about: >
      The broker's response is dropped and the producer is killed. The event was never acknowledged,
      but it has exactly one effect: it is neither lost nor duplicated.
    clauses: [PRD-1]
    level: core
    brokers: [pulsar, kafka]
    topology: *one-destination
    workload: *workload
    workers: *workers
    phases: *phases
    faults:
      - frame:
          id: death
          worker: doomed
          frame: {pulsar: SendReceipt, kafka: ProduceResponse}
          which: {nth: 1}
          action: drop
          then: stay_dead
    checks:
      - confirmed: {of: unmarked, count: {exactly: 1}}
      - confirmed: {of: marked, count: {exactly: 0}}
      - messages: {of: marked, topic: source, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - conserved: {}
    limits: *limits
    controls: *controls
