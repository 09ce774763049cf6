# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# A read model that keeps each product's newest snapshot, regardless of arrival order.
kind: suite
property: snapshots
scenarios:
  - id: newest-version
    title: Late, duplicate and out-of-order snapshots are ignored
    about: >
      The read model has the second snapshots of two products when their first snapshots arrive,
      twice each. These are acknowledged as superseded, and the read model is unchanged.
    clauses: [SNP-1]
    level: core
    brokers: [kafka, pulsar]
    topology: &topology
      partitions: 1
      destinations:
        read-model: {subscription: shared}
    # `marked` selects the snapshots of those two products.
    workload:
      events: 8
      keys: 4
      payload_bytes: 128
      marked: [1, 2, 5, 6]
      again: [{event: 5, payload: same}, {event: 1, payload: same}, {event: 2, payload: same}]
    workers:
      in-time: &in-time {role: producer, publishes: {events: [3, 4, 5, 6, 7, 8]}}
      late: &late {role: producer, publishes: {events: [1, 2]}}
      copies: {role: producer, publishes: again}
      sync: &sync {role: consumer, pattern: snapshot, destination: read-model}
    phases:
      - {name: in-time, start: [sync, in-time], until: {exited: in-time}}
      - {name: late, start: [late, copies], until: drained}
    checks:
      - agrees: {}
      - order: {by: effect}
      - effects: {of: all, count: {at_most: 1}}
      - conserved: {}
      - drained: {}
    limits: &limits {deadline_s: 60, deliveries: 60}
    controls:
      - id: last-arrival-wins
        defect: wrong_worker
        change: {workers: {sync: {pattern: last-arrival}}}
        caught_by: agrees
        strikes: marked

  - id: one-writer
    title: A read model stays consistent if every writer checks versions
    about: >
      A second version-aware process handles the late snapshots of two products, and the read model
      still matches the effects. In the negative control, that process writes unconditionally and
      the drift is detected.
    clauses: [SNP-2]
    level: core
    brokers: [kafka, pulsar]
    topology: *topology
    workload: &workload {events: 8, keys: 4, payload_bytes: 128, marked: [1, 2, 5, 6]}
    workers:
      in-time: *in-time
      late: *late
      sync: *sync
      other: *sync
    phases:
      - &published {name: published, start: [sync, in-time], until: {exited: in-time}}
      - &handled {name: handled, until: {acknowledged: source}, stop: [sync]}
      - {name: late, start: [other, late], until: drained}
    checks:
      - agrees: {}
    limits: *limits
    controls:
      - id: second-writer
        defect: wrong_worker
        change: {workers: {other: {pattern: last-arrival}}}
        caught_by: agrees
        strikes: marked

  - id: drift-is-corrected
    title: Reconciliation reports and repairs only the rows that drifted
    about: >
      A second writer stores stale snapshots of two products. Reconciliation against the effects
      lists and repairs those two, and leaves the other two unchanged.
    clauses: [SNP-3]
    level: core
    brokers: [kafka, pulsar]
    topology: *topology
    workload: *workload
    workers:
      in-time: *in-time
      late: *late
      sync: *sync
      other: {role: consumer, pattern: last-arrival, destination: read-model}
      reconciler: {role: reconciler, pattern: compare-each}
    phases:
      - *published
      - *handled
      - {name: drift, start: [other, late], until: drained, stop: [other]}
      - {name: reconcile, start: [reconciler], until: {exited: reconciler}}
    checks:
      - agrees: {}
      - reconciled: {of: marked}
    limits: *limits
    controls:
      # Compares only row counts, which are four on both sides.
      - id: counts-only
        defect: wrong_worker
        change: {workers: {reconciler: {pattern: compare-counts}}}
        caught_by: agrees
        strikes: marked
      # Nothing drifts, so a real comparison must not list these two products.
      - id: nothing-drifted
        defect: wrong_worker
        change: {workers: {other: {pattern: snapshot}}}
        caught_by: reconciled
        strikes: marked
