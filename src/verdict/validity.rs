//! Checks that a unit's evidence can be used: the versions were right, memory and disk sufficed,
//! and nothing else went wrong. What the checks found plays no part in that.

use std::collections::{BTreeMap, BTreeSet};

use super::grounds::Ground;
use super::{FaultReport, chaos, refusals, self_reports};
use crate::checks::queries::{role_of, settle_step_done, settle_step_result};
use crate::checks::{Pin, PinSubject, format_fault};
use crate::evidence::History;
use crate::evidence::event::{
    AttestedComponent, Event, Exit, FaultStage, FaultStep, PlannedEvent, Process, SettleStep,
};
use crate::names::setup_failure::SetupFailure;
use crate::names::{Cause, ServerKind};
use crate::plan::Unit;
use crate::suite::definition::server_pin;

/// The exit of a worker that finds the runner's request invalid.
const REQUEST_REFUSED: Exit = Exit::Code(64);

/// A reason why a unit is inconclusive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct EvidenceProblem {
    pub cause: Cause,
    pub reason: String,
    /// Nothing went wrong, but something was not observed. A timeout can explain that.
    pub is_missing_evidence: bool,
    /// Set if there is more to know than the cause and the reason.
    pub ground: Option<Box<Ground>>,
    pub setup_failure: Option<SetupFailure>,
}

impl EvidenceProblem {
    pub(super) fn new(cause: Cause, reason: impl Into<String>) -> Self {
        Self {
            cause,
            reason: reason.into(),
            is_missing_evidence: false,
            ground: None,
            setup_failure: None,
        }
    }

    /// For a reason that may quote the error of a worker's client library.
    fn quoting_client(cause: Cause, reason: String) -> Self {
        let is_setup = matches!(cause, Cause::Environment | Cause::RunnerError);
        let setup_failure = SetupFailure::of_client_error(&reason).filter(|_| is_setup);
        Self { setup_failure, ..Self::new(cause, reason) }
    }

    /// The same cause, with a reason that first names the unit that had it.
    pub(super) fn in_unit(&self, unit: &str) -> Self {
        let reason = format!("{unit}: {}", self.reason);
        Self { setup_failure: self.setup_failure, ..Self::new(self.cause, reason) }
    }

    pub(super) fn with_ground(self, ground: Ground) -> Self {
        Self { ground: Some(Box::new(ground)), ..self }
    }

    /// Whether the evidence itself is invalid, so that not even a failed check counts.
    pub(super) fn invalidates(&self) -> bool {
        !matches!(self.cause, Cause::FaultNotLanded | Cause::ControlNotCaught)
    }
}

/// Everything that is wrong with a unit's evidence. The first problem becomes the cell's cause, so
/// one that can explain others comes before them.
pub(super) fn find_problems(
    unit: &Unit,
    run_id: &str,
    history: &History,
    faults: &[FaultReport],
) -> Vec<EvidenceProblem> {
    let mut problems = recorded_problems(unit, run_id, history);
    problems.extend(self_reports::inconsistent_reports(unit, history));
    let mut missing_evidence = unhealed_faults(history, faults);
    missing_evidence.extend(unverified_versions(&unit.scope.pins, history));
    for problem in missing_evidence {
        problems.push(EvidenceProblem { is_missing_evidence: true, ..problem });
    }
    problems.extend(incomplete_settle_steps(history));
    problems
}

/// Like [`find_problems`], for a script, which has no settle steps and heals no faults.
pub(super) fn find_script_problems(
    unit: &Unit,
    run_id: &str,
    history: &History,
) -> Vec<EvidenceProblem> {
    let mut problems = recorded_problems(unit, run_id, history);
    problems.extend(unverified_versions(&unit.scope.pins, history));
    problems
}

/// What the records of any kind of unit can show to have gone wrong.
fn recorded_problems(unit: &Unit, run_id: &str, history: &History) -> Vec<EvidenceProblem> {
    let mut problems = plan_mismatches(unit, run_id, history);
    problems.extend(wrong_versions(&unit.scope.pins, history));
    problems.extend(history.events().filter_map(out_of_memory));
    problems.extend(full_disks(history));
    problems.extend(refusals::problem(history));
    problems.extend(history.events().filter_map(recorded_error));
    problems.extend(container_failures(history));
    problems.extend(history.events().filter_map(|event| worker_failure(unit, history, event)));
    problems
}

