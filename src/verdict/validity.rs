//! Validity of the evidence itself: right versions, memory and disk enough, no other error.
//! A unit of the plan and its history come in; problems with a closed cause come out, worst first.
//! It must never look at what a check found: bad evidence stays bad, whatever it shows.

use std::collections::{BTreeMap, BTreeSet};

use super::FaultReport;
use super::claims;
use crate::checks::observed::{role_of, settle_step};
use crate::checks::{Pin, PinSubject};
use crate::evidence::History;
use crate::evidence::event::{
    AttestedSubject, Event, Exit, FaultStage, FaultStep, PlannedEvent, Process, SettleStep,
};
use crate::names::Cause;
use crate::plan::Unit;
use crate::suite::server_pin;

/// Something that keeps a unit from being decided, and in which closed class.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Problem {
    pub cause: Cause,
    pub why: String,
    /// Nothing went wrong, but something was not seen; a timeout can explain that.
    pub is_missing_evidence: bool,
}

impl Problem {
    pub(super) fn new(cause: Cause, why: impl Into<String>) -> Self {
        Self { cause, why: why.into(), is_missing_evidence: false }
    }

    /// Whether the evidence itself is invalid, so that not even a violated check counts.
    pub(super) fn invalidates(&self) -> bool {
        match self.cause {
            Cause::WrongVersion
            | Cause::Oom
            | Cause::Environment
            | Cause::Toolchain
            | Cause::RunnerError
            | Cause::DamagedEvidence
            | Cause::HealNotVerified
            | Cause::BaselineFailed
            | Cause::Deadline
            | Cause::NothingExamined
            | Cause::Cancelled => true,
            Cause::FaultNotLanded | Cause::ControlNotCaught => false,
        }
    }
}

/// Everything that is wrong with the evidence of a unit. The first one names the cause: what
/// explains the others stands before them.
pub(super) fn problems(
    unit: &Unit,
    run_id: &str,
    history: &History,
    faults: &[FaultReport],
) -> Vec<Problem> {
    let mut problems = identity(unit, run_id, history);
    problems.extend(contradicted(&unit.scope.pins, history));
    problems.extend(out_of_memory(history));
    problems.extend(out_of_space(history));
    problems.extend(troubles(history));
    problems.extend(containers(history));
    problems.extend(processes(unit, history));
    problems.extend(claims::contradicted(unit, history));
    let missing =
        unhealed(history, faults).into_iter().chain(unattested(&unit.scope.pins, history));
    problems.extend(missing.map(|problem| Problem { is_missing_evidence: true, ..problem }));
    problems.extend(unsettled(history));
    problems
}

/// The history is this unit's, of this run, about the planned workload.
fn identity(unit: &Unit, run_id: &str, history: &History) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut wrong = |why: String| problems.push(Problem::new(Cause::RunnerError, why));
    match history.events().next() {
        Some(Event::Unit { unit: id, run, seed, .. }) => {
            if *id != unit.id {
                wrong(format!("the history belongs to unit {id}"));
            }
            if run != run_id {
                wrong(format!("the history belongs to run {run}"));
            }
            if *seed != unit.seed {
                wrong(format!("the history has seed {seed}, but the plan has {}", unit.seed));
            }
        }
        _ => wrong(String::from("the history does not start with a unit record")),
    }
    if !matches!(history.events().last(), Some(Event::Sealed { .. })) {
        wrong(String::from("the history is not sealed"));
    }
    let had = history.planned_count();
    let wanted = events_wanted(unit, history, had);
    if had != wanted as usize {
        wrong(format!("the event count is {had} in the history but {wanted} in the plan"));
    }
    let are = |is: fn(&PlannedEvent) -> bool| -> BTreeSet<u32> {
        history.numbered().filter(|(_, event)| is(event)).map(|(n, _)| n).collect()
    };
    let workload = &unit.workload;
    for (of, are, planned) in [
        ("poison", are(|event| event.poison), &workload.poison),
        ("marked", are(|event| event.marked), &workload.marked),
    ] {
        let is_here = |n: &u32| *n <= wanted && !history.is_in_other_slice(*n);
        if are != planned.iter().copied().filter(is_here).collect() {
            wrong(format!("the {of} events in the history differ from the plan"));
        }
    }
    problems
}

/// Fewer than in the plan if the workload was ended early, or the unit was aborted before its
/// streamed workload was recorded.
fn events_wanted(unit: &Unit, history: &History, had: usize) -> u32 {
    let fewer = history.events().find_map(|event| match event {
        Event::WorkloadEnded { events } => Some(*events),
        Event::Trouble { .. } => u32::try_from(had).ok(),
        _ => None,
    });
    fewer.unwrap_or(u32::MAX).min(unit.workload.events)
}

