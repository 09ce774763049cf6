//! Gives a service the start-up options for a JVM unless it does not start with them, and tells the
//! user about either.

use std::collections::{BTreeMap, BTreeSet};

use super::launches;
use crate::evidence::event::Process;
use crate::host::env::round::PerRound;
use crate::host::process::jvm;
use crate::host::process::spawner::ProcessSpec;
use crate::reports::progress::ProgressEvent;
use crate::run::unit::context::UnitContext;
use crate::run::unit::supervisor_state::SupervisorState;
use crate::suite::definition::program::ServiceSpec;

const NOTE: &str = "the service runs on a JVM, which starts faster here with \
    -XX:TieredStopAtLevel=1; to turn that off, pass --unset-env JAVA_TOOL_OPTIONS (in a suite: \
    unset_env)";

static STARTS: PerRound<Starts> = PerRound::new(Starts::new());

/// Finds out whether the options that the runner adds keep a program from starting.
#[derive(Default)]
pub(super) struct Starts {
    /// By program. Its first successful start decides, so a later failure is the service's own.
    takes_options: BTreeMap<String, bool>,
    /// The instances that go without the options until their program has started.
    on_trial: BTreeSet<String>,
}

impl Starts {
    pub(super) const fn new() -> Self {
        Self { takes_options: BTreeMap::new(), on_trial: BTreeSet::new() }
    }

    pub(super) fn gives_options(&self, program: &str, instance: &str) -> bool {
        self.takes_options.get(program).copied().unwrap_or(!self.on_trial.contains(instance))
    }

    pub(super) fn begin_trial(&mut self, program: &str, instance: &str) -> bool {
        match self.takes_options.get(program) {
            Some(true) => false,
            // Another unit may have found the cause after this instance had started.
            Some(false) | None => self.on_trial.insert(instance.to_owned()),
        }
    }

    /// Returns whether this start is the first to show that the options were in the way.
    pub(super) fn note_success(&mut self, program: &str, instance: &str) -> bool {
        let has_options = self.gives_options(program, instance);
        self.on_trial.remove(instance);
        self.takes_options.insert(program.to_owned(), has_options).is_none() && !has_options
    }
}

/// The keys of a process's program and instance.
pub(super) fn keys(
    supervisor: &SupervisorState,
    unit_tag: &str,
    process: &Process,
) -> (String, String) {
    (
        launches::of(supervisor, unit_tag, process).program.clone(),
        format!("{unit_tag}/{}", process.worker),
    )
}

/// Lets the successors of a process that has failed to start go without the options. Returns false
/// if that changes nothing.
pub(crate) fn try_without(context: &UnitContext, failed: &Process) -> bool {
    let spec = context.worker_spec(failed).and_then(|worker| worker.program.as_ref());
    let (program, instance) = keys(context.supervisor(), &context.tag, failed);
    spec.is_some_and(ServiceSpec::takes_jvm_options)
        && STARTS.lock().begin_trial(&program, &instance)
}

pub(super) fn note_started(supervisor: &SupervisorState, unit_tag: &str, process: &Process) {
    let (program, instance) = keys(supervisor, unit_tag, process);
    if STARTS.lock().note_success(&program, &instance) {
        tracing::warn!(
            "`{}` started only without the default JAVA_TOOL_OPTIONS, so it no longer gets them; \
             to skip the failed starts, pass --unset-env JAVA_TOOL_OPTIONS (in a suite: unset_env)",
            process.worker
        );
    }
}

pub(super) fn add(
    supervisor: &SupervisorState,
    unit_tag: &str,
    process: &Process,
    spec: &ServiceSpec,
    command: &mut ProcessSpec,
) {
    let (program, instance) = keys(supervisor, unit_tag, process);
    if spec.takes_jvm_options() && STARTS.lock().gives_options(&program, &instance) {
        let of_runner = std::env::var(ServiceSpec::JVM_VARIABLE).ok();
        let inherited = of_runner.filter(|_| command.image.is_none());
        jvm::add_options(&mut command.env, inherited);
    }
}

pub(super) fn note_once(context: &UnitContext) {
    static IS_NOTED: PerRound<bool> = PerRound::new(false);
    let has_jvm = context.started_processes().iter().any(|worker| worker.has_taken_jvm_options());
    if has_jvm && !std::mem::replace(&mut *IS_NOTED.lock(), true) {
        let _ = context.notices.send(ProgressEvent::Note { text: String::from(NOTE) });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_loses_the_options_only_once_it_has_started_without_them() {
        let mut starts = Starts::default();
        assert!(starts.begin_trial("app", "first"));
        assert!(!starts.begin_trial("app", "first"));
        assert!(!starts.gives_options("app", "first") && starts.gives_options("app", "second"));
        assert!(starts.note_success("app", "first"));
        assert!(!starts.gives_options("app", "second") && starts.gives_options("relay", "third"));
        assert!(!starts.note_success("app", "second"));
    }

    #[test]
    fn a_program_that_has_started_with_the_options_keeps_them() {
        let mut starts = Starts::default();
        assert!(!starts.note_success("app", "first"));
        assert!(!starts.begin_trial("app", "first"));
        assert!(starts.gives_options("app", "first"));
    }
}
