//! The promise that a Kafka consumer starts at its group's committed offset, so that a rebalance
//! redelivers only uncommitted records.

use super::excuses::Effect;
use super::offsets::{Commit, CommitState, Offsets, Start};
use super::symptom::{Results, SymptomKind as Kind};
use super::trace::Trace;
use crate::checks::spec::script::Action;

pub(super) fn stay_committed(trace: &Trace<'_>, results: &mut Results) {
    for message in trace.messages.values().filter(|message| !trace.has_copies(message)) {
        let mut commits = trace.settlements(message).filter(|call| call.succeeded().is_some());
        if commits.any(|call| call.action != Action::CommitAsync) {
            results.count_item();
        }
    }
    let offsets = Offsets::of(trace);
    for start in &offsets.starts {
        let Some(commit) = ignored_commit(trace, &offsets, start) else { continue };
        let event = &start.received.delivery.event;
        if commit.call.is_some() {
            let reason = format!(
                "committed, and then delivered to a new consumer, which started at offset {} \
                 instead of {}",
                start.offset, commit.offset
            );
            results.fail_after(Kind::RedeliveredAfterAck, commit.call, event, reason);
        } else {
            let reason = "polled before a graceful revocation, but left out of its auto-commit";
            results.count_item();
            results.fail(Kind::NotCommittedBeforeRevocation, event, reason);
        }
    }
}

/// A commit that the consumer started before, although no lower one can have replaced it.
fn ignored_commit<'a>(
    trace: &Trace<'a>,
    offsets: &Offsets<'a>,
    start: &Start<'a>,
) -> Option<Commit> {
    let (higher, lower): (Vec<Commit>, Vec<Commit>) =
        offsets.commits_before(start).partition(|commit| commit.offset > start.offset);
    let applied = lower.iter().filter(|commit| commit.state != CommitState::Aborted);
    let last_lowered = applied.map(|commit| commit.until).max().unwrap_or(0);
    higher.into_iter().find(|commit| {
        let excuses = [Effect::AckRollback, Effect::ConsumerFatal];
        let is_excused = |effect| trace.excuses.allow(effect, commit.from, start.received.at);
        commit.state == CommitState::Confirmed
            && last_lowered < commit.from
            && commit.until <= start.assigned
            && !excuses.into_iter().any(is_excused)
    })
}

/// Fails a consumer that started after records which only an aborted transaction had committed.
pub(super) fn check_aborted_offsets(trace: &Trace<'_>, results: &mut Results) {
    // After a seek, a client's position does not tell which offset it would commit.
    let has_unknown_commits = trace.consumer_has("enable.auto.commit")
        || trace.script.uses(Action::Seek) && trace.script.uses(Action::CommitPosition);
    if has_unknown_commits {
        return;
    }
    let offsets = Offsets::of(trace);
    for start in &offsets.starts {
        let (aborted, others): (Vec<Commit>, Vec<Commit>) =
            offsets.commits_before(start).partition(|commit| commit.state == CommitState::Aborted);
        let highest = others.iter().map(|commit| commit.offset).max().unwrap_or(0);
        let is_applied =
            |commit: &&Commit| highest < commit.offset && commit.offset <= start.offset;
        if let Some(Commit { offset, .. }) = aborted.iter().find(is_applied) {
            let reason = format!("a consumer started at offset {offset} of an aborted transaction");
            results.fail(Kind::AbortedOffsetsApplied, &start.received.delivery.event, reason);
        }
    }
}
