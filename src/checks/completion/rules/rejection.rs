//! Recognises a fault-free run in which the service does not work: it rejects the message, keeps
//! crashing or cannot publish. Other runs would match such a reference, and pass.

use std::time::Duration;

use super::stall::proof_time;
use crate::checks::completion::limits::{
    CRASH_LOOP_EXITS, DEFAULT_SETTLE, REACTION, RETRY_ATTEMPTS,
};
use crate::checks::completion::tracker::Status;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Stage {
    #[default]
    Starting,
    /// Errors have had the time to pass, or the unit ended before the service had finished.
    Overdue,
    /// The service has also rested for as long as a stall takes.
    Silent,
    Finished,
}

impl Stage {
    /// For a running service. A dependency may still be starting, so errors must last.
    pub(crate) fn of(
        status: &Status,
        since_delivery: Duration,
        settle_time: Duration,
        deadline: Duration,
    ) -> Self {
        if status.idle.rested >= settle_time.max(proof_time(status.slowest_step, deadline)) {
            Self::Silent
        } else if since_delivery >= settle_time.max(REACTION) {
            Self::Overdue
        } else {
            Self::Starting
        }
    }

    /// How long a service may want a missing topic. It may go on to create it.
    pub(crate) fn creation_time(self) -> Duration {
        if self == Self::Finished { Duration::ZERO } else { DEFAULT_SETTLE }
    }
}

/// Whether a service has logged one error as often as there are events, or repeats its requests.
pub(crate) fn keeps_failing(status: &Status, error_repeats: usize, events: usize) -> bool {
    error_repeats >= RETRY_ATTEMPTS.max(events) || error_repeats > 0 && status.is_retrying
}

/// What the service has done with its events.
#[derive(Debug, Clone, Default)]
pub(crate) struct Evidence {
    pub(crate) stage: Stage,
    pub(crate) crashes: usize,
    /// In a source that is compared.
    pub(crate) has_effects: bool,
    pub(crate) has_ignored_writes: bool,
    /// A probe that prints nothing may read the wrong store.
    pub(crate) has_probes: bool,
    pub(crate) has_published: bool,
    /// An undeclared topic that it wrote, and whose name does not suggest errors.
    pub(crate) output: Option<String>,
    /// One whose name does.
    pub(crate) error_topic: Option<String>,
    /// A DLQ that has every event.
    pub(crate) full_dlq: Option<String>,
    pub(crate) missing_output: Option<String>,
    pub(crate) has_error: bool,
    pub(crate) keeps_failing: bool,
    pub(crate) has_unknown_topic: bool,
    /// Whether it has left every event unacknowledged.
    pub(crate) lacks_acks: bool,
    pub(crate) is_in_redelivery_loop: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Problem {
    #[error(
        "without faults, the service cannot publish, because {} does not exist; name it \
         with `try --output` or `--dlq`, or create it in the project",
        .topic.as_ref().map_or(String::from("its topic"), |name| format!("topic {name}"))
    )]
    CannotPublish { topic: Option<String> },
    #[error("without faults, the service crashed {crashes} times")]
    KeepsCrashing { crashes: usize },
    #[error("{0}")]
    Rejected(Rejection),
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Rejection {
    #[error(
        "the service rejects the message: it crashed {crashes} times and wrote nothing; \
         check the message and its settings"
    )]
    Crash { crashes: usize },
    #[error(
        "the service rejects the message: it sent the events to {topic}; check the \
         message, or name that topic with `try --output` if it is the intended result"
    )]
    SetAside { topic: String },
    #[error(
        "the service rejects the message: it reports errors and writes nothing; check the \
         message and its settings, or raise `--settle` if the errors pass"
    )]
    LastingError,
    /// The same, while the broker sends it the events again.
    #[error(
        "the service gets the same events again and again: it reports errors and writes \
         nothing; check its client, its settings and the message"
    )]
    RedeliveryLoop,
    /// No write, ACK or error: the events may be in a buffer.
    #[error(
        "the service got its events and logged no error, but wrote nothing and \
         acknowledged nothing; if it buffers them, shorten its flush timer or lower its \
         batch size for the test"
    )]
    NoReaction,
    #[error(
        "the service wrote nothing without faults, so it ignores or rejects the message; \
         check the message and its database settings, or raise `--settle`"
    )]
    NoEffect,
    #[error(
        "without faults, the service wrote only to ignored tables; remove the tables with \
         its effects from `--ignore`, or check the message"
    )]
    OnlyIgnoredWrites,
}

impl Evidence {
    pub(crate) fn problem(&self) -> Option<Problem> {
        let is_finished = self.stage == Stage::Finished;
        // Some clients look a topic up in their cache of all topics, which the proxy cannot see.
        let has_failed_publish = is_finished && self.has_unknown_topic && !self.has_published;
        if self.missing_output.is_some() || has_failed_publish {
            return Some(Problem::CannotPublish { topic: self.missing_output.clone() });
        }
        // A crash loop that stops a working service is a failure, which the verdict reports.
        let keeps_crashing = is_finished && self.crashes >= CRASH_LOOP_EXITS;
        let crashes = keeps_crashing.then_some(Problem::KeepsCrashing { crashes: self.crashes });
        self.rejection().map(Problem::Rejected).or(crashes)
    }

