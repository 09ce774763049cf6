//! The likely causes of failures and their usual fixes. One bug fails many scenarios, so a cause is
//! recognised by its symptom and by which scenarios show it.

use self::Classes::{All, Only};
use super::FaultClass::{
    self, BadMessage, BrokerOutage, Call, DeadLetter, Duplicate, FailedAck, InterruptedRetry,
    KilledAtAck, KilledAtCommit, KilledAtWork, LastingSqlError, NewGroup, Partitions, Publish,
    Rebalance, Replay, SecondInstance, Sigterm, SlowCommit, SqlError,
};
use super::symptom::Symptom;

/// A set of scenarios.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Classes {
    All,
    Only(&'static [FaultClass]),
}

pub(super) struct Diagnosis {
    pub(super) headline: &'static str,
    pub(super) symptoms: &'static [Symptom],
    /// The diagnosis applies if one of these scenarios has one of the symptoms.
    pub(super) shown_by: Classes,
    /// It then also accounts for the same symptoms in these.
    pub(super) also_explains: Classes,
    /// A scenario that must have passed, to rule out a simpler cause.
    pub(super) needs_pass: Option<FaultClass>,
    pub(super) cause: &'static str,
    pub(super) fix: &'static str,
}

/// A recent event is delivered or retried again, with no second instance.
const REDELIVERY: Classes = Only(&[
    Duplicate,
    KilledAtWork,
    KilledAtCommit,
    KilledAtAck,
    Sigterm,
    SqlError,
    BrokerOutage,
    Partitions,
]);
const OLD_EVENTS: Classes = Only(&[Replay]);
const TWO_INSTANCES: Classes = Only(&[SecondInstance, SlowCommit, InterruptedRetry]);
const LASTING_ERRORS: Classes = Only(&[LastingSqlError]);
/// Scenarios that include a database error, and so also fail if errors are handled wrongly.
const WITH_ERRORS: Classes = Only(&[LastingSqlError, InterruptedRetry, Partitions]);

const OTHER: Diagnosis = Diagnosis {
    headline: "a check failed",
    symptoms: &[Symptom::Other],
    shown_by: All,
    also_explains: Only(&[]),
    needs_pass: None,
    cause: "",
    fix: "",
};

const DUPLICATED: Diagnosis = Diagnosis {
    headline: "events are processed twice",
    symptoms: &[Symptom::Duplicated, Symptom::Overwritten],
    cause: "The handler is not idempotent, and delivery is at-least-once.",
    fix: "Record the event id atomically with the writes, and skip an id that is already there: in \
        SQL, with a unique constraint. In an HTTP call, send the id as the idempotency key.",
    ..OTHER
};

const REPEATED_CALL: Diagnosis = Diagnosis {
    shown_by: Only(&[Call]),
    cause: "Work is repeated when the outcome of an HTTP call is unknown or a failure.",
    fix: "Send an idempotency key that is the same in every attempt, such as the event id. If your \
        API takes it elsewhere than in `Idempotency-Key`, pass --http-key. Make the writes before \
        the call idempotent too.",
    ..DUPLICATED
};

const LOST: Diagnosis = Diagnosis {
    headline: "events are lost",
    symptoms: &[Symptom::Lost],
    cause: "The event was acknowledged or skipped although its work was not done.",
    fix: "Acknowledge an event, or commit its offset, only after all of its writes are committed.",
    ..OTHER
};

const WRONG_VALUE: Diagnosis = Diagnosis {
    headline: "rows have stale or wrong values",
    symptoms: &[Symptom::WrongValue],
    cause: "The result depends on state in memory, or on the order in which events are retried.",
    fix: "Compute each value from the database, inside the transaction that writes it. Process \
        the events of one key in order.",
    ..OTHER
};

