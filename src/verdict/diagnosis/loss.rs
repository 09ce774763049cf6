//! The causes of missing work. Most rules ask what preceded the step that ended the event for good:
//! its last ACK, or the update of its outbox row.

use super::case::Case;
use super::cause::{CauseKind, LikelyCause};
use super::queue::{abandoned_claim, dequeue, queued_work};
use super::step::{Change, ChangeKind, Status, Step, count_effects};
use super::trace::{Trace, is_newer};
use super::{share_groups, skips};
use crate::checks::spec::withhold::WithheldResource;
use crate::evidence::event::table::TableKind;
use crate::evidence::event::{Exit, Process};
use crate::names::interaction::Operation::{Acknowledge, Commit, Deliver, Publish, Write};

pub(super) fn cause(case: &Case<'_>) -> Option<LikelyCause> {
    if is_undone(case) {
        return Some(case.cause(CauseKind::WriteUndone));
    }
    let is_done = |name: &str| {
        (1..=count_effects(case.steps, name)).contains(&count_effects(case.usual, name))
    };
    if case.targets.iter().all(|(_, name)| is_done(name)) {
        return None;
    }
    let in_queue = || queued_work(case).or_else(|| skips::no_takeover(case));
    if let Some(cause) = share_groups::cause(case).or_else(in_queue).or_else(|| case.overtaken()) {
        return Some(cause);
    }
    let Some(attempt) = Attempt::last(case) else {
        let at_end = first_of_new_group(case.trace, case.event);
        let cause = at_end.map(|first| case.cause(CauseKind::StartsAtEnd).related_to(first));
        return cause.or_else(|| never_resumed(case));
    };
    if let Some(cause) = skips::dropped_with_bad_message(case, attempt.ack) {
        return Some(cause);
    }
    let kind = attempt
        .early_ack()
        .or_else(|| attempt.partial_commit())
        .or_else(|| attempt.marked_despite_error())
        .or_else(|| attempt.ignored_failure());
    let Some(kind) = kind else { return attempt.skipped().or_else(|| abandoned_claim(case)) };
    Some(attempt.covered_by_later_ack(kind).unwrap_or_else(|| case.cause(kind)))
}

fn is_undone(case: &Case<'_>) -> bool {
    let ends_deleted = |steps: &[Step], name: &str| {
        let last = steps.iter().flat_map(Step::changes).rfind(|change| change.target == name);
        last.is_some_and(|change| change.kind == ChangeKind::Delete)
    };
    case.targets.iter().any(|(_, name)| {
        count_effects(case.steps, name) > count_effects(case.usual, name)
            && ends_deleted(case.steps, name)
            && !ends_deleted(case.usual, name)
    })
}

/// The delivery of a later event of the partition to a new group, which had not got this one and
/// had acknowledged nothing.
fn first_of_new_group<'a>(trace: &'a Trace<'_>, event: &str) -> Option<&'a Step> {
    if !trace.absent.contains(&WithheldResource::Subscription) {
        return None;
    }
    let acks = trace.all_steps().filter(|step| step.is(Acknowledge));
    let first_ack_us = acks.map(|step| step.first_us).min()?;
    let has_received = |process: &Process| {
        trace.steps(event).iter().any(|step| step.is(Deliver) && step.process == *process)
    };
    trace.all_steps().find(|step| {
        step.is(Deliver)
            && step.first_us < first_ack_us
            && trace.is_behind(&step.event, event)
            && !has_received(&step.process)
    })
}

/// A new group that starts at the end leaves a backlog in each partition that gets no later event.
/// Its consumer has not stalled: it has skipped those events.
pub(super) fn skipped_backlog(trace: &Trace<'_>) -> Option<LikelyCause> {
    let unhandled = trace.events().filter(|event| !trace.steps(event).iter().any(Step::has_effect));
    let mut skips = unhandled.filter_map(|event| Some((event, first_of_new_group(trace, event)?)));
    let (event, first) = skips.find(|(_, first)| trace.exit(&first.process).is_none())?;
    Some(LikelyCause::new(CauseKind::StartsAtEnd, trace, event).related_to(first))
}

