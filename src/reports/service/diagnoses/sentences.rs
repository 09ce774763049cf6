//! The description and the usual fix of each cause.

use crate::reports::wording::text_table;
use crate::verdict::diagnosis::CauseKind;

pub(super) struct Sentences {
    pub cause: &'static str,
    pub fix: &'static str,
}

text_table! {
    pub(super) fn sentences(CauseKind) -> Sentences;

    DependsOnArrival {
        cause: "Events that arrive together disturb each other: the same events end in another \
                state when the service gets them one at a time.",
        fix: "Look for what the events of a batch or of several threads share: a reused buffer, a \
              map that keeps one event for each key, or a row that is read and then written \
              without a lock.",
    }
    Race {
        cause: "An event acts on what it has read, although another instance can change that data \
                before it commits.",
        fix: "Lock the row when you read it (SELECT ... FOR UPDATE), check and write in one atomic \
              statement, or let a constraint refuse the second write.",
    }
    AckBeforeWork {
        cause: "The event is acknowledged before its work is finished.",
        fix: "Acknowledge an event, or store its offset, only after its last write has succeeded. \
              That also applies to work in another thread or in a retry queue.",
    }
    SplitCommit {
        cause: "The event's writes are split over several transactions, and a retry skips the rest \
                once the first is committed.",
        fix: "Record the event id and make all of its writes in one transaction, with one commit \
              at the end. Without transactions, use one script or one conditional update.",
    }
    DualWrite {
        cause: "A dual write: the database commit marks the event as done, so a retry skips its \
                effect outside the database.",
        fix: "Write an outbox row in the same transaction, and send it from there. Or repeat the \
              other effect for a duplicate too, with the event id as its idempotency key.",
    }
    DualWriteInApi {
        cause: "A dual write: the API commits to its database and sends the event separately, so a \
                failure between the two leaves only one.",
        fix: "Write an outbox row in the request's transaction, and let a relay send it from \
              there.",
    }
    SplitRequest {
        cause: "Only some of the request's writes are committed.",
        fix: "Make all writes of a request, including its outbox row, in one transaction of one \
              store. Roll it back after any error.",
    }
    ResponseBeforeWork {
        cause: "The API responds with success although the request's work has not succeeded.",
        fix: "Wait for the commit or the broker's confirmation before you respond, and return an \
              error if it fails.",
    }
    MarkedDespiteError {
        cause: "The deduplication row is committed although the event's work failed, so the retry \
                is skipped as a duplicate.",
        fix: "Roll back the transaction, including the event id, when any of the work fails. \
              Catching the error inside a transaction block lets that block commit.",
    }
    MarkedBeforeWork {
        cause: "The event's row is marked or deleted before its work is done, and is not picked up \
                again.",
        fix: "Mark or delete the row only after the work has succeeded, or in the same \
              transaction. A claim must expire, so that another worker picks the row up after a \
              crash.",
    }
    SkippedOnRedelivery {
        cause: "The redelivered event is skipped without a query, although its first attempt did \
                not finish.",
        fix: "Mark an event as seen only when its work has succeeded, ideally in the same \
              transaction. A mark in memory or in another store is not rolled back.",
    }
    RejectedRecord {
        cause: "The record is rejected although a retry could succeed, and no DLQ keeps it.",
        fix: "Retry a temporary error in place, and reject only a record that can never be \
              handled. Check your framework's default: Spring rejects after any exception.",
    }
    DeliveriesUsedUp {
        cause: "The record reaches its share group's delivery limit while the fault lasts, and the \
                broker discards it.",
        fix: "Retry in place with a backoff, because each release, expired lock or exit uses up a \
              delivery. From Kafka 4.4, also give the group a DLQ.",
    }
    AckAfterError {
        cause: "The event is acknowledged after an error, although the failed work never \
                succeeded.",
        fix: "After an error, roll back and retry, nack the event or exit. Do not mark it as seen, \
              acknowledge it or commit a later offset until it has succeeded.",
    }
    DroppedAfterRetries {
        cause: "The event is dropped: any retries end while the error lasts, and it is \
                acknowledged anyway.",
        fix: "Retry with a backoff until the server is back, or exit. If the service gives up, it \
              must dead-letter the event before it acknowledges it or commits a later offset.",
    }
    CoveredByLaterAck {
        cause: "The ACK or offset commit of a later event also covers this one, which has failed \
                or is still in progress.",
        fix: "In each partition, acknowledge only the events before the lowest unfinished one. On \
              Pulsar, you can instead acknowledge each finished message individually. A failed \
              event is unfinished until a retry succeeds, even after a nack.",
    }
    UnconfirmedPublish {
        cause: "The event counts as done although the broker has not confirmed its publish.",
        fix: "Wait for the result of each publish and check it, before you acknowledge the input \
              or mark the row as sent. A flush alone may not report a failure. After a failure, \
              publish again or exit.",
    }
    DeadLetterNotStored {
        cause: "The event is acknowledged although its dead letter was not stored.",
        fix: "Wait for the broker to acknowledge the dead letter, and retry or exit if it does \
              not. On Pulsar, give the DLQ a subscription (initialSubscriptionName).",
    }
    AckCoversUnstarted {
        cause: "An ACK or offset commit covers events that were fetched but not yet started.",
        fix: "Acknowledge only finished events: name the message, or the offset of each partition. \
              A commit without arguments covers everything that the client has returned.",
    }
    AckAtShutdown {
        cause: "The service acknowledges a failed event just before it exits.",
        fix: "Acknowledge only finished events, also when the consumer closes. An error or an \
              interrupted retry must leave its event unacknowledged.",
    }
    SkippedWithDuplicates {
        cause: "A new event is skipped together with the duplicates in its batch.",
        fix: "Detect duplicates for each event, by its id or offset. A redelivered batch can \
              contain other events than the first time.",
    }
    DroppedWithBadMessage {
        cause: "Valid events are dropped together with a bad message in their batch.",
        fix: "When a batch fails, handle its events one at a time, and drop or dead-letter only \
              the bad one.",
    }
    AckWithoutWork {
        cause: "The event is acknowledged, but nothing is written for it: the service passes it \
                over.",
        fix: "Find the path that acknowledges an event without its handler, such as a filter, a \
              full queue, or a flag that an idle period, a rebalance or a shutdown has set.",
    }
    NoTakeover {
        cause: "The instance that published the queued rows has gone, and no other takes over.",
        fix: "Let a standby keep trying for the relay's lock or lease, and not only when it \
              starts.",
    }
    ForgottenState {
        cause: "After a restart the service writes other values, because it has lost state that it \
                kept in memory.",
        fix: "Store counters and totals in the transaction of the event, or rebuild them from the \
              database before the first event.",
    }
    RetryChangesRows {
        cause: "A retry writes other values than a first attempt does.",
        fix: "Start each attempt from the original event and the stored rows. A rollback does not \
              undo what the failed attempt has changed in memory.",
    }
    StartsAtEnd {
        cause: "A group or subscription without a saved position starts at the end of the topic.",
        fix: "Set auto.offset.reset=earliest, or on Pulsar the initial position Earliest.",
    }
    CursorSkipsRow {
        cause: "The relay passes over a row that was committed after a later one.",
        fix: "Mark or delete each row when it is done, instead of keeping the highest id or \
              timestamp as a cursor.",
    }
    WriteUndone {
        cause: "The service deletes what it had written for the event, and never writes it again.",
        fix: "Keep committed work, and skip the duplicate if one arrives. A failed ACK does not \
              guarantee a redelivery.",
    }
    Overtaken {
        cause: "A newer event of the same key is applied while this one is in progress, or waits \
                for its retry.",
        fix: "Handle each key on one thread, and retry in place or hold back its later events. \
              Otherwise the result must not depend on their order: detect duplicates by id and not \
              by version.",
    }
    WriteOutsideDeduplication {
        cause: "The check for duplicates does not cover all writes: one happens once, and another \
                is repeated.",
        fix: "Insert the event id first, under a unique constraint. Make all other writes in the \
              same transaction, and only if the id was new.",
    }
    OldEventApplied {
        cause: "An old event is applied again after a newer one, and overwrites its value.",
        fix: "Store the event's version in the row, and update only if the new one is higher. Or \
              record every event id under a unique constraint in the same transaction.",
    }
    NotIdempotent {
        cause: "The handler is not idempotent: a redelivered event is applied again.",
        fix: "Record every event id atomically with the writes, and skip an id that is already \
              there: in SQL, with a unique constraint. Ids in memory do not survive a restart or a \
              rebalance.",
    }
    RepeatedCall {
        cause: "An HTTP call is repeated, and the API cannot recognise it as the same request.",
        fix: "Use the same URL and idempotency key in every attempt, such as the event id. If your \
              API takes the key elsewhere than in `Idempotency-Key`, pass --http-key.",
    }
    RetryRepeatsWrite {
        cause: "A retry repeats a write that was already committed.",
        fix: "Record the event id under a unique constraint in the transaction of the writes, and \
              check it in every attempt. A commit can succeed although its response is lost.",
    }
    ConcurrentDuplicate {
        cause: "A race: two instances process the event at the same time, and both treat it as \
                new.",
        fix: "Let a unique constraint on the event id decide, because a SELECT cannot: insert the \
              id first, in the same transaction, and skip the writes if it is already there.",
    }
    QueueSurvivesRebalance {
        cause: "A fetched event stays queued through a rebalance and is fetched again, and both \
                copies are applied.",
        fix: "Drop or finish the queued events of a partition when it is revoked, or skip \
              duplicates with a unique constraint on the event id.",
    }
    StaleState {
        cause: "An instance writes from stale state, such as a cache or an earlier read, after \
                another instance has changed the row.",
        fix: "Check in the write itself (WHERE version < …), update rows in place (SET total = \
              total + …), or lock them before you read them. Clear caches when partitions are \
              assigned or revoked.",
    }
    RetryChangesMessage {
        cause: "A retry or redelivery sends other content than a first attempt does.",
        fix: "Build the same message or request in every attempt, or store it with the event's \
              writes and send the stored one. If a retry may change a field, name it in \
              `--ignore`.",
    }
    DuplicateFails {
        cause: "The event is already stored, and its redelivery fails on that conflict.",
        fix: "Treat an event that is already processed as a success, and acknowledge it: in SQL, \
              with ON CONFLICT DO NOTHING.",
    }
    MissingRollback {
        cause: "The service keeps using a transaction that an error has aborted.",
        fix: "Roll back after every error, and then retry the whole transaction.",
    }
    SkippedAfterError {
        cause: "Fetched events are skipped after an error, and are not fetched again.",
        fix: "After an error, keep the rest of the poll or buffer. Otherwise seek back to its \
              first unfinished offset, nack its messages or exit.",
    }
    MissingTable {
        cause: "The database refuses a statement because its table does not exist.",
        fix: "Create tables in a migration, or in a transaction of their own. On PostgreSQL, a \
              rollback also undoes CREATE TABLE.",
    }
    NoRetry {
        cause: "After a failed request the service keeps running, but no retry reaches the server.",
        fix: "After an error, reconnect and retry, or exit. Check that the error does not end only \
              the consumer's thread.",
    }
    EndlessRetry {
        cause: "A message that can never succeed is retried without end, and never dead-lettered.",
        fix: "Send it to the DLQ after a limited number of attempts, and then acknowledge it. \
              Check that a restart or a redelivery does not reset the count.",
    }
    StopsAfterRebalance {
        cause: "After a rebalance the service keeps running, but fetches no more events.",
        fix: "Keep polling, and resume paused partitions after every assignment, also if the \
              rebalance has interrupted a recovery. If the consumer cannot go on, exit.",
    }
    NewEventConflicts {
        cause: "A unique constraint refuses the write of an event that has not been stored, so the \
                conflict is with the row of another event.",
        fix: "Take only a conflict on the event id for a duplicate. After any other, read the \
              current state again and retry, or dead-letter the event.",
    }
    NeverAcknowledged {
        cause: "The event is finished but never acknowledged, although the service goes on.",
        fix: "Acknowledge each message of a batch. On Pulsar, only a cumulative ACK covers earlier \
              messages, and it needs an Exclusive or Failover subscription. On Kafka, do not wait \
              for consecutive offsets: transactions and compaction leave gaps.",
    }
    StopsAfterFailover {
        cause: "After a broker has gone away, the service keeps running but handles no more \
                events.",
        fix: "Treat a lost connection, leader or coordinator as temporary, and poll again. If an \
              error ends the consumer's loop or thread, end the process too.",
    }
    StaleLeader {
        cause: "After a topic has moved to another broker, the client keeps repeating its request \
                at the old one, which refuses it.",
        fix: "Update the client library. After this error, a client must look the topic's broker \
              up again, and wait before it retries.",
    }
    NeverReconnects {
        cause: "After the broker has been away for over a minute, the service keeps running but \
                its client never recovers.",
        fix: "Let the client reconnect without a limit, or update it. If it gives up, create a new \
              client or end the process.",
    }
    RefusedRequest {
        cause: "The new version of the broker refuses the version of a request that the client \
                sends.",
        fix: "First update the client, or remove the old Kafka version from its settings.",
    }
    FailsOnOtherVersion {
        cause: "The service worked before the server changed its version, and crashes or hangs \
                when it starts afterwards.",
        fix: "Correct the error in the service's output, or update its client first. If its \
              `killed` scenarios fail with --upgrade none too, the restart is the cause, and not \
              the version.",
    }
    NeedsNewVersion {
        cause: "The service needs the new version of the server, so the upgrade could not be \
                rolled back.",
        fix: "Upgrade the server under a service that runs on both versions. Use the new feature \
              only once you no longer need a rollback.",
    }
    RefusedData {
        cause: "One version of the server cannot open the data of the other. This is no bug of the \
                service.",
        fix: "Keep a copy of the data from before the upgrade, or choose other versions. A \
              standalone Pulsar has another metadata store than a cluster, so try --nodes 3 too.",
    }
    RefusedSetting {
        cause: "One version of the server does not start with your configuration. This is no bug \
                of the service.",
        fix: "Change or remove that setting as the version's upgrade notes say, and pass the \
              changed file as a second --server-config.",
    }
    ExceedsLimit {
        cause: "The service handles every event, but too late during a step of the upgrade.",
        fix: "Look for a long backoff or timeout after a lost connection or a change of leader. \
              With --nodes 1, every client also waits for the restart itself.",
    }
}