/// Versions that were attested, by what they are about.
fn attested<'a>(
    history: &'a History,
    pin: &'a Pin,
    pins: &'a [Pin],
) -> impl Iterator<Item = (Option<&'a Process>, &'a str)> {
    let subject = &pin.subject;
    history.global_events().filter_map(move |event| {
        let Event::Attested(attested) = event else { return None };
        match (&attested.subject, subject) {
            (AttestedSubject::Server(kind), PinSubject::Server(pinned)) if kind == pinned => {
                Some((None, attested.version.as_str()))
            }
            (AttestedSubject::Client { process, library }, of)
                if of.library() == Some(library) && concerns(pin, pins, history, process) =>
            {
                Some((Some(process), attested.version.as_str()))
            }
            _ => None,
        }
    })
}

/// Whether a pin of a client is the one for this process.
fn concerns(pin: &Pin, pins: &[Pin], history: &History, process: &Process) -> bool {
    Pin::of_client(pins, process, role_of(history, process)) == Some(pin)
}

/// A full version has to be the same; a major (`17`) is satisfied by any version of it.
pub(super) fn satisfies(version: &str, pin: &str) -> bool {
    let major = pin.bytes().all(|byte| byte.is_ascii_digit());
    version == pin || (major && version.split('.').next() == Some(pin))
}

fn about(subject: &PinSubject) -> String {
    match subject {
        PinSubject::Server(kind) => kind.to_string(),
        PinSubject::Client(library)
        | PinSubject::Producer(library)
        | PinSubject::Worker { library, .. } => library.clone(),
    }
}

fn contradicted(pins: &[Pin], history: &History) -> Vec<Problem> {
    let mut problems = Vec::new();
    for pin in pins {
        for (process, version) in attested(history, pin, pins) {
            let is_same = match pin.subject {
                PinSubject::Server(_) => server_pin::matches(version, &pin.version),
                _ => satisfies(version, &pin.version),
            };
            if !is_same {
                let who = process.map(|process| format!(" in {process}")).unwrap_or_default();
                let why = format!(
                    "{}{who} is {version}, but the pin is {}",
                    about(&pin.subject),
                    pin.version
                );
                problems.push(Problem::new(Cause::WrongVersion, why));
            }
        }
    }
    problems
}

fn unattested(pins: &[Pin], history: &History) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut nobody = |what: String| {
        problems.push(Problem::new(Cause::WrongVersion, format!("version not verified: {what}")));
    };
    for pin in pins {
        let answers: Vec<_> = attested(history, pin, pins).collect();
        if answers.is_empty() {
            nobody(format!("{} {}", about(&pin.subject), pin.version));
        } else if !matches!(pin.subject, PinSubject::Server(_)) {
            let said: BTreeSet<_> = answers.iter().filter_map(|(process, _)| *process).collect();
            let silent = at_work(history).into_iter().filter(|process| !said.contains(process));
            for process in silent.filter(|process| concerns(pin, pins, history, process)) {
                nobody(format!("{} {} in {process}", about(&pin.subject), pin.version));
            }
        }
    }
    problems
}

/// Processes that got as far as doing something.
fn at_work(history: &History) -> BTreeSet<&Process> {
    let working = history.events().filter_map(|event| match event {
        Event::ClaimReady { process } => Some(process),
        Event::ClaimAt(at) => Some(&at.process),
        Event::ClaimResult(result) => Some(&result.process),
        _ => None,
    });
    working.collect()
}

fn out_of_memory(history: &History) -> Vec<Problem> {
    let mut problems = Vec::new();
    for event in history.events() {
        let why = match event {
            Event::Container(state)
            | Event::Fault(FaultStep {
                stage: FaultStage::ServerDown { then: state, .. }, ..
            })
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
            _ => continue,
        };
        problems.push(Problem::new(Cause::Oom, why));
    }
    problems
}

/// A server whose disk is full fails in many ways; its own line about it explains the others.
fn out_of_space(history: &History) -> Vec<Problem> {
    let mut full = BTreeMap::new();
    for event in history.events() {
        if let Event::DiskFull { server, line } = event {
            full.entry(*server).or_insert(line);
        }
    }
    let problem = |(server, line)| {
        let why = format!("the {server} container ran out of disk space: {line}");
        Problem::new(Cause::Environment, why)
    };
    full.into_iter().map(problem).collect()
}

fn troubles(history: &History) -> Vec<Problem> {
    let troubles = history.events().filter_map(|event| match event {
        Event::Trouble { cause, place, detail } => {
            Some(Problem::new(*cause, format!("{place}: {detail}")))
        }
        _ => None,
    });
    troubles.collect()
}

