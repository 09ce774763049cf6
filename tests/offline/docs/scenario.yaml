# Supplies the keys that a `yaml scenario` example in the manual leaves out.
title: Example from the manual
about: A consumer crashes before its ACK.
clauses: [ACK-3]
level: core
brokers: [kafka]
topology: {partitions: 3, destinations: {billing: {subscription: shared}}}
workload: {events: 30, keys: 6, payload_bytes: 0}
workers:
  producer: {role: producer}
  consumer:
    role: consumer
    pattern: inbox
    destination: billing
    count: 2
    options: {kafka: {session.timeout.ms: 6000}}
phases:
  - {name: handle, start: [consumer, producer], until: drained}
faults:
  - kill:
      id: crash
      when: {worker: consumer, point: before_ack, event: {ordinal: 7}}
      then: restart
checks:
  - effects: {of: all, count: {exactly: 1}}
  - deliveries: {of: all, count: {at_least: 1}}
limits: {deadline_s: 120, deliveries: 300}
controls:
  - id: no-inbox
    defect: wrong_worker
    change: {workers: {consumer: {pattern: no-inbox}}}
    caught_by: effects
    strikes: all
