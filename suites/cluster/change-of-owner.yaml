# yaml-language-server: $schema=../../fixtures/schemas/suite.schema.json
# The four faults of the quick profile, each while another broker takes the topic over.
kind: suite
property: cluster
include: [../fragments/billing.yaml, ../fragments/cluster.yaml]
scenarios:
  - id: sigkill-before-ack
    title: A new owner redelivers the event whose consumer crashed before its ACK
    about: >
      The consumer commits an effect and is killed before it can acknowledge. The topic's owner is
      then killed too. Another broker redelivers the event, and the inbox prevents a second effect.
    clauses: [ACK-3]
    level: extended
    brokers: [pulsar]
    topology:
      <<: *cluster
      # Otherwise the owner's crash also loses the earlier ACKs, as in `confirmed-acks-lost`.
      settings: {pulsar: {persistence: *every-ack-stored}}
    workload: {events: 20, keys: 5, payload_bytes: 256, marked: [7]}
    workers:
      producer: {role: producer}
      first: *inbox-consumer
      second: *inbox-consumer
    phases:
      - {name: publish, start: [producer], until: {exited: producer}}
      - {name: crash, start: [first], until: faults_done}
      - {name: failover, until: {exited: producer}}
      - {name: rest, start: [second], until: drained}
    faults:
      - kill:
          id: sigkill
          when: {worker: first, point: before_ack, event: {ordinal: 7}}
          then: stay_dead
          earlier_acks: visible
      - restart: {id: owner, target: broker, how: killed, in_phase: failover, down_for: 1 s}
    checks:
      - deliveries: {of: marked, count: {at_least: 2}}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: &limits {deadline_s: 300, deliveries: 200}
    controls:
      - id: no-inbox
        defect: wrong_worker
        change: {workers: {first: {pattern: no-inbox}, second: {pattern: no-inbox}}}
        caught_by: effects

  - id: past-ack-timeout
    title: A new owner gives the event of a slow handler to a second consumer
    about: >
      One consumer keeps an event's transaction open past its ACK timeout. The topic's owner stops
      before the request for a redelivery reaches it. Another broker delivers the event to the second
      consumer, both process it concurrently, and the inbox allows only one effect.
    clauses: [LIFE-2, INB-2]
    level: extended
    brokers: [pulsar]
    needs: [ack_timeout]
    topology: *cluster
    workload: {events: 1, keys: 1, payload_bytes: 256, marked: [1]}
    workers:
      producer: {role: producer}
      slow:
        <<: *inbox-consumer
        options: {pulsar: {ack_timeout_ms: 5000}}
        # The minimum that the native client accepts.
        client_options: {pulsar-client-python: {ack_timeout_ms: 10000}}
      second: *inbox-consumer
    phases:
      - {name: receive, start: [slow, producer], until: {triggered: too-long-handling}}
      - {name: failover, start: [second], until: drained}
    faults:
      - stall:
          id: too-long-handling
          when: {worker: slow, point: in_transaction, event: {ordinal: 1}}
          until: received_elsewhere
      - restart:
          id: owner
          target: broker
          how: stopped
          in_phase: failover
          at: {worker: slow, frame: {pulsar: RedeliverUnacknowledgedMessages}, which: {nth: 1}}
          down_for: 1 s
      # If the slow consumer reached the new owner first, the event would wait in its own queue.
      - frame: {id: late, worker: slow, frame: {pulsar: Subscribe}, which: {nth: 2}, action: {delay: 10 s}}
    checks:
      - overlap: {of: marked}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: *limits
    controls:
      - id: unguarded
        defect: wrong_worker
        change: {workers: {slow: {pattern: unguarded}, second: {pattern: unguarded}}}
        caught_by: effects

  - id: missing-dlq-subscription
    title: A new owner deletes the messages of a DLQ without a subscription
    about: >
      Three poison events go to a DLQ that has no subscription. The cluster accepts them, but none
      remains after the topic has moved to another broker and is trimmed.
    clauses: [DLQ-1]
    level: extended
    brokers: [pulsar]
    hazard: true
    topology:
      <<: *cluster
      dead_letter: {topic: created, subscription: absent}
    workload: {events: 12, keys: 4, payload_bytes: 256, poison: [3, 6, 9]}
    workers:
      producer: {role: producer}
      consumer: &failing-consumer
        <<: *inbox-consumer
        handler: [{of: poison, does: fail}]
        dead_letter: {mode: application, max_deliveries: 2, on_failure: retry}
        options: {pulsar: {attempt_backoff_ms: 20}}
    phases:
      - {name: fail, start: [consumer, producer], until: dead_lettered}
      - {name: rest, until: drained, stop: [consumer]}
    faults:
      - withhold: {id: no-subscription, piece: dead_letter_subscription}
      - admin: {id: move, action: move_topic, topic: dead_letter, after: rest}
      - admin: {id: trim, action: unload_and_trim, topic: dead_letter, after: rest}
    checks:
      - unretained: {of: poison}
      - effects: {of: healthy, count: {exactly: 1}}
      - drained: {}
    limits: *limits
    controls:
      - id: subscription-created
        defect: wrong_setting
        change: {dead_letter: {topic: created, subscription: created}}
        caught_by: unretained
        strikes: poison

  - id: interrupted-redrive
    title: An interrupted redrive resumes on a new owner
    about: >
      Six events go to the DLQ. After the fix, a redriver is killed after the fourth message, and the
      owner of both topics is killed too. A second run completes the redrive on another broker, and
      each event has one effect.
    clauses: [RDR-3]
    level: extended
    brokers: [pulsar]
    topology: *cluster-with-dlq
    workload: {events: 12, keys: 4, payload_bytes: 256, poison: [2, 4, 5, 7, 8, 10]}
    workers:
      producer: {role: producer}
      consumer: *failing-consumer
      fixed: *inbox-consumer
      redriver: &redriver
        role: redriver
        pattern: keep-id
        destination: billing
        redrive: {pilot: 5, rate_per_s: 4}
      resumed: *redriver
      later: *inbox-consumer
    phases:
      - {name: fail, start: [consumer, producer], until: dead_lettered, stop: [consumer]}
      - {name: crash, start: [fixed, redriver], until: faults_done, stop: [fixed]}
      - {name: failover, until: {exited: producer}}
      - {name: resume, start: [later, resumed], until: redriven}
    faults:
      - kill:
          id: sigkill
          when: {worker: redriver, point: redriven, event: {arrival: 4}}
          then: stay_dead
      - restart: {id: owner, target: broker, how: killed, in_phase: failover, down_for: 1 s}
    checks:
      - dead_letters: {of: poison, copies: {at_least: 1}, fidelity: payload_and_properties}
      - effects: {of: all, count: {exactly: 1}}
      - drained: {}
      - conserved: {}
    limits: *limits
    controls:
      # Killed after the broker records the DLQ message's ACK and before the message is republished.
      # The policy stores each ACK at once, or the owner's crash would undo it and hide the loss.
      - id: ack-before-republish
        defect: wrong_worker
        change:
          workers: {redriver: {pattern: ack-before-republish}}
          faults: {sigkill: {at: ack_visible}}
          settings: {pulsar: {persistence: *every-ack-stored}}
        caught_by: conserved