/// The process ended between two commits, and its successor began behind the event.
fn never_resumed(case: &Case<'_>) -> Option<LikelyCause> {
    let commit = case.steps.iter().rfind(|step| step.uses_store() && step.has_effect())?;
    let is_covered = |step: &Step| step.is(Acknowledge) && step.process != commit.process;
    let is_shown = case.has_target(TableKind::Database)
        && dequeue(case.usual).is_none()
        && case.trace.exit(&commit.process).is_some()
        && case.steps.iter().any(is_covered)
        && has_committed_part(case, commit.first_us);
    is_shown.then(|| case.cause(CauseKind::SplitCommit))
}

/// Whether a commit until then is one that is made apart from the missing work without faults too.
fn has_committed_part(case: &Case<'_>, until_us: u64) -> bool {
    let last_part = case.usual.iter().rfind(|step| case.changes_a_target(step));
    let is_separate = |change: &Change| {
        case.usual.iter().any(|step| step.changes_target(&change.target) && Some(step) != last_part)
    };
    let commits = case.steps.iter().filter(|step| step.uses_store() && step.first_us <= until_us);
    commits.flat_map(Step::changes).any(is_separate)
}

/// Whether the event had failed and was published for a retry, so that this ACK does not end it.
fn follows_requeue(ack: &Step, work: &[&Step]) -> bool {
    let mut earlier = work.iter().rev().filter(|step| step.first_us < ack.first_us);
    earlier.next().is_some_and(|step| step.is(Publish))
        && earlier.next().is_some_and(|step| step.is_failure())
}

/// What one process did with the event, from its delivery on.
struct Attempt<'a> {
    case: &'a Case<'a>,
    process: &'a Process,
    delivery: &'a Step,
    ack: &'a Step,
    work: Vec<&'a Step>,
}

impl<'a> Attempt<'a> {
    /// The last one that has an ACK. An offset commit also covers events that were never fetched.
    fn last(case: &'a Case<'a>) -> Option<Self> {
        case.deliveries().into_iter().rev().find_map(|delivery| {
            let process = &delivery.process;
            let is_own =
                |step: &&Step| step.process == *process && step.last_us >= delivery.first_us;
            let attempt_steps = case.steps.iter().filter(is_own);
            let work = Vec::from_iter(attempt_steps.clone().filter(|step| step.is_work()));
            let mut acks = attempt_steps.filter(|step| step.is(Acknowledge));
            let ack = acks.clone().find(|ack| !follows_requeue(ack, &work)).or(acks.next())?;
            Some(Self { case, process, delivery, ack, work })
        })
    }

    /// Whether the missing work is that of this process, and not of a relay or a background job.
    fn is_responsible(&self) -> bool {
        let case = self.case;
        if let Some(mark) = dequeue(case.usual) {
            // A handler can also finish its own row, in a second transaction before its ACK.
            let usual_ack = case.usual.iter().find(|step| step.is(Acknowledge));
            let is_before_ack = usual_ack.is_some_and(|ack| mark.first_us < ack.first_us);
            let is_inline = is_before_ack && self.is_by_receiver(mark) && !case.has_topic_target();
            let mut changes = case.steps.iter().flat_map(Step::changes);
            let is_queued = changes.any(|change| mark.changes_target(&change.target));
            return is_inline || !is_queued;
        }
        let has_commit = case.steps.iter().any(|step| step.uses_store() && step.has_effect());
        let is_relayed = case.usual.iter().any(|step| step.is_work() && !self.is_by_receiver(step));
        !is_relayed || !has_commit || self.lacks_own_commit()
    }

    /// Whether one of the usual steps is that of a process that received the event.
    fn is_by_receiver(&self, step: &Step) -> bool {
        self.case.usual.iter().any(|other| other.is(Deliver) && other.process == step.process)
    }