/// The history must belong to this unit and run, and have the planned workload.
fn plan_mismatches(unit: &Unit, run_id: &str, history: &History) -> Vec<EvidenceProblem> {
    let mut problems = Vec::new();
    let mut report =
        |reason: String| problems.push(EvidenceProblem::new(Cause::RunnerError, reason));
    if let Some(Event::Unit { unit: unit_id, run, seed, .. }) = history.events().next() {
        if *unit_id != unit.id {
            report(format!("the history belongs to unit {unit_id}"));
        }
        if run != run_id {
            report(format!("the history belongs to run {run}"));
        }
        if *seed != unit.seed {
            report(format!("the history has seed {seed}, but the plan has {}", unit.seed));
        }
    } else {
        report(String::from("the history does not start with a unit record"));
    }
    if !matches!(history.events().last(), Some(Event::Sealed { .. })) {
        report(String::from("the history is not sealed"));
    }
    let recorded = history.planned_count();
    let expected = expected_event_count(unit, history);
    if recorded != expected as usize {
        report(format!("the event count is {recorded} in the history but {expected} in the plan"));
    }
    let ordinals = |has_flag: fn(&PlannedEvent) -> bool| -> BTreeSet<u32> {
        let flagged = history.numbered_events().filter(|(_, event)| has_flag(event));
        flagged.map(|(ordinal, _)| ordinal).collect()
    };
    let is_in_slice = |ordinal: &u32| *ordinal <= expected && !history.is_in_other_slice(*ordinal);
    for (flag, in_history, in_plan) in [
        ("poison", ordinals(|event| event.poison), &unit.workload.poison),
        ("marked", ordinals(|event| event.marked), &unit.workload.marked),
    ] {
        if in_history != in_plan.iter().copied().filter(is_in_slice).collect() {
            report(format!("the {flag} events in the history differ from the plan"));
        }
    }
    problems
}

/// Fewer than in the plan if the workload was ended early, or the unit was aborted before its
/// streamed workload was recorded.
fn expected_event_count(unit: &Unit, history: &History) -> u32 {
    let count_at_early_end = history.events().find_map(|event| match event {
        Event::WorkloadEnded { events } => Some(*events),
        Event::Trouble { .. } => u32::try_from(history.planned_count()).ok(),
        _ => None,
    });
    count_at_early_end.unwrap_or(u32::MAX).min(unit.workload.events)
}

/// The versions that were reported for `pin`, each with its process if `pin` is a client's.
fn reported_versions<'a>(
    pin: &'a Pin,
    pins: &'a [Pin],
    history: &'a History,
) -> impl Iterator<Item = (Option<&'a Process>, &'a str)> {
    history.attested_versions().filter_map(move |attested| {
        match (&attested.subject, &pin.subject) {
            (AttestedComponent::Server(kind), PinSubject::Server(pinned)) if kind == pinned => {
                Some((None, attested.version.as_str()))
            }
            (AttestedComponent::Client { process, library }, subject)
                if subject.library() == Some(library)
                    && client_pin(process, pins, history) == Some(pin) =>
            {
                Some((Some(process), attested.version.as_str()))
            }
            _ => None,
        }
    })
}

fn client_pin<'a>(process: &Process, pins: &'a [Pin], history: &History) -> Option<&'a Pin> {
    Pin::for_process(pins, process, role_of(history, process))
}

/// A full version must be equal. A major version such as `17` accepts all of its releases.
fn satisfies(version: &str, pin: &str) -> bool {
    let is_major = pin.bytes().all(|byte| byte.is_ascii_digit());
    version == pin || (is_major && version.split('.').next() == Some(pin))
}

fn wrong_versions(pins: &[Pin], history: &History) -> Vec<EvidenceProblem> {
    let mut problems = Vec::new();
    let has_project_image =
        history.global_events().any(|event| matches!(event, Event::ProjectPostgres { .. }));
    for pin in pins {
        if has_project_image && pin.subject == PinSubject::Server(ServerKind::Postgres) {
            continue;
        }
        let name = pin.subject.component_name();
        for (process, version) in reported_versions(pin, pins, history) {
            let is_match = match pin.subject {
                PinSubject::Server(_) => server_pin::matches(version, &pin.version),
                _ => satisfies(version, &pin.version),
            };
            if !is_match {
                let location = process.map(|process| format!(" in {process}")).unwrap_or_default();
                let reason =
                    format!("{name}{location} is {version}, but the pin is {}", pin.version);
                problems.push(EvidenceProblem::new(Cause::WrongVersion, reason));
            }
        }
    }
    problems
}

