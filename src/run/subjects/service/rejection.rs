//! Ends a fault-free run in which the service does not work: it rejects the message, keeps crashing
//! or cannot publish. Other runs would match such a reference, and pass.
//!
//! Time alone is no evidence here. A service that is slow and reports no error keeps its deadline.

use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use super::error_log::{LogMark, NewOutput};
use super::topics::spelling::{find_setting, is_dlq, topic_setting};
use super::{consumption, quiescence, requests, topics};
use crate::checks::state::StateSpec;
use crate::checks::state::error_topics::{Purpose, purpose_of};
use crate::effects;
use crate::evidence::event::table::{Table, TableKind};
use crate::evidence::event::{Event, Exit, Process};
use crate::names::Cause;
use crate::names::event_id::ordinal_of;
use crate::reports::progress::ProgressEvent;
use crate::run::activity::Stopwatch;
use crate::run::context::{UnitContext, abort};
use crate::verdict::liveness::CRASH_LOOP_EXITS;

/// After this long without an effect, the user is shown the service's error.
const NOTE_AFTER: Duration = Duration::from_secs(3);
/// A dependency may still be starting, so errors must last for this long and the settle time.
const ERRORS_LAST: Duration = Duration::from_secs(10);
const MIN_ERROR_REPEATS: usize = 5;
/// A service that finds a topic missing may go on to create it.
const CREATION_WITHIN: Duration = Duration::from_secs(5);
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(in crate::run) struct RejectionWatch(Mutex<State>);

#[derive(Debug, Clone, Default)]
struct State {
    since_delivery: Option<Stopwatch>,
    since_check: Option<Stopwatch>,
    /// At the first delivery to the latest process.
    log_mark: Option<LogMark>,
    crashes: usize,
    crash_output: Option<String>,
    has_effects: bool,
    has_noted_error: bool,
    has_finished: bool,
}

fn state_of(context: &UnitContext) -> MutexGuard<'_, State> {
    context.progress().supervisor.rejection.0.lock().unwrap_or_else(PoisonError::into_inner)
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Starting,
    /// Errors have had the time to pass, or the unit ended before the service had finished.
    Overdue,
    Finished,
}