    /// Whether a write is missing that the receiver of the event usually commits itself.
    fn lacks_own_commit(&self) -> bool {
        let case = self.case;
        let own = case.usual.iter().filter(|step| step.uses_store() && self.is_by_receiver(step));
        own.flat_map(Step::changes).any(|change| count_effects(case.steps, &change.target) == 0)
    }

    fn early_ack(&self) -> Option<CauseKind> {
        if !self.is_responsible() {
            return None;
        }
        let ack_us = self.ack.first_us;
        let latest = self.work.iter().rfind(|step| step.first_us < ack_us);
        if latest.is_none() && self.follows_other_partition() {
            return Some(CauseKind::AckCoversUnstarted);
        }
        let is_pending = latest.is_some_and(|step| step.status == Status::Held)
            && self.case.trace.exit(self.process).is_some();
        let is_late = |step: &&Step| step.last_us > ack_us;
        let blocked_later = self.work.iter().find(|step| is_late(step) && step.is_blocked());
        if let Some(unfinished) = blocked_later.or(latest.filter(|_| is_pending)) {
            return Some(match unfinished.operation {
                Publish if unfinished.ends_transaction && unfinished.is_failure() => {
                    CauseKind::AckAfterError
                }
                Publish => self.ack_before_confirmation(unfinished),
                _ => CauseKind::AckBeforeWork,
            });
        }
        let starts_later = latest.is_none() && (self.usually_acks_first() || !self.work.is_empty());
        (starts_later || self.acks_before_commit()).then_some(CauseKind::AckBeforeWork)
    }

    /// A client sends from its buffer, so their order does not show whether the publish was
    /// requested before the ACK. Other work between them does, and a crash shows a checked result.
    fn ack_before_confirmation(&self, publish: &Step) -> CauseKind {
        let between = self.ack.first_us..publish.first_us;
        let mut other_work = self.work.iter().filter(|step| step.operation != Publish);
        let works_between = other_work.any(|step| between.contains(&step.first_us));
        if works_between || publish.is_failure() && self.has_crashed() {
            CauseKind::AckBeforeWork
        } else if self.case.has_target(TableKind::Dlq) && publish.status == Status::Held {
            CauseKind::DeadLetterNotStored
        } else {
            CauseKind::UnconfirmedPublish
        }
    }

    fn has_crashed(&self) -> bool {
        matches!(self.case.trace.exit(self.process), Some(Exit::Code(code)) if code != 0)
    }

    /// As without faults, the ACK followed the statements and preceded their commit.
    fn acks_before_commit(&self) -> bool {
        let case = self.case;
        let usual_ack = case.usual.iter().position(|step| step.is(Acknowledge));
        let usual_commit = case.usual.iter().position(|step| case.changes_a_target(step));
        usual_ack.zip(usual_commit).is_some_and(|(ack, commit)| ack < commit)
            && !self.work.is_empty()
            && self.work.iter().all(|step| step.is(Write))
            && case.trace.exit(self.process).is_some()
    }

    fn usually_acks_first(&self) -> bool {
        let usual = self.case.usual;
        let first_usual = usual.iter().find(|step| step.operation != Deliver);
        first_usual.is_some_and(|step| step.is(Acknowledge)) && usual.iter().any(Step::is_work)
    }