/// Each pin needs a reported version, and a client's pin needs one from each of its processes.
fn unverified_versions(pins: &[Pin], history: &History) -> Vec<EvidenceProblem> {
    let mut problems = Vec::new();
    let mut report = |component: String| {
        let reason = format!("version not verified: {component}");
        problems.push(EvidenceProblem::new(Cause::WrongVersion, reason));
    };
    for pin in pins {
        let name = pin.subject.component_name();
        let reporters: BTreeSet<Option<&Process>> =
            reported_versions(pin, pins, history).map(|(process, _)| process).collect();
        if reporters.is_empty() {
            report(format!("{name} {}", pin.version));
        } else if !matches!(pin.subject, PinSubject::Server(_)) {
            for process in active_processes(history) {
                if !reporters.contains(&Some(process))
                    && client_pin(process, pins, history) == Some(pin)
                {
                    report(format!("{name} {} in {process}", pin.version));
                }
            }
        }
    }
    problems
}

/// The processes that became ready or reported any work.
fn active_processes(history: &History) -> BTreeSet<&Process> {
    let processes = history.events().filter_map(|event| match event {
        Event::ClaimReady { process } => Some(process),
        Event::ClaimAt(hit) => Some(&hit.process),
        Event::ClaimResult(result) => Some(&result.process),
        _ => None,
    });
    processes.collect()
}

fn out_of_memory(event: &Event) -> Option<EvidenceProblem> {
    let reason = match event {
        Event::Container(state)
        | Event::Fault(FaultStep { stage: FaultStage::ServerDown { then: state, .. }, .. })
        | Event::Fault(FaultStep { stage: FaultStage::Refused { now: state, .. }, .. })
            if state.oom_killed =>
        {
            format!("the {} container ran out of memory", state.server)
        }
        Event::WorkerExited { process, exit: Exit::Signal(9), signalled_by_us }
            if *signalled_by_us != Some(9) =>
        {
            format!("{process} was killed by signal 9, which the runner did not send")
        }
        _ => return None,
    };
    Some(EvidenceProblem::new(Cause::Oom, reason))
}

/// A server whose disk is full fails in many ways, which its first log line about it explains.
fn full_disks(history: &History) -> Vec<EvidenceProblem> {
    let mut first_lines = BTreeMap::new();
    for event in history.events() {
        if let Event::DiskFull { server, line } = event {
            first_lines.entry(*server).or_insert(line);
        }
    }
    let problems = first_lines.into_iter().map(|(server, line)| {
        let reason = format!("the {server} container ran out of disk space: {line}");
        EvidenceProblem::new(Cause::Environment, reason)
    });
    problems.collect()
}

fn recorded_error(event: &Event) -> Option<EvidenceProblem> {
    let Event::Trouble { cause, place, detail, setup_failure } = event else { return None };
    let mut problem = EvidenceProblem::quoting_client(*cause, format!("{place}: {detail}"));
    let recorded = setup_failure.or_else(|| SetupFailure::of_older_error(*cause, &problem.reason));
    problem.setup_failure = recorded.or(problem.setup_failure);
    if place == "program" && *cause == Cause::NothingExamined {
        return Some(problem.with_ground(Ground::UnusableService(detail.clone())));
    }
    Some(problem)
}

/// Each server must run at every inspection, and may only be restarted by a fault.
fn container_failures(history: &History) -> Vec<EvidenceProblem> {
    let mut problems = Vec::new();
    let mut start_times = BTreeMap::new();
    for event in history.events() {
        let state = match event {
            Event::Container(state) => state,
            Event::Fault(FaultStep { stage: FaultStage::ServerBack { now, .. }, .. }) => {
                start_times.insert((now.server, now.node), &now.started_at);
                continue;
            }
            _ => continue,
        };
        let mut report = |failure: &str| {
            let reason = format!("the {} container {failure}", state.server);
            problems.push(EvidenceProblem::new(Cause::Environment, reason));
        };
        if !state.running {
            report("was not running");
        }
        let expected = start_times.entry((state.server, state.node)).or_insert(&state.started_at);
        if **expected != state.started_at {
            report("restarted unexpectedly");
        }
    }
    problems
}

/// Whether a handler rule or a check allows the process to exit with this code.
fn is_allowed_exit(unit: &Unit, process: &Process, exit: Exit) -> bool {
    let Exit::Code(code) = exit else { return false };
    unit.workers.keys().any(|name| process.belongs_to(name) && unit.may_exit_with(name, code))
}

