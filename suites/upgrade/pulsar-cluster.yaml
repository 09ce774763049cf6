# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# Rolling upgrades of a Pulsar cluster: the bookies and then the brokers, one at a time. The rollback
# takes the reverse order.
kind: suite
property: upgrade
include: [../fragments/billing.yaml, ../fragments/cluster.yaml]
scenarios:
  - id: cluster-under-traffic
    title: A cluster's rolling upgrade and rollback under traffic lose no event
    about: >
      Two events a second are published and consumed while each of three bookies and three brokers
      is upgraded, and then while each is rolled back. Every event has one effect.
    clauses: [ACK-3, VER-1]
    level: extended
    brokers: [pulsar]
    topology: *cluster
    # The marked events are the traffic of the rollback.
    workload:
      events: 480
      keys: 5
      payload_bytes: 256
      marked: [
        241, 242, 243, 244, 245, 246, 247, 248, 249, 250, 251, 252, 253, 254, 255, 256, 257, 258, 259, 260,
        261, 262, 263, 264, 265, 266, 267, 268, 269, 270, 271, 272, 273, 274, 275, 276, 277, 278, 279, 280,
        281, 282, 283, 284, 285, 286, 287, 288, 289, 290, 291, 292, 293, 294, 295, 296, 297, 298, 299, 300,
        301, 302, 303, 304, 305, 306, 307, 308, 309, 310, 311, 312, 313, 314, 315, 316, 317, 318, 319, 320,
        321, 322, 323, 324, 325, 326, 327, 328, 329, 330, 331, 332, 333, 334, 335, 336, 337, 338, 339, 340,
        341, 342, 343, 344, 345, 346, 347, 348, 349, 350, 351, 352, 353, 354, 355, 356, 357, 358, 359, 360,
        361, 362, 363, 364, 365, 366, 367, 368, 369, 370, 371, 372, 373, 374, 375, 376, 377, 378, 379, 380,
        381, 382, 383, 384, 385, 386, 387, 388, 389, 390, 391, 392, 393, 394, 395, 396, 397, 398, 399, 400,
        401, 402, 403, 404, 405, 406, 407, 408, 409, 410, 411, 412, 413, 414, 415, 416, 417, 418, 419, 420,
        421, 422, 423, 424, 425, 426, 427, 428, 429, 430, 431, 432, 433, 434, 435, 436, 437, 438, 439, 440,
        441, 442, 443, 444, 445, 446, 447, 448, 449, 450, 451, 452, 453, 454, 455, 456, 457, 458, 459, 460,
        461, 462, 463, 464, 465, 466, 467, 468, 469, 470, 471, 472, 473, 474, 475, 476, 477, 478, 479, 480]
    workers:
      # Each publishes for two minutes, which six restarts need on a busy machine.
      producer: &producer
        role: producer
        publishes: unmarked
        options: {pulsar: {<<: *patient, publish_every_ms: 500}}
      later: {<<: *producer, publishes: marked}
      consumer: *inbox-consumer
    phases:
      - {name: upgrade, start: [consumer, producer], until: {exited: producer}}
      - {name: rollback, start: [later], until: drained}
    faults:
      - swap: &up-under-traffic
          id: up
          target: broker
          to: new
          how: stopped
          in_phase: upgrade
          at: {worker: producer, frame: {pulsar: Send}, which: {nth: 3}}
          down_for: 1 s
      - swap: &back-under-traffic
          id: back
          target: broker
          to: old
          how: stopped
          in_phase: rollback
          at: {worker: later, frame: {pulsar: Send}, which: {nth: 3}}
          down_for: 1 s
    checks:
      - takes_over: {}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 600, deliveries: 4000}
    controls:
      - id: announce-without-effect
        defect: wrong_worker
        change: {workers: {consumer: {pattern: announce-without-effect}}}
        caught_by: effects
        strikes: all

  - id: cluster-backlog
    title: Backlog, ACK holes, DLQ, schema and policies survive a cluster's upgrade and rollback
    about: >
      A consumer crashes and leaves a backlog, two DLQ messages and gaps in its ACKs. The topic has a
      schema and policies of its own. All must be unchanged after the upgrade and after the rollback,
      and a second consumer processes the rest.
    clauses: [ACK-3, DLQ-1, VER-1]
    level: extended
    brokers: [pulsar]
    topology:
      <<: *cluster-with-dlq
      settings:
        pulsar:
          messageTTL: 86400
          topic/maxUnackedMessagesOnConsumer: 500
          topic/retention: '{"retentionTimeInMinutes": 60, "retentionSizeInMB": -1}'
          topic/schema: '{"type": "STRING", "schema": "", "properties": {"owner": "billing"}}'
    workload: {events: 40, keys: 5, payload_bytes: 256, poison: [3, 8]}
    workers:
      producer: {role: producer}
      first:
        <<: *inbox-consumer
        handler:
          - {of: poison, does: fail_for_good}
          - {of: {events: [5, 9, 13]}, does: forget_ack}
          - {of: {events: [25]}, does: crash}
        dead_letter: &dead-letter {mode: application, max_deliveries: 2, on_failure: retry}
      second:
        <<: *inbox-consumer
        handler: [{of: poison, does: fail}]
        dead_letter: *dead-letter
    phases: &idle-upgrade
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: half, start: [first], until: {exited: first}}
      - {name: upgrade, until: {exited: producer}}
      - {name: rollback, until: {exited: producer}}
      - {name: rest, start: [second], until: drained}
    faults: &up-and-back
      - swap: &up {id: up, target: broker, to: new, how: stopped, in_phase: upgrade, down_for: 1 s}
      - swap: {<<: *up, id: back, to: old, in_phase: rollback}
    checks:
      - takes_over: {}
      - survives: {during: up}
      - survives: {during: back}
      - dead_letters: {of: poison, copies: {exactly: 1}, fidelity: payload_and_properties}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: *limits
    controls:
      - &no-effects
        id: announce-without-effect
        defect: wrong_worker
        change:
          workers:
            first: {pattern: announce-without-effect}
            second: {pattern: announce-without-effect}
        caught_by: effects
        strikes: healthy

  - id: cluster-delayed-messages
    title: Delayed messages survive a cluster's upgrade and rollback, and are not delivered early
    about: >
      A consumer sends some events to the retry topic with a delay of three minutes, and crashes. The
      cluster is upgraded and rolled back. A second consumer gets those events when they are due.
    clauses: [RTY-4, VER-1]
    level: extended
    brokers: [pulsar]
    needs: [retry_topic]
    topology: *cluster
    workload: {events: 30, keys: 5, payload_bytes: 256, marked: [2, 5, 8, 11, 14, 17, 20]}
    workers:
      producer: {role: producer}
      first:
        <<: *inbox-consumer
        handler:
          - {of: marked, does: {reconsume_later: 180 s}, times: 1}
          # Its ACKs for the delayed events reach the broker before the crash.
          - {of: {events: [24]}, does: {slow: 1 s}}
          - {of: {events: [25]}, does: crash}
      second:
        <<: *inbox-consumer
        # The client subscribes to the retry topic only if a handler rule uses it.
        handler: [{of: {events: [29]}, does: {reconsume_later: 100 ms}, times: 1}]
    phases: *idle-upgrade
    faults: *up-and-back
    checks:
      - takes_over: {}
      - survives: {during: up}
      - survives: {during: back}
      # Slightly less than the delay, to allow for timing error on a busy machine.
      - gaps: {of: marked, between: first_two, at_least_ms: 175000}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: *limits
    controls: [{<<: *no-effects, strikes: all}]

  - id: cluster-deduplication
    title: Producer deduplication survives a cluster's upgrade and rollback
    about: >
      Early in the upgrade and in the rollback, the proxy drops the acknowledgment of a publish. The
      producer sends that message again to the topic's next owner, which must not store a second copy.
    clauses: [PRO-2, PRD-3, VER-1]
    level: extended
    brokers: [pulsar]
    needs: [idempotent_producer]
    topology:
      <<: *cluster
      # With two brokers, the rollback always moves the topic from the new version to the old one.
      nodes: 2
      settings: {pulsar: {deduplication: true}}
    workload:
      events: 60
      keys: 5
      payload_bytes: 256
      marked: [
        31, 32, 33, 34, 35, 36, 37, 38, 39, 40, 41, 42, 43, 44, 45,
        46, 47, 48, 49, 50, 51, 52, 53, 54, 55, 56, 57, 58, 59, 60]
    workers:
      producer:
        role: producer
        publishes: unmarked
        options: {pulsar: &slow-and-patient {producer_name: shop, operation_timeout_ms: 600000, publish_every_ms: 4000}}
      later:
        role: producer
        publishes: marked
        # Some clients count from zero again, so under the same name these would be duplicates.
        options: {pulsar: {<<: *slow-and-patient, producer_name: market}}
      consumer: *inbox-consumer
    # The consumer starts last, so that no restart causes a redelivery.
    phases:
      - {name: upgrade, start: [producer], until: {exited: producer}}
      - {name: rollback, start: [later], until: {exited: later}}
      - {name: handle, start: [consumer], until: drained}
    faults:
      - frame: &drop {id: unconfirmed, worker: producer, frame: {pulsar: SendReceipt}, which: {nth: 3}, action: drop}
      - frame: {<<: *drop, id: later-unconfirmed, worker: later}
      - swap: *up-under-traffic
      - swap: *back-under-traffic
    checks:
      - takes_over: {}
      - deliveries: {of: all, count: {exactly: 1}}
      - confirmed: {of: all, count: {exactly: 1}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
    limits: *limits
    controls:
      - id: without-deduplication
        defect: wrong_setting
        change: {settings: {pulsar: {deduplication: false}}}
        caught_by: deliveries