    /// Refines `kind` if the ACK ends at a later event of the partition, which was finished. A nack
    /// is not required, because a Pulsar client delays it and may never send it.
    fn covered_by_later_ack(&self, kind: CauseKind) -> Option<LikelyCause> {
        let case = self.case;
        if !case.trace.has_cumulative_acks {
            return None;
        }
        let ack_us = self.ack.first_us;
        let covered = case.trace.all_steps().filter(|step| {
            step.is(Acknowledge)
                && step.process == *self.process
                && step.first_us == ack_us
                && case.trace.is_behind(&step.event, case.event)
        });
        let newest =
            covered.reduce(
                |newest, step| if is_newer(&step.event, &newest.event) { step } else { newest },
            )?;
        let period = self.delivery.first_us..ack_us;
        let is_finish = |step: &Step| {
            case.changes_a_target(step) || case.has_target(TableKind::Dlq) && step.has_effect()
        };
        let mut later_steps = case.trace.steps(&newest.event).iter();
        let finish = later_steps.find(|step| is_finish(step) && period.contains(&step.first_us))?;
        // A timer or a batch acknowledges everything, so nothing was withheld after the error.
        let withholds_ack = !self.usually_acks_first() && !self.is_collective_ack(&newest.event);
        let is_passed_over = match kind {
            CauseKind::AckBeforeWork => !self.usually_acks_first(),
            CauseKind::AckAfterError => withholds_ack,
            CauseKind::UnconfirmedPublish => withholds_ack && self.has_failed_dead_letter(),
            // Otherwise the service had given up before it went on.
            CauseKind::DroppedAfterRetries => {
                self.work.iter().any(|step| step.is_failure() && step.last_us > finish.first_us)
            }
            _ => false,
        };
        is_passed_over.then(|| case.cause(CauseKind::CoveredByLaterAck).related_to(finish))
    }

    /// Whether a publish failed that was meant for the DLQ, or that followed another failure.
    fn has_failed_dead_letter(&self) -> bool {
        let mut failures = self.work.iter().filter(|step| step.is_failure());
        failures.next_back().is_some_and(|step| step.operation == Publish)
            && (self.case.has_target(TableKind::Dlq)
                || failures.any(|one| one.operation != Publish))
    }

    /// Whether an event of the partition has also waited for this ACK, although it had no error.
    fn is_collective_ack(&self, newest: &str) -> bool {
        let trace = self.case.trace;
        trace.all_steps().any(|step| {
            step.is(Acknowledge)
                && step.first_us == self.ack.first_us
                && trace.is_behind(newest, &step.event)
                && step.event != self.case.event
                && !trace.steps(&step.event).iter().any(Step::is_failure)
        })
    }

    /// The ACK was sent for the finished work of another partition, before this one had its turn.
    fn follows_other_partition(&self) -> bool {
        let Case { trace, event, .. } = self.case;
        let period = self.delivery.first_us..self.ack.first_us;
        let work = trace.all_steps().filter(|step| {
            step.process == *self.process && step.is_work() && period.contains(&step.first_us)
        });
        let begun: Vec<&str> = work.map(|step| step.event.as_str()).collect();
        let is_covered = |other: &&str| {
            let mut steps = trace.steps(other).iter();
            steps.any(|step| step.is(Acknowledge) && step.first_us == self.ack.first_us)
        };
        let is_neighbour =
            |other: &&str| trace.is_behind(other, event) || trace.is_behind(event, other);
        let is_cut_short = trace.exit(self.process).is_some() && !self.has_moved_on();
        is_cut_short && begun.iter().any(is_covered) && !begun.iter().any(is_neighbour)
    }

    /// One transaction was committed, and a later attempt asked the store and did nothing more.
    fn partial_commit(&self) -> Option<CauseKind> {
        let case = self.case;
        let last_failure = self.work.iter().rfind(|step| step.is_unconfirmed());
        let retry_us = last_failure.map_or(self.delivery.first_us, |step| step.last_us);
        let mut retry = self.work.iter().filter(|step| step.last_us > retry_us);
        // Statements without an event id leave no step.
        let hides_statements = !case.usual.iter().any(|step| step.is(Write));
        let is_redelivered = case.trace.is_redelivered(case.event);
        let asks_store =
            retry.clone().any(|step| step.is(Write)) || hides_statements && is_redelivered;
        if !asks_store || retry.any(|step| step.has_effect()) || !self.is_responsible() {
            return None;
        }
        // In a store with an unknown protocol, every request may be a commit.
        let shows_commits = case.usual.iter().any(|step| step.operation == Commit);
        if case.has_target(TableKind::Probe) && !shows_commits {
            let was_begun = case.steps.iter().any(|one| one.is(Write) && one.first_us <= retry_us);
            let has_finished = case.trace.exit(self.process).is_none();
            return (was_begun && has_finished).then_some(CauseKind::SplitCommit);
        }
        if !has_committed_part(case, retry_us) {
            return None;
        }
        // An outbox is empty in the end, so its missing row shows as a missing message.
        let lacks_outbox_row = case.has_topic_target() && self.lacks_own_commit();
        let is_one_store = case.has_target(TableKind::Database) || lacks_outbox_row;
        Some(if is_one_store { CauseKind::SplitCommit } else { CauseKind::DualWrite })
    }