/// What the service has done with its events.
#[derive(Debug, Clone, Default)]
struct Evidence {
    stage: Stage,
    crashes: usize,
    /// In a source that is compared.
    has_effects: bool,
    /// A probe that prints nothing may read the wrong store.
    has_probes: bool,
    has_published: bool,
    /// An undeclared topic that it wrote, and whose name does not suggest errors.
    output: Option<String>,
    /// One whose name does.
    error_topic: Option<String>,
    /// A DLQ that has every event.
    full_dlq: Option<String>,
    missing_output: Option<String>,
    has_error: bool,
    /// Whether it has logged one error as often as there are events, or repeats its requests.
    keeps_failing: bool,
    has_unknown_topic: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Problem {
    CannotPublish { topic: Option<String> },
    KeepsCrashing { crashes: usize },
    Rejected(Rejection),
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Rejection {
    Crash { crashes: usize },
    SetAside { topic: String },
    LastingError,
    NoEffect,
}

impl Evidence {
    fn problem(&self) -> Option<Problem> {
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
        match self.stage {
            Stage::Starting => None,
            Stage::Overdue => self.keeps_failing.then_some(Rejection::LastingError),
            Stage::Finished if self.has_probes && !self.has_error => None,
            Stage::Finished => {
                Some(self.error_topic.as_ref().map_or(Rejection::NoEffect, set_aside))
            }
        }
    }

    fn add_tables(&mut self, check: &StateSpec, tables: &[Table]) {
        let is_dlq = |table: &Table| {
            let mut names = check.dead_letter_tables.iter();
            table.kind == TableKind::Dlq || names.any(|name| table.resolve_selector(name).is_some())
        };
        let mut written = tables.iter().filter(|table| table.writes > 0);
        self.has_effects = written.any(|table| !is_dlq(table) && !check.ignores(table));
        self.has_probes = tables.iter().any(|table| table.kind == TableKind::Probe);
    }

    fn add_publishes(&mut self, context: &UnitContext) {
        for write in topics::writes(context) {
            self.has_published = true;
            let topic = &write.topic;
            let events = write.events.iter().filter_map(|id| ordinal_of(id)).count();
            let is_routine = write.before_delivery && events == 0;
            let is_compared = find_setting(context, topic, |program| &program.outputs).is_some();
            if is_routine || is_compared || *topic == context.names.source {
                continue;
            }
            let name = topic_setting(context, topic);
            let declared = is_dlq(context, topic).then_some(Purpose::DeadLetters);
            let has_every_event = events >= context.unit.workload.events as usize;
            match declared.or(purpose_of(topic)) {
                Some(Purpose::DeadLetters) if has_every_event => self.full_dlq = Some(name),
                Some(_) => self.error_topic = Some(name),
                None => self.output = Some(name),
            }
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CannotPublish { topic } => write!(
                f,
                "without faults, the service cannot publish, because {} does not exist; name it \
                 with `try --output` or `--dlq`, or create it in the project",
                topic.as_ref().map_or(String::from("its topic"), |name| format!("topic {name}"))
            ),
            Self::KeepsCrashing { crashes } => {
                write!(f, "without faults, the service crashed {crashes} times")
            }
            Self::Rejected(Rejection::Crash { crashes }) => write!(
                f,
                "the service rejects the message: it crashed {crashes} times and wrote nothing; \
                 check the message and its settings"
            ),
            Self::Rejected(Rejection::SetAside { topic }) => write!(
                f,
                "the service rejects the message: it sent the events to {topic}; check the \
                 message, or name that topic with `try --output` if it is the intended result"
            ),
            Self::Rejected(Rejection::LastingError) => f.write_str(
                "the service rejects the message: it reports errors and writes nothing; check the \
                 message and its settings, or raise `--settle` if the errors pass",
            ),
            Self::Rejected(Rejection::NoEffect) => f.write_str(
                "the service wrote nothing without faults, so it ignores or rejects the message; \
                 check the message and its database settings, or raise `--settle`",
            ),
        }
    }
}

/// Call it before the process can react, so that its error follows the mark.
pub(super) fn note_first_delivery(context: &UnitContext, process: &Process) {
    if context.unit.is_reference() {
        let now = Stopwatch::start(context);
        let mut state = state_of(context);
        state.since_delivery.get_or_insert(now);
        state.log_mark = Some(LogMark::now(context.stderr_path(process)));
    }
}

pub(in crate::run) fn note_exit(context: &UnitContext, exit: Exit, output: &str) {
    let mut state = state_of(context);
    // A service may crash on a poison message until it has counted enough attempts.
    let is_expected = exit == Exit::Code(0) || !context.unit.workload.poison.is_empty();
    if state.since_delivery.is_some() && !is_expected {
        state.crashes += 1;
        state.crash_output = Some(output.to_owned());
    }
}

pub(super) fn note_finished(context: &UnitContext) {
    let is_halted = context.progress().halt_reason().is_some();
    state_of(context).has_finished = !is_halted;
}

/// Call it regularly while the service runs.
pub(super) async fn check(context: &UnitContext) {
    let state = state_of(context).clone();
    let Some((check, since_delivery)) = context.unit.state_check().zip(state.since_delivery) else {
        return;
    };
    if state.since_check.unwrap_or(since_delivery).elapsed() < CHECK_INTERVAL {
        return;
    }
    state_of(context).since_check = Some(Stopwatch::start(context));
    let patience = ERRORS_LAST.max(quiescence::settle_time(check));
    let is_overdue = since_delivery.unstarved(context) >= patience;
    assess(context, check, if is_overdue { Stage::Overdue } else { Stage::Starting }).await;
}

/// Call it once the service has stopped, while its effect sources still exist.
pub(super) async fn conclude(context: &UnitContext) {
    let Some(check) = context.unit.state_check() else { return };
    let stage = if state_of(context).has_finished { Stage::Finished } else { Stage::Overdue };
    assess(context, check, stage).await;
}

async fn assess(context: &UnitContext, check: &StateSpec, stage: Stage) {
    let state = state_of(context).clone();
    let Some(since_delivery) = state.since_delivery else { return };
    if context.progress().is_aborted_at("program") {
        return;
    }
    let output = state.log_mark.as_ref().map(LogMark::new_output).unwrap_or_default();
    let evidence = gather(context, check, stage, &output).await;
    let excerpt = state.crash_output.or(output.excerpt);
    let quote = excerpt.map_or(String::new(), |text| format!("; its output has: {text}"));
    if let Some(problem) = evidence.problem() {
        if matches!(problem, Problem::Rejected(_)) {
            context.recorder.record(Event::MessageRejected {});
        }
        return abort(context, Cause::NothingExamined, "program", format!("{problem}{quote}"));
    }
    // One error proves nothing, but its retry may be a minute away.
    let is_stuck = evidence.has_error && !evidence.has_effects && evidence.output.is_none();
    if is_stuck && !state.has_noted_error && since_delivery.elapsed() >= NOTE_AFTER {
        state_of(context).has_noted_error = true;
        let text = format!("the service has the message, and has written nothing yet{quote}");
        let _ = context.notices.send(ProgressEvent::Note { text });
    }
}

async fn gather(
    context: &UnitContext,
    check: &StateSpec,
    stage: Stage,
    output: &NewOutput,
) -> Evidence {
    let state = state_of(context).clone();
    let has_error = output.error_repeats > 0;
    let many_repeats = MIN_ERROR_REPEATS.max(context.progress().events_received() as usize);
    let wanted_for = if stage == Stage::Finished { Duration::ZERO } else { CREATION_WITHIN };
    let mut evidence = Evidence {
        stage,
        crashes: state.crashes,
        // That holds unless the sources are read, and show none.
        has_effects: true,
        missing_output: topics::missing_output(context, wanted_for).await,
        has_error,
        keeps_failing: output.error_repeats >= many_repeats
            || has_error && requests::is_retrying(context),
        has_unknown_topic: output.has_unknown_topic,
        ..Evidence::default()
    };
    evidence.add_publishes(context);
    let is_suspect = has_error || state.crashes > 0 || stage == Stage::Finished;
    if is_suspect
        && !state.has_effects
        && consumption::is_first_reference(context)
        && let Ok(tables) = effects::activity(&context.effect_sources()).await
    {
        evidence.add_tables(check, &tables);
        state_of(context).has_effects = evidence.has_effects;
    }
    evidence
}

#[cfg(test)]
mod tests {
    use super::Stage::{Finished, Overdue, Starting};
    use super::*;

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
}
