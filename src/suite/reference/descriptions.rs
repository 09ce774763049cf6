//! One-sentence descriptions of clauses, capabilities and patterns, for the schemas and `ackproof
//! explain`. These have no Rust type to carry doc comments. Each list must match `vocabulary`.

/// The clauses of the delivery contract.
pub const CLAUSES: &[(&str, &str)] = &[
    ("PRD-1", "A send call that has returned guarantees only that the client queued the message."),
    ("PRD-2", "After a send timeout or lost producer ACK, the outcome is unknown, not failed."),
    ("PRD-3", "Broker-side publish deduplication does not replace a consumer inbox."),
    ("PRD-4", "A producer ACK does not imply processing; the producer must query the result."),
    ("SUB-1", "Each subscription gets every event; consumers of one subscription share them."),
    ("SUB-2", "Exclusive, Failover, Shared and Key_Shared deliver events as documented."),
    ("SUB-3", "Key_Shared alone does not guarantee per-key ordering of database writes."),
    (
        "SUB-4",
        "A subscription resumes at its oldest unacknowledged message; a new one starts at the \
         latest.",
    ),
    ("ACK-1", "An individual ACK acknowledges only its own message."),
    (
        "ACK-2",
        "A cumulative ACK covers all earlier messages, and has no effect on shared subscriptions.",
    ),
    (
        "ACK-3",
        "A crash after the write but before the ACK causes a redelivery, which the inbox \
         deduplicates.",
    ),
    ("ACK-4", "A crash after the ACK but before the write loses the event permanently."),
    ("ACK-5", "The same id with a different payload is a conflict, not a duplicate."),
    ("ACK-6", "A failed ACK does not mean that the database write failed."),
    ("LIFE-1", "Reconnect, close and backoff give no guarantee about in-flight processing."),
    (
        "LIFE-2",
        "An ack timeout or a nack does not cancel the handler that is processing the event.",
    ),
    (
        "LIFE-3",
        "On SIGTERM, a consumer stops receiving, finishes its transaction and leaves the rest \
         unacknowledged.",
    ),
    ("RTY-1", "The redelivery count from plain nacks is not durable."),
    ("RTY-2", "The retry topic's count survives restarts, and exhausted retries go to the DLQ."),
    ("RTY-3", "Processing attempts and effects are counted separately."),
    (
        "RTY-4",
        "Too short a retry delay overloads a failing dependency; too long a delay adds user \
         latency.",
    ),
    ("DLQ-1", "DLQ messages may not be retained if the DLQ topic has no subscription."),
    ("DLQ-2", "A client's DLQ policy works only on Shared and Key_Shared subscriptions."),
    (
        "DLQ-3",
        "A DLQ message keeps the original id, payload and source, plus the failure reason and \
         time.",
    ),
    ("DLQ-4", "Transient failures are retried; permanent failures go to the DLQ."),
    ("RDR-1", "Redriving the DLQ before fixing the cause multiplies failures."),
    (
        "RDR-2",
        "After the fix, a redrive verifies a canary batch, ramps up at a limited rate and keeps \
         event ids.",
    ),
    ("RDR-3", "An interrupted redrive has recorded its progress and can resume."),
    ("INB-1", "The inbox row, domain change and stored result commit in one transaction."),
    ("INB-2", "A unique constraint resolves concurrent processing of the same event."),
    ("INB-3", "A stuck row is reclaimed under a new owner generation, which fences the old owner."),
    ("EXT-1", "An external call needs an idempotency key, a status lookup or a compensation."),
    (
        "OBS-1",
        "Attempts, effects, durations, DLQ messages, latency and user impact are separate metrics.",
    ),
    ("VER-1", "Results apply only to servers and clients that reported their pinned version."),
    ("OUT-1", "A database write and a publish are not atomic without an outbox."),
    ("OUT-2", "The domain change and the outbox row commit in one transaction."),
    (
        "OUT-3",
        "A relay killed after publishing rows but before marking them republishes the same ids.",
    ),
    (
        "OUT-4",
        "A failing outbox row is retried three times, then stays `dead` until an operator \
         requeues it.",
    ),
    ("OUT-5", "Each application has its own outbox table."),
    (
        "OUT-6",
        "The envelope has an id, type, aggregate, payload and time, and is JSON-encoded only once.",
    ),
    ("OUT-7", "The relay skips no rows when transactions commit out of order."),
    ("PRO-1", "`acks=all` with in-sync replicas survives the loss of a broker."),
    ("PRO-2", "Producer idempotence deduplicates network retries, but not application resends."),
    ("CON-1", "The deduplication key is the event id plus the consumer group."),
    ("CON-2", "The effect and the processed-id record commit in one transaction."),
    ("CON-3", "The processed-id table is separate from the log table and has one unique index."),
    ("CON-4", "The offset commit follows the database commit; a failed offset commit is harmless."),
    ("CON-5", "The partition key preserves event order within an aggregate."),
    (
        "CON-6",
        "A batch uses one lookup, per-target sums, one write and one id record, then commits.",
    ),
    ("CON-7", "Consumer groups are isolated and scale independently."),
    ("CON-8", "Limited stock is never over-issued under concurrency, duplicates or crashes."),
    ("DLT-1", "After bounded retries, a record goes to the DLQ and later records proceed."),
    (
        "DLT-2",
        "A missing DLQ topic blocks a consumer's DLQ publish, but loses no messages. Only a DLQ \
         that the broker writes for a share group loses them.",
    ),
    ("DLT-3", "A single-partition DLQ is written at partition 0, whatever the source partition."),
    ("SNP-1", "A snapshot is applied only if its version is higher than the stored one."),
    ("SNP-2", "Each fact has a single writer."),
    ("SNP-3", "A daily reconciliation detects and corrects drift."),
    ("PWR-1", "Confirmed messages, ACKs and dead letters survive a power loss of one replica."),
    (
        "PWR-2",
        "They survive a power loss of all nodes only if the broker syncs before it confirms.",
    ),
    ("PWR-3", "Eligible leader replicas keep a last in-sync replica from spreading its own loss."),
    ("PWR-4", "An effect survives a power loss only if its commit was synced before the ACK."),
];