    /// A failed attempt committed a part of the usual rows, and a retry only asked the store.
    fn marked_despite_error(&self) -> Option<CauseKind> {
        let case = self.case;
        let mark = case.steps.iter().rfind(|step| step.has_effect())?;
        let is_mark = mark.uses_store()
            && !case.changes_a_target(mark)
            && mark.changes().iter().any(|change| count_effects(case.usual, &change.target) > 0);
        let previous = case.steps.iter().rfind(|step| {
            step.process == mark.process
                && step.first_us < mark.first_us
                && (step.is_failure() || step.is(Deliver) || step.has_effect())
        })?;
        let mut retry = self.work.iter().filter(|step| step.first_us > mark.first_us);
        let asks_store = retry.clone().any(|step| step.is(Write));
        let is_skipped = asks_store && retry.all(|step| step.uses_store() && !step.is_blocked());
        let is_shown = is_mark && previous.is_failure() && is_skipped && self.is_responsible();
        is_shown.then_some(CauseKind::MarkedDespiteError)
    }

    fn ignored_failure(&self) -> Option<CauseKind> {
        let case = self.case;
        let ack_us = self.ack.first_us;
        // A publish whose response is lost has still delivered its message.
        let is_error =
            |step: &Step| step.is_failure() || step.is_unconfirmed() && step.operation != Publish;
        let failure = self.work.iter().rfind(|step| is_error(step) && step.first_us < ack_us);
        let is_topic_absent = case.trace.absent.iter().any(|resource| {
            *resource != WithheldResource::Subscription && case.has_target(TableKind::Dlq)
        });
        if is_topic_absent {
            return Some(CauseKind::DeadLetterNotStored);
        }
        let Some(failure) = failure else {
            let is_dropped = self.gives_up_in_outage() && !case.steps.iter().any(Step::has_effect);
            return is_dropped.then_some(CauseKind::DroppedAfterRetries);
        };
        if failure.operation == Publish {
            let is_noticed = self.has_crashed() && self.is_shutting_down();
            let kind =
                if is_noticed { CauseKind::AckAtShutdown } else { CauseKind::UnconfirmedPublish };
            return self.is_responsible().then_some(kind);
        }
        let mut later = self.work.iter().filter(|step| step.first_us > failure.last_us);
        let is_handled = later.any(|step| self.diverts(step) || self.makes_up_for(failure, step));
        if is_handled || !self.is_responsible() {
            return None;
        }
        Some(if self.is_shutting_down() {
            CauseKind::AckAtShutdown
        } else if self.failed_attempts() > 1 || self.gives_up_in_outage() {
            CauseKind::DroppedAfterRetries
        } else {
            CauseKind::AckAfterError
        })
    }

    /// Whether the step passes the event on, as to a retry topic or a table of failures. A publish
    /// is not the usual one if the usual message is missing.
    fn diverts(&self, step: &Step) -> bool {
        let usual = self.case.usual;
        if step.is(Publish) {
            return self.case.has_topic_target() || !usual.iter().any(|step| step.is(Publish));
        }
        let is_unusual = |change: &Change| count_effects(usual, &change.target) == 0;
        step.uses_store() && step.changes().iter().any(is_unusual)
    }

    /// Whether the step is a retry that has succeeded, and not other work such as an error count.
    fn makes_up_for(&self, failure: &Step, step: &Step) -> bool {
        let is_still_missing = failure.uses_store() && self.lacks_own_commit();
        step.uses_store() == failure.uses_store()
            && step.has_effect()
            && !is_still_missing
            && !self.case.skips_ahead(step)
    }