/// Servers run from the first look to the last, and are the same ones, but for what a fault has
/// started again.
fn containers(history: &History) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut started = BTreeMap::new();
    for event in history.events() {
        let state = match event {
            Event::Container(state) => state,
            Event::Fault(FaultStep { stage: FaultStage::ServerBack { now, .. }, .. }) => {
                started.insert((now.server, now.node), &now.started_at);
                continue;
            }
            _ => continue,
        };
        let mut wrong = |why: &str| {
            let why = format!("the {} container {why}", state.server);
            problems.push(Problem::new(Cause::Environment, why));
        };
        if !state.running {
            wrong("was not running");
        }
        let first = started.entry((state.server, state.node)).or_insert(&state.started_at);
        if **first != state.started_at {
            wrong("restarted unexpectedly");
        }
    }
    problems
}

/// Whether a rule of its handler or a check lets this process end itself like that.
fn may_end(unit: &Unit, process: &Process, exit: Exit) -> bool {
    let Exit::Code(code) = exit else { return false };
    unit.workers.keys().any(|name| process.is_of(name) && unit.may_end(name, code))
}

/// A program that exits is restarted; `liveness` judges what follows.
pub(super) fn is_program(unit: &Unit, process: &Process) -> bool {
    unit.workers.iter().any(|(name, spec)| process.is_of(name) && spec.program.is_some())
}

fn processes(unit: &Unit, history: &History) -> Vec<Problem> {
    let mut problems = Vec::new();
    for event in history.events() {
        let problem = match event {
            Event::WorkerMisbehaved { process, what, .. } => {
                Problem::new(Cause::RunnerError, format!("{process} violated the protocol: {what}"))
            }
            Event::WorkerExited { process, exit, signalled_by_us: None }
                if !matches!(exit, Exit::Code(0) | Exit::Signal(9))
                    && !may_end(unit, process, *exit)
                    && !is_program(unit, process)
                    && !super::chaos::was_supervised(unit, history, process) =>
            {
                let why = match history.byes(process).find_map(|(_, error)| error) {
                    Some(error) => format!("{process} exited with an error: {error}"),
                    None => format!("{process} exited unexpectedly with {exit}"),
                };
                Problem::new(Cause::Environment, why)
            }
            _ => continue,
        };
        problems.push(problem);
    }
    problems
}

fn unhealed(history: &History, faults: &[FaultReport]) -> Vec<Problem> {
    let not = |why: String| Problem::new(Cause::HealNotVerified, why);
    let mut problems: Vec<_> = faults
        .iter()
        .filter(|fault| fault.healed == Some(false))
        .map(|fault| not(format!("fault {} was not confirmed healed", fault.id)))
        .collect();
    for event in history.events() {
        if let Event::Fault(step) = event
            && let FaultStage::Healed { proof, verified: false } = &step.stage
        {
            problems.push(not(format!("fault {} was not healed: {proof}", step.fault)));
        }
    }
    if settle_step(history, SettleStep::Heal) == Some(false) {
        problems.push(not(String::from("the runner could not heal the faults")));
    }
    problems
}

/// Without these steps the final reads are no final reads. A unit that was stopped at its delivery
/// cap is a finding of its own, and owes no more than the stop.
fn unsettled(history: &History) -> Vec<Problem> {
    let stopped = history.events().any(|event| matches!(event, Event::CapReached { .. }));
    let is_late = settle_step(history, SettleStep::Expected) == Some(false);
    let steps: [(SettleStep, Cause, &str); 5] = [
        (SettleStep::Heal, Cause::HealNotVerified, "heal the faults"),
        (SettleStep::Expected, Cause::RunnerError, "wait for the expected state"),
        (SettleStep::StopWorkers, Cause::RunnerError, "stop the workers"),
        (SettleStep::NoBackend, Cause::Environment, "confirm that all database sessions closed"),
        (SettleStep::FinalReads, Cause::RunnerError, "complete the final reads"),
    ];
    let mut problems = Vec::new();
    for (step, cause, what) in steps {
        match settle_step(history, step) {
            None if !stopped => {
                problems.push(Problem::new(cause, format!("the runner did not {what}")));
            }
            // What a worker waits for may keep it from ending, too.
            Some(false) if step == SettleStep::StopWorkers && is_late => {
                let why = "the scenario missed its deadline, and the workers did not stop";
                problems.push(Problem::new(Cause::Deadline, why));
            }
            // Not healed is said by its fault; an expected state that did not come is a finding.
            Some(false) if !matches!(step, SettleStep::Heal | SettleStep::Expected) => {
                problems.push(Problem::new(cause, format!("the runner could not {what}")));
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
    fn a_full_pin_is_exact_and_a_major_takes_all_of_its_versions() {
        for (version, pin) in [("4.3.1", "4.3.1"), ("17.5", "17"), ("17", "17")] {
            assert!(satisfies(version, pin), "{version} under {pin}");
        }
        for (version, pin) in [("4.3.10", "4.3.1"), ("170.1", "17"), ("4.3.1", "4.3"), ("4", "")] {
            assert!(!satisfies(version, pin), "{version} under {pin}");
        }
    }
}