/// The capabilities that a client can declare.
pub(crate) const CAPABILITIES: &[(&str, &str)] = &[
    ("ack_receipt", "The client receives a broker response that confirms each ACK."),
    ("ack_timeout", "The client requests redelivery of messages not acknowledged in time."),
    ("auto_commit", "The client commits offsets automatically at an interval."),
    ("batch_index_ack", "Messages in a batch can be acknowledged individually."),
    ("chunking", "The client splits oversized messages into chunks and reassembles them."),
    (
        "consumer_protocol",
        "The client supports the rebalance protocol with broker-side assignment.",
    ),
    ("cooperative_rebalance", "A rebalance revokes only the partitions that move."),
    ("cumulative_ack", "One ACK can acknowledge a message and all earlier ones."),
    (
        "dead_letter_policy",
        "The client sends a message to the DLQ after a set number of deliveries.",
    ),
    ("dead_letter_properties", "The client's DLQ policy preserves message properties and keys."),
    (
        "dead_letter_subscription",
        "The client's DLQ policy can create the initial DLQ subscription.",
    ),
    ("exclusive", "The client supports Exclusive (single-consumer) subscriptions."),
    ("failover", "The client supports Failover (active and standby) subscriptions."),
    ("idempotent_producer", "The broker deduplicates the producer's internal retries."),
    ("key_shared", "The client supports Key_Shared (one consumer per key) subscriptions."),
    ("manual_commit", "The worker decides when to commit offsets."),
    ("max_poll_interval", "A consumer that exceeds its maximum poll interval leaves the group."),
    ("nack_delay", "The client can delay redelivery after a nack."),
    ("negative_ack", "The client can negatively acknowledge (nack) an individual message."),
    ("poll_batch", "A poll can return several records, so an offset commit can cover only some."),
    ("redelivery_count", "The client exposes a message's redelivery count to the application."),
    ("retry_topic", "The client can send a message to a retry topic with a count and a delay."),
    ("share_groups", "Consumers can share a partition and acknowledge records individually."),
    ("shared", "The client supports Shared subscriptions, which spread messages across consumers."),
    (
        "static_membership",
        "A consumer that restarts with the same instance id keeps its partitions without a \
         rebalance.",
    ),
    ("transactions", "Publishes and ACKs can commit atomically."),
    ("aborted_copy", "The producer can write a copy of a message in an aborted transaction."),
    ("delayed_delivery", "The producer can ask the broker to delay a message's delivery."),
    ("finish_call", "The producer can flush or close its client while sends are pending."),
    ("handler_threads", "Several handlers can share one consumer."),
    ("null_value", "The producer can publish a message with a null value (a tombstone)."),
    ("batched_handling", "The consumer takes `report`, and `batch_events` with `inbox`."),
    ("streamed_workload", "The producer takes its workload in chunks, and can be paced."),
    ("raw_fields", "The producer can publish binary keys, and binary or repeated headers."),
    ("topics_and_schemas", "The producer can publish to several topics, with Pulsar schemas."),
    ("chosen_partition", "The producer can publish each message to a given partition."),
    (
        "broker_dead_letters",
        "The redriver can restore a dead letter that a share group has written.",
    ),
    ("pending_limit", "The producer's send queue counts messages until the broker confirms them."),
    ("scripted_calls", "The worker makes single client calls on request, so it can run scripts."),
    ("scripted_topics", "Its scripts can use several topics, and messages without a key or value."),
];