    /// A failure can be recorded twice: as the fault's receipt, and as the server's error.
    fn failed_attempts(&self) -> u64 {
        let count = |is_receipt: bool| -> u64 {
            let failures = self.work.iter().filter(|step| step.is_failure());
            let chosen =
                failures.filter(|step| (step.status == Status::Failed(None)) == is_receipt);
            chosen.map(|step| step.count).sum()
        };
        count(true).max(count(false))
    }

    /// The ACK came while the store was unreachable, and the process outlived that.
    fn gives_up_in_outage(&self) -> bool {
        let trace = self.case.trace;
        trace.store_outages.iter().any(|outage| {
            outage.contains(&self.ack.first_us)
                && self.case.has_target(TableKind::Database)
                && (trace.exit(self.process).is_none() || self.has_moved_on())
        })
    }

    fn has_moved_on(&self) -> bool {
        let Case { trace, event, .. } = self.case;
        trace.all_steps().any(|step| {
            step.process == *self.process && step.is_work() && trace.is_behind(&step.event, event)
        })
    }

    /// The ACK is the last request of a process that then ended, but was not killed.
    fn is_shutting_down(&self) -> bool {
        let trace = self.case.trace;
        let mut own = trace.all_steps().filter(|step| step.process == *self.process);
        let goes_on = own.any(|step| step.operation != Deliver && step.first_us > self.ack.last_us);
        !goes_on && matches!(trace.exit(self.process), Some(Exit::Code(_)))
    }

    /// The causes of an ACK without any work.
    fn skipped(&self) -> Option<LikelyCause> {
        let case = self.case;
        if !self.is_responsible() {
            return None;
        }
        // A statement without an event id leaves no step, so the event may have been begun.
        let shows_start = case.usual.iter().any(|step| step.is_work() && step.operation != Commit);
        let exit = case.trace.exit(self.process);
        if self.work.is_empty() && exit.is_some() && !self.has_moved_on() {
            // An individual ACK names its message, so it covers none by accident.
            return Some(case.cause(if shows_start && case.trace.has_cumulative_acks {
                CauseKind::AckCoversUnstarted
            } else {
                CauseKind::AckBeforeWork
            }));
        }
        let has_conflict = self.work.iter().any(|step| step.is_conflict());
        if case.deliveries().len() == 1
            && (self.work.is_empty() || has_conflict)
            && let Some(duplicate) = self.duplicate_in_batch()
        {
            return Some(case.cause(CauseKind::SkippedWithDuplicates).related_to(duplicate));
        }
        if !case.steps.iter().any(Step::is_work) {
            let failure = case.trace.failure_after(self.delivery);
            let failure = failure.filter(|step| step.first_us < self.ack.first_us)?;
            return Some(case.cause(CauseKind::SkippedAfterError).related_to(failure));
        }
        let is_earlier = |step: &Step| step.first_us < self.delivery.first_us;
        let was_begun = case.steps.iter().any(|step| step.is_work() && is_earlier(step));
        let was_acknowledged =
            case.steps.iter().any(|step| step.is(Acknowledge) && is_earlier(step));
        let is_skipped = shows_start && was_begun && !was_acknowledged && self.work.is_empty();
        is_skipped.then(|| case.cause(CauseKind::SkippedOnRedelivery))
    }

    /// The same ACK, for an event that had been processed before and was delivered again.
    fn duplicate_in_batch(&self) -> Option<&'a Step> {
        let trace = self.case.trace;
        let is_repeated = |event: &str| {
            let steps = trace.steps(event);
            let delivery = steps.iter().rfind(|step| step.is(Deliver));
            let work = steps.iter().find(|step| step.has_effect() || step.is(Publish));
            work.zip(delivery).is_some_and(|(work, delivery)| work.first_us < delivery.first_us)
        };
        trace.all_steps().find(|step| {
            step.is(Acknowledge) && step.last_us == self.ack.first_us && is_repeated(&step.event)
        })
    }
}