pub(super) fn is_service(unit: &Unit, process: &Process) -> bool {
    unit.workers.iter().any(|(name, spec)| process.belongs_to(name) && spec.program.is_some())
}

fn worker_failure(unit: &Unit, history: &History, event: &Event) -> Option<EvidenceProblem> {
    match event {
        Event::WorkerMisbehaved { process, what: violation, .. } => {
            let reason = format!("{process} violated the protocol: {violation}");
            Some(EvidenceProblem::quoting_client(Cause::RunnerError, reason))
        }
        Event::WorkerExited { process, exit, signalled_by_us: None } => {
            // Signal 9 is reported as a lack of memory. A service that exits is restarted, and
            // `liveness` judges what follows. A crash during a script is a broken promise.
            let is_explained = matches!(exit, Exit::Code(0) | Exit::Signal(9))
                || is_allowed_exit(unit, process, *exit)
                || (unit.script().is_some() && *exit != REQUEST_REFUSED)
                || is_service(unit, process)
                || chaos::was_supervised(unit, history, process);
            if is_explained {
                return None;
            }
            let reason = match history.bye_messages(process).find_map(|(_, error)| error) {
                Some(error) => format!("{process} exited with an error: {error}"),
                None => format!("{process} exited unexpectedly with {exit}"),
            };
            Some(EvidenceProblem::quoting_client(Cause::Environment, reason))
        }
        _ => None,
    }
}

fn unhealed_faults(history: &History, faults: &[FaultReport]) -> Vec<EvidenceProblem> {
    let mut problems = Vec::new();
    let mut report =
        |reason: String| problems.push(EvidenceProblem::new(Cause::HealNotVerified, reason));
    for fault in faults.iter().filter(|fault| fault.healed == Some(false)) {
        report(format!("{} was not confirmed healed", format_fault(&fault.id)));
    }
    for step in history.all_fault_steps() {
        if let FaultStage::Healed { proof, verified: false } = &step.stage {
            report(format!("{} was not healed: {proof}", format_fault(&step.fault)));
        }
    }
    if settle_step_done(history, SettleStep::Heal) == Some(false) {
        report(String::from("the runner could not heal the faults"));
    }
    problems
}

/// The final reads are only valid after all of these steps. A unit that stopped at its delivery cap
/// may skip them, because the cap is a finding.
fn incomplete_settle_steps(history: &History) -> Vec<EvidenceProblem> {
    let is_capped = history.events().any(|event| matches!(event, Event::CapReached { .. }));
    let missed_deadline = settle_step_done(history, SettleStep::Expected) == Some(false);
    let steps = [
        (SettleStep::Heal, Cause::HealNotVerified, "heal the faults"),
        (SettleStep::Expected, Cause::RunnerError, "wait for the expected state"),
        (SettleStep::StopWorkers, Cause::RunnerError, "stop the workers"),
        (SettleStep::NoBackend, Cause::Environment, "confirm that all database sessions closed"),
        (SettleStep::FinalReads, Cause::RunnerError, "complete the final reads"),
    ];
    let mut problems = Vec::new();
    for (step, cause, action) in steps {
        match settle_step_result(history, step) {
            None if !is_capped => {
                problems.push(EvidenceProblem::new(cause, format!("the runner did not {action}")));
            }
            // Whatever delayed a worker may also keep it from stopping.
            Some(Err(_)) if step == SettleStep::StopWorkers && missed_deadline => {
                let reason = "the scenario missed its deadline, and the workers did not stop";
                problems.push(EvidenceProblem::new(Cause::Deadline, reason));
            }
            // `unhealed_faults` reports a failed heal. A missed expected state is a finding.
            Some(Err(error)) if !matches!(step, SettleStep::Heal | SettleStep::Expected) => {
                let reason = match error {
                    "" => format!("the runner could not {action}"),
                    _ => format!("the runner could not {action}: {error}"),
                };
                problems.push(EvidenceProblem::new(cause, reason));
            }
            _ => {}
        }
    }
    problems
}

#[cfg(test)]
mod tests {
    use super::satisfies;

    #[test]
    fn a_full_pin_is_exact_and_a_major_pin_accepts_all_its_releases() {
        for (version, pin) in [("4.3.1", "4.3.1"), ("17.5", "17"), ("17", "17")] {
            assert!(satisfies(version, pin), "{version} under {pin}");
        }
        for (version, pin) in [("4.3.10", "4.3.1"), ("170.1", "17"), ("4.3.1", "4.3"), ("4", "")] {
            assert!(!satisfies(version, pin), "{version} under {pin}");
        }
    }
}