/// The promises that a script is judged by.
pub(crate) const PROMISES: &[(&str, &str)] = &[
    ("delivered", "In a script, every confirmed publish is delivered."),
    ("redelivered", "In a script, a message that is nacked or not acknowledged is redelivered."),
    ("dead_lettered", "In a script, a message goes to the DLQ unchanged, after its last attempt."),
    (
        "stays_acknowledged",
        "In a script, a message is not redelivered after a confirmed ACK or offset commit.",
    ),
    ("no_needless_redelivery", "In a script, a message is redelivered only for a reason."),
    ("nack_delay", "In a script, a nacked message is not redelivered before its delay."),
    ("ordered", "In a script, messages arrive in order wherever the broker promises one."),
    ("flushed", "In a script, no earlier publish is pending after a flush."),
    ("backlog_cleared", "In a script, no backlog remains once every message is acknowledged."),
    ("calls_return", "In a script, every client call returns."),
    ("calls_succeed", "In a script, no client call fails without a reason."),
    ("recovers", "In a script, publishes succeed and consumers advance once a fault has healed."),
    ("atomic", "In a script, a transaction takes effect whole, and only if it is committed."),
];

/// The patterns of the reference workers. `docs/worker-protocol.md` has their steps.
pub(crate) const PATTERNS: &[(&str, &str)] = &[
    ("inbox", "Commits the effect and the inbox row in one transaction, then acknowledges."),
    ("inbox-before", "Faulty: commits the inbox row before the effect."),
    ("inbox-after", "Faulty: commits the inbox row after the effect."),
    ("find-then-insert", "Faulty: checks for the event, then inserts without a unique constraint."),
    ("ignore-fingerprint", "Faulty: treats a known id with a different payload as a duplicate."),
    ("no-inbox", "Faulty: keeps no record of processed events."),
    ("unguarded", "Faulty: runs a plain autocommit insert with no deduplication."),
    ("ack-then-effect", "Faulty: acknowledges before writing the effect."),
    ("announce-without-effect", "Faulty: reports an effect without writing it."),
    ("sent-is-published", "Faulty: counts a message as published as soon as the client queues it."),
    (
        "keep-id",
        "Republishes a DLQ message with its original id, records it, then acknowledges it.",
    ),
    ("ack-before-republish", "Faulty: acknowledges a DLQ message before republishing it."),
    ("no-pilot", "Faulty: republishes all DLQ messages without verifying a canary batch."),
    ("fresh-id", "Faulty: republishes each DLQ message with a new id."),
    (
        "limited-issue",
        "Increments the issued count in one statement, and rejects requests beyond the stock.",
    ),
    ("read-then-issue", "Faulty: increments the issued count with a non-atomic read and write."),
    (
        "issue-without-inbox",
        "Faulty: like `limited-issue`, but keeps no record of processed events.",
    ),
    ("lease", "Leases an event under a generation number, which fences an expired owner."),
    ("lease-without-generation", "Faulty: takes over a lease without fencing the old owner."),
    ("processing-is-done", "Faulty: treats an event that is still in progress as a duplicate."),
    ("processing-is-conflict", "Faulty: treats an event that is still in progress as a conflict."),
    ("batch", "Processes a batch with one lookup, per-target sums, one write and one id record."),
    ("batch-ack-first", "Faulty: acknowledges the whole batch before writing anything."),
    ("log-apart", "Like `batch`, but also logs every processing attempt in a separate table."),
    ("log-merged", "Faulty: like `log-apart`, but uses the log table for deduplication."),
    (
        "charge",
        "Charges the provider with the event id as idempotency key, and queries the status if \
         there is no response.",
    ),
    (
        "charge-without-key",
        "Faulty: charges without an idempotency key, and retries if the outcome is unknown.",
    ),
    (
        "charge-and-refund",
        "Charges the provider, issues from a limited stock, and refunds a rejected request.",
    ),
    ("charge-without-refund", "Faulty: keeps the charge for a request that it has rejected."),
    ("snapshot", "Writes a snapshot unless its key already has a newer version."),
    ("last-arrival", "Faulty: keeps the last snapshot to arrive, regardless of version."),
    (
        "tell-when-full",
        "Reports an error instead of blocking when the client's send queue is full.",
    ),
    ("drop-when-full", "Faulty: counts messages rejected by a full send queue as published."),
    ("compare-each", "Compares each row with its source, then lists and corrects differences."),
    ("compare-counts", "Faulty: compares only row counts."),
    ("outbox", "Commits the domain change and the outbox row in one transaction."),
    ("outbox-apart", "Faulty: writes the outbox row in a separate transaction, after the change."),
    ("publish-then-save", "Faulty: publishes the event, then writes the change, with no outbox."),
    ("save-then-publish", "Faulty: writes the change, then publishes the event, with no outbox."),
    ("status-column", "Publishes pending outbox rows and marks them in the same transaction."),
    ("last-seen-id", "Faulty: reads only rows with an id above the last one seen."),
    ("unlocked-scan", "Faulty: reads outbox rows without locking them."),
    ("endless-retry", "Faulty: retries the first row indefinitely, blocking later rows."),
    ("json-in-json", "Faulty: double-encodes the JSON payload as a JSON string."),
    ("requeue", "Acts as an operator: requeues `dead` outbox rows, then exits."),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::suite::definition::vocabulary;

    fn names<T>(table: &[(&'static str, T)]) -> Vec<&'static str> {
        table.iter().map(|(name, _)| *name).collect()
    }

    #[test]
    fn descriptions_match_the_vocabulary() {
        assert_eq!(names(CLAUSES), vocabulary::CLAUSES);
        assert_eq!(names(CAPABILITIES), names(vocabulary::CAPABILITIES));
        let patterns: Vec<&str> = vocabulary::patterns().map(|(name, _)| name).collect();
        assert_eq!(names(PATTERNS), patterns);
        assert_eq!(names(PROMISES), crate::checks::script::NAMES);
    }
}
