//! The rules for differences, in the order in which they are applied. `ackproof explain` prints
//! them.
//!
//! A stop comes first, so that no excuse can hide work that is waiting. The excuses follow, then
//! the questions, and then the reasons for which a difference may be no bug although nothing shows
//! that. `dead-letter-table` and `late-writes` must explain every open difference, so they end the
//! list.

use super::{Rule, Test};
use crate::checks::service::races::free_run;
use crate::checks::service::{
    attempts, bad_message, check_ins, dead_letters, late_effects, offset_columns, order, pending,
    set_aside, topics, undeclared_dlq,
};

pub(in crate::checks::service) const SET_ASIDE: &str = "set-aside";

pub(crate) const RULES: &[Rule] = &[
    Rule {
        name: "stopped",
        meaning: "The service stalls, crashes or retries for ever at a bad message, an expired \
            offset or a refused fetch, and the row belongs to its unfinished work. That fails \
            as a risk, unless it is allowed. An event that was processed twice, or acknowledged \
            without any effect, always fails.",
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
        meaning: "The DLQ has a message for an event that the fault-free runs do not dead-letter. \
            The effects of that event are judged separately.",
        example: "A consumer dead-letters an event during a database outage, and stores it after \
            the redrive.",
        test: Test::Excuse(topics::is_extra_dead_letter),
    },
    Rule {
        name: "bad-message-row",
        meaning: "After a bad message, the row can only be about that message. It is new and names \
            no valid event, or no valid event writes it, or the fault-free runs never write its \
            table.",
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
        meaning: "A message with one bad field can have changed shared rows, or used up a resource \
            such as the last seat. A valid event still fails if it was processed twice, is stored \
            with the amount of another event, or lacks a row with no sign that the service refused \
            it.",
        example: "A booking without its optional note takes the last seat, and a later one is \
            refused.",
        test: Test::Excuse(bad_message::may_follow_from_acceptance),
    },
    Rule {
        name: "another-order",
        meaning: "The broker may reorder events, and a serial run in the order of the commits (a \
            witness run) has the same rows. Without such a run, the rule applies only if the \
            overlaps pass and all differing columns depend on order.",
        example: "Two customers want the last item, and after a crash the other one gets it.",
        test: Test::ExcuseTable(free_run::has_another_order),
    },
    Rule {
        name: SET_ASIDE,
        meaning: "An event lacks its effects, because the service has set it aside where it may. \
            It has dead-lettered the event with a bad message, or stored it as failed after an \
            error that no retry cures.",
        example: "An API answers 403, and the consumer sets the order's status to `failed`.",
        test: Test::Excuse(set_aside::explains),
    },
    Rule {
        name: "check-in-table",
        meaning: "A table has a heartbeat, and the events do not write it.",
        example: "Each process renews its own row in `locks`, and a restart adds one.",
        test: Test::AskAboutTable(check_ins::questions),
    },
    Rule {
        name: "attempt-record",
        meaning: "After a fault or a transaction conflict, a table differs only in its record of \
            retries. A number that is otherwise constant has grown, or further rows have another \
            status.",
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
        name: "unproven-order",
        meaning: "The broker may have reordered the events, but no witness run shows whether the \
            rows are right. Either the transactions of several events were interleaved, or the \
            table has its usual numbers of rows and writes.",
        example: "Under `chaos` on a shared subscription, `accounts.last_order` has another value.",
        test: Test::UndecidedTable(order::unproven_order),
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
        meaning: "In another run, the service wrote each remaining table only after a delay, and \
            this run ended before that delay had passed.",
        example: "A timer adds up the totals every 25 s.",
        test: Test::AskAboutTable(late_effects::questions),
    },
];