const STUCK: Diagnosis = Diagnosis {
    headline: "the service stalls or is in a crash loop",
    symptoms: &[Symptom::Stuck],
    cause: "The service does not recover from the fault, or cannot process a redelivered event.",
    fix: "After an error, roll back, reconnect and retry, or exit. Treat an event that is already \
        processed as a success, and acknowledge it.",
    ..OTHER
};

/// In order of precedence. The last diagnosis of each symptom is shown by all scenarios.
pub(super) const DIAGNOSES: &[Diagnosis] = &[
    Diagnosis {
        shown_by: Only(&[KilledAtCommit]),
        also_explains: All,
        needs_pass: Some(KilledAtWork),
        cause: "The event counts as done before all of its writes are committed.",
        fix: "Record the event id and make all writes in one transaction, and acknowledge after \
            its commit. Publish through an outbox table in that transaction.",
        ..LOST
    },
    Diagnosis {
        shown_by: Only(&[KilledAtWork, KilledAtCommit, KilledAtAck]),
        also_explains: All,
        cause: "The event is acknowledged, or marked as seen in another store, before its writes \
            are committed.",
        fix: "Do both only after the database commit. Turn auto-commit off, or store an \
            offset only when its handler has finished, also if handlers run in the background.",
        ..LOST
    },
    Diagnosis {
        shown_by: Only(&[SqlError]),
        also_explains: WITH_ERRORS,
        cause: "A database error is swallowed, and the event is acknowledged or skipped anyway.",
        fix: "After an error, roll back and retry the whole transaction, nack the event or exit. \
            Do not mark it as seen, or commit a later offset, until it has succeeded.",
        ..LOST
    },
    Diagnosis {
        shown_by: Only(&[Call]),
        also_explains: Only(&[InterruptedRetry, Partitions]),
        cause: "The event counts as done although its HTTP call has failed or was never made.",
        fix: "Check the status of each response, and retry with the same idempotency key or exit. \
            Record the event as done, and acknowledge it, only after the call has succeeded.",
        ..LOST
    },
    Diagnosis {
        shown_by: LASTING_ERRORS,
        also_explains: WITH_ERRORS,
        cause: "The retries run out while the error lasts, or later events are committed past it.",
        fix: "Retry with a backoff until the database is back, or exit. If the service gives up, \
            it must dead-letter the event before it acknowledges it or commits a later offset.",
        ..LOST
    },
    Diagnosis {
        shown_by: Only(&[Publish]),
        also_explains: Only(&[BrokerOutage, InterruptedRetry, Partitions, Sigterm]),
        cause: "A message counts as published before the broker has acknowledged it.",
        fix: "Wait for the result of each publish, and check it, before you acknowledge the input \
            or mark the outbox row as sent. A retry must publish again. After an aborted \
              transaction, seek back to the committed offsets.",
        ..LOST
    },
    Diagnosis {
        shown_by: Only(&[Sigterm, InterruptedRetry, SecondInstance, Rebalance]),
        cause: "An unfinished event is acknowledged at a shutdown or rebalance, or during a retry.",
        fix: "Commit only the offsets of finished events, also on close and when partitions are \
            revoked. An interrupted retry must leave its event unacknowledged.",
        ..LOST
    },
    Diagnosis {
        shown_by: Only(&[NewGroup]),
        cause: "A group without committed offsets starts at the end of the topic.",
        fix: "Set auto.offset.reset=earliest, or on Pulsar the initial position Earliest.",
        ..LOST
    },
    Diagnosis {
        shown_by: Only(&[Partitions]),
        cause: "A commit includes fetched records of other partitions that were not processed.",
        fix: "Commit explicit offsets for each partition, or commit only after the whole poll.",
        ..LOST
    },
    Diagnosis {
        shown_by: Only(&[DeadLetter]),
        cause: "The event is acknowledged although its dead letter was not stored.",
        fix: "Wait for the broker to acknowledge the dead letter, and retry or exit if it does \
            not. On Pulsar, give the DLQ a subscription (initialSubscriptionName).",
        ..LOST
    },
    Diagnosis {
        shown_by: Only(&[SlowCommit]),
        cause: "A reader assumes that rows become visible in the order of their ids or timestamps.",
        fix: "Mark or delete each row when it is done, instead of keeping the highest id as a \
            cursor. An earlier transaction can commit after a later one.",
        ..LOST
    },
    Diagnosis {
        shown_by: Only(&[BadMessage]),
        cause: "One bad message makes the service drop the good events of its batch.",
        fix: "Catch the error for each message, set only that one aside, and process the others.",
        ..LOST
    },
    LOST,
    Diagnosis { also_explains: All, needs_pass: Some(Duplicate), ..REPEATED_CALL },
    Diagnosis {
        shown_by: REDELIVERY,
        also_explains: All,
        needs_pass: Some(Duplicate),
        cause: "The check for duplicates is in memory, or is committed apart from the writes.",
        ..DUPLICATED
    },
    Diagnosis { shown_by: REDELIVERY, also_explains: All, ..DUPLICATED },
    REPEATED_CALL,
    Diagnosis {
        symptoms: &[Symptom::Overwritten, Symptom::WrongValue],
        shown_by: OLD_EVENTS,
        also_explains: All,
        cause: "An old event is applied again after newer ones.",
        fix: "Store the event's version in the row, and update only if the new one is higher. For \
            a sum, record every event id under a unique constraint in the same transaction.",
        ..WRONG_VALUE
    },
    Diagnosis {
        shown_by: TWO_INSTANCES,
        also_explains: Only(&[Rebalance]),
        cause: "A check-then-insert race: two instances both find that the event is new.",
        fix: "Let a unique constraint on the event id decide, instead of a SELECT: insert the id \
            first, in the same transaction, and skip the writes if it is already there.",
        ..DUPLICATED
    },
    Diagnosis {
        shown_by: Only(&[Rebalance]),
        cause: "Events stay queued in memory after their partition is revoked, and arrive again.",
        fix: "Drop or finish the queued events of a partition when it is revoked.",
        ..DUPLICATED
    },
    Diagnosis {
        shown_by: Only(&[FailedAck]),
        cause: "A failed ACK, or the rebalance after it, makes the service repeat finished work.",
        ..DUPLICATED
    },
    Diagnosis {
        shown_by: OLD_EVENTS,
        cause: "The handler recognises only recent events as duplicates, or none.",
        ..DUPLICATED
    },
    DUPLICATED,
    Diagnosis {
        shown_by: Only(&[SecondInstance, SlowCommit, InterruptedRetry, Rebalance]),
        cause: "An instance writes from a cache or an earlier read, after another changed the row.",
        fix: "Clear cached state when partitions are assigned or revoked. Update rows in place \
            (SET total = total + …), or lock them before you read them.",
        ..WRONG_VALUE
    },
    WRONG_VALUE,
    Diagnosis {
        headline: "published messages say something else",
        symptoms: &[Symptom::WrongMessage],
        cause: "A redelivered or retried event gets another message than its first attempt.",
        fix: "Store the message with the event's writes, and publish the stored one for a \
            duplicate. If a retry may change a field, pass `--ignore TOPIC.value.FIELD`.",
        ..OTHER
    },
    Diagnosis {
        shown_by: Only(&[Duplicate, Replay]),
        also_explains: All,
        cause: "A duplicate makes the handler fail every time, often on a unique constraint.",
        fix: "Treat an event that is already processed as a success, and acknowledge it.",
        ..STUCK
    },
    STUCK,
    Diagnosis {
        headline: "only a log or a counter differs",
        symptoms: &[Symptom::AttemptsOnly],
        cause: "The service records each attempt. All other tables and columns are right.",
        fix: "If each event must count only once, write this in the transaction that checks for \
            duplicates.",
        ..OTHER
    },
    OTHER,
];
