//! The rules for differences, in the order in which they are applied. The manual's list and
//! `ackproof explain` are generated from them.
//!
//! A stop comes first, so that no excuse can hide work that is waiting. The excuses follow, then the
//! questions, and last the reasons for which a difference may be no bug although nothing shows that.
//! `dead-letter-table` and `late-writes` must explain every open difference, so they end the list.

use super::{Rule, Test};
use crate::checks::state::races::free_run;
use crate::checks::state::{
    attempts, bad_message, check_ins, dead_letters, late_effects, offset_columns, order, pending,
    stored_failures, topics, undeclared_dlq,
};

pub(in crate::checks::state) const STORED_FAILURE: &str = "stored-failure";

pub(crate) const RULES: &[Rule] = &[
    Rule {
        name: "stopped",
        meaning: "The service has stopped at a bad message, an expired offset or a refused fetch, \
            and its work is unfinished. The scenario reports that risk. An event that was repeated, \
            or acknowledged without any effect, still fails.",
        example: "A consumer retries a batch for ever, because one name in it is too long. The \
            rows of the other events are missing.",
        test: Test::Risk(bad_message::waits_behind_stop),
    },
    Rule {
        name: "copied-message",
        meaning: "An output topic or the DLQ has further copies of an expected message, also with \
            another generated id.",
        example: "A relay is killed after its publish, and publishes the same outbox row again.",
        test: Test::Excuse(topics::is_copy),
    },
    Rule {
        name: "extra-dead-letter",
        meaning: "The DLQ has a message that is no dead letter without faults. The effects of its \
            event are judged separately.",
        example: "A consumer dead-letters an event during a database outage, and stores it after \
            the redrive.",
        test: Test::Excuse(topics::is_extra_dead_letter),
    },
    Rule {
        name: "bad-message-row",
        meaning: "After a bad message, a row is new and names no valid event, has changed although \
            no valid event writes it, or is in a table that is not written without faults.",
        example: "A consumer stores an unparsable message in its table `rejected`.",
        test: Test::Excuse(bad_message::is_own_row),
    },
    Rule {
        name: "counted-bad-message",
        meaning: "After a bad message, the only change in a table is that one count has grown by \
            one, in a row that belongs to no event or generated key.",
        example: "`stats.received` is 13 after twelve events and a tombstone.",
        test: Test::ExcuseTable(bad_message::is_counted),
    },
    Rule {
        name: "accepted-bad-field",
        meaning: "The service may accept a message with one bad field, which then changes shared \
            rows, or takes what a valid event needed. A valid event still fails if it was repeated, \
            has the amount of another, or lacks a row without any sign of a refusal.",
        example: "A booking without its optional note takes the last seat, and a later one is \
            refused.",
        test: Test::Excuse(bad_message::may_follow_from_acceptance),
    },
    Rule {
        name: "dead-lettered-neighbour",
        meaning: "Valid events went to the DLQ with a bad message, so their effects are missing. An \
            event that was repeated, or acknowledged without any effect, still fails.",
        example: "A batch consumer dead-letters a whole batch, because one message is unparsable.",
        test: Test::Excuse(bad_message::may_follow_from_dead_letters),
    },
    Rule {
        name: "another-order",
        meaning: "The broker may reorder the events, and a witness run in the order of the commits \
            has the same rows. If none has, the overlaps pass, and only columns that depend on \
            order differ.",
        example: "Two customers want the last item, and after a crash the other one gets it.",
        test: Test::ExcuseTable(free_run::has_another_order),
    },
    Rule {
        name: "interleaved-transactions",
        meaning: "Events took turns with their transactions, and no witness run or overlap shows \
            whether their rows are right.",
        example: "A saga refuses a trip for a seat that another trip frees later.",
        test: Test::UndecidedTable(free_run::interleaving),
    },
    Rule {
        name: STORED_FAILURE,
        meaning: "After an error that no retry cures, the service has stored that an event failed. \
            That event may lack its effects.",
        example: "An API answers 403, and the consumer sets the order's status to `failed`.",
        test: Test::Excuse(stored_failures::explains),
    },
    Rule {
        name: "check-in-table",
        meaning: "A table has a heartbeat, and the events do not write it.",
        example: "Each process renews its own row in `locks`, and a restart adds one.",
        test: Test::AskAboutTable(check_ins::questions),
    },
    Rule {
        name: "attempt-record",
        meaning: "After a fault or a conflict, a table has only raised a number that is otherwise \
            constant, or gained rows with another outcome.",
        example: "`jobs.attempts` is 2 for the job whose call failed, and 1 for all others.",
        test: Test::AskAboutTable(attempts::questions),
    },
    Rule {
        name: "offset-column",
        meaning: "An event was published again, and a column that is named like an offset has \
            grown by at most the number of copies.",
        example: "`positions.next_offset` is 13 after twelve events and one copy.",
        test: Test::AskAboutTable(offset_columns::questions),
    },
    Rule {
        name: "unordered-delivery",
        meaning: "The broker may have reordered the events, and no witness run has decided. The \
            table has its usual numbers of rows and writes, but other values.",
        example: "On a shared subscription under `chaos`, `accounts.last_order` names another order.",
        test: Test::UndecidedTable(order::unordered_delivery),
    },
    Rule {
        name: "pending-job",
        meaning: "Nothing is repeated, and an unfinished job has a lease or a due time that the \
            run did not wait for.",
        example: "A killed worker holds a job for five minutes, and its successor still polls.",
        test: Test::UndecidedTable(pending::pending_job),
    },
    Rule {
        name: "waits-in-dlq",
        meaning: "An event lacks its effects and is in the DLQ, and ackproof could not redrive it.",
        example: "An outage sends an event to the DLQ, and only your own producer can publish it.",
        test: Test::Undecided(dead_letters::awaited_redrive),
    },
    Rule {
        name: "dead-letter-table",
        meaning: "Each event that lacks its effects has a row in a table that it does not write \
            without faults.",
        example: "A consumer parks an event in `failed_events` after three attempts.",
        test: Test::AskAboutTable(undeclared_dlq::questions),
    },
    Rule {
        name: "late-writes",
        meaning: "Every table that still differs gets its writes late in another run, and this run \
            ended sooner than that.",
        example: "A timer adds up the totals every 25 s.",
        test: Test::AskAboutTable(late_effects::questions),
    },
];