    fn rejection(&self) -> Option<Rejection> {
        let set_aside = |topic: &String| Rejection::SetAside { topic: topic.clone() };
        if self.full_dlq.is_some() || self.has_effects {
            return self.full_dlq.as_ref().map(set_aside);
        }
        if let Some(topic) = &self.output {
            return (self.stage == Stage::Finished && self.keeps_failing).then(|| set_aside(topic));
        }
        if self.crashes >= CRASH_LOOP_EXITS {
            return Some(Rejection::Crash { crashes: self.crashes });
        }
        let has_no_reaction = self.has_no_reaction();
        match self.stage {
            Stage::Starting => None,
            Stage::Silent | Stage::Finished if has_no_reaction => Some(Rejection::NoReaction),
            Stage::Overdue | Stage::Silent if !self.keeps_failing => None,
            Stage::Overdue | Stage::Silent if self.is_in_redelivery_loop => {
                Some(Rejection::RedeliveryLoop)
            }
            Stage::Overdue | Stage::Silent => Some(Rejection::LastingError),
            Stage::Finished if self.has_probes && !self.has_error => None,
            Stage::Finished if self.has_ignored_writes && self.error_topic.is_none() => {
                Some(Rejection::OnlyIgnoredWrites)
            }
            Stage::Finished => {
                Some(self.error_topic.as_ref().map_or(Rejection::NoEffect, set_aside))
            }
        }
    }

    fn has_no_reaction(&self) -> bool {
        let has_failed = self.has_error || self.crashes > 0 || self.error_topic.is_some();
        self.lacks_acks && !has_failed && !self.has_probes && !self.is_in_redelivery_loop
    }
}

#[cfg(test)]
mod tests {
    use super::Stage::{Finished, Overdue, Silent, Starting};
    use super::*;
    use crate::checks::completion::simulation::{Simulation, seconds};

    fn idle(stage: Stage) -> Evidence {
        Evidence { stage, ..Evidence::default() }
    }

    fn working(stage: Stage) -> Evidence {
        Evidence { has_effects: true, ..idle(stage) }
    }

    fn topic() -> Option<String> {
        Some(String::from("labels"))
    }

    #[test]
    fn a_slow_noisy_or_unlucky_service_has_no_problem() {
        for evidence in [
            idle(Overdue),
            Evidence { has_error: true, ..idle(Overdue) },
            Evidence { keeps_failing: true, ..idle(Starting) },
            Evidence { keeps_failing: true, error_topic: topic(), ..working(Finished) },
            Evidence { output: topic(), ..idle(Finished) },
            Evidence { has_probes: true, ..idle(Finished) },
            Evidence { crashes: 2, ..working(Finished) },
            Evidence { crashes: 6, ..working(Overdue) },
            Evidence { has_unknown_topic: true, has_published: true, ..working(Finished) },
        ] {
            assert_eq!(evidence.problem(), None, "{evidence:?}");
        }
    }

    #[test]
    fn each_way_to_reject_a_message_is_recognised() {
        let set_aside = || Rejection::SetAside { topic: String::from("labels") };
        for (evidence, rejection) in [
            (Evidence { crashes: 3, ..idle(Starting) }, Rejection::Crash { crashes: 3 }),
            (Evidence { full_dlq: topic(), ..working(Starting) }, set_aside()),
            (Evidence { error_topic: topic(), ..idle(Finished) }, set_aside()),
            (Evidence { output: topic(), keeps_failing: true, ..idle(Finished) }, set_aside()),
            (Evidence { keeps_failing: true, ..idle(Overdue) }, Rejection::LastingError),
            (idle(Finished), Rejection::NoEffect),
            (Evidence { has_ignored_writes: true, ..idle(Finished) }, Rejection::OnlyIgnoredWrites),
        ] {
            assert_eq!(evidence.problem(), Some(Problem::Rejected(rejection)));
        }
    }

    #[test]
    fn effects_do_not_excuse_crashes_or_a_missing_output() {
        let crashing = Evidence { crashes: 5, ..working(Finished) };
        assert_eq!(crashing.problem(), Some(Problem::KeepsCrashing { crashes: 5 }));
        let unpublished = Evidence { missing_output: topic(), ..working(Starting) };
        assert_eq!(unpublished.problem(), Some(Problem::CannotPublish { topic: topic() }));
    }

    #[test]
    fn an_hourly_flush_is_named_once_no_usual_timer_explains_the_silence() {
        let problem_after = |rest_s, settle_s, is_in_redelivery_loop| {
            let mut service = Simulation::with_delivery();
            service.rest(rest_s);
            let stage =
                Stage::of(&service.status(), seconds(rest_s), seconds(settle_s), seconds(180));
            Evidence { lacks_acks: true, is_in_redelivery_loop, ..idle(stage) }.problem()
        };
        assert_eq!(problem_after(70, 6, false), Some(Problem::Rejected(Rejection::NoReaction)));
        assert_eq!(problem_after(60, 6, false), None);
        assert_eq!(problem_after(70, 120, false), None);
        assert_eq!(problem_after(70, 6, true), None);
        assert_eq!(idle(Silent).problem(), None);
    }
}
