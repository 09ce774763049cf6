//! Decides when each step of a schedule starts, from the consumer's progress and the active faults.

use std::collections::BTreeMap;
use std::time::Instant;

use super::length;
use crate::evidence::event::Process;
use crate::spec::chaos::{ChaosSpec, Step, StepFrame, StepKind};
use crate::spec::cut::ServerRole;

/// The frames that show progress. The values are bits of `Agenda::seen`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sign {
    Commit = 1,
    Committed = 2,
    Ack = 4,
}

/// Two faults on the same resource would undo each other or share a receipt, so they take turns.
#[derive(Debug, PartialEq, Eq)]
enum Resource {
    Instance(String),
    Link(ServerRole),
    Server(ServerRole),
}

#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub id: String,
    pub step: Step,
    /// Frames that have passed. Each process counts its own, because their commits interleave.
    skipped: BTreeMap<Process, u32>,
    due_since: Option<Instant>,
}

#[derive(Debug, Default)]
pub(super) struct Agenda {
    /// Ordered by event.
    pending: Vec<Entry>,
    active: BTreeMap<String, Vec<Resource>>,
    /// By event ordinal: the frames that have mentioned it.
    seen: Vec<u8>,
    mentioned: u32,
    /// Whether any commit has mentioned an event. Until then every commit counts as one.
    has_ids: bool,
    anonymous: u32,
    /// Distinct events that the consumer has reached.
    pub progress: u32,
    /// Events that were never published. They count as reached.
    pub unsent: u32,
    pub started: u32,
}

impl Entry {
    pub fn new(id: String, step: Step) -> Self {
        Self { id, step, skipped: BTreeMap::new(), due_since: None }
    }
}

impl Agenda {
    pub fn of(spec: &ChaosSpec) -> Self {
        let entries = spec.named_steps().map(|(id, step)| Entry::new(id, step.clone()));
        let mut pending: Vec<Entry> = entries.collect();
        pending.sort_by_key(|entry| entry.step.event);
        Self { pending, ..Self::default() }
    }

    /// Notes a frame about these events, and returns the step that starts at it.
    pub fn at_frame(
        &mut self,
        sign: Sign,
        ordinals: &[u32],
        received: u32,
        process: &Process,
    ) -> Option<Entry> {
        let is_first = self.note(sign, ordinals, received)?;
        let mut reached = Vec::new();
        for index in 0..self.due() {
            let entry = &mut self.pending[index];
            let awaited = entry.step.at.map(|at| match at {
                StepFrame::BeforeCommit => Sign::Commit,
                StepFrame::AfterCommit => Sign::Committed,
                StepFrame::BeforeAck | StepFrame::AfterAck => Sign::Ack,
            });
            if awaited != Some(sign) {
                continue;
            }
            // A step that cannot start here counts again from the next event.
            match entry.skipped.remove(process).or(is_first.then_some(0)) {
                Some(skipped) if skipped < entry.step.skip.unwrap_or(0) => {
                    entry.skipped.insert(process.clone(), skipped + 1);
                }
                Some(_) => reached.push(index),
                None => {}
            }
        }
        reached.into_iter().find_map(|index| self.start(index, Some(process)))
    }

    /// Returns whether a step can start counting here; `None` for a frame that handles no event.
    fn note(&mut self, sign: Sign, ordinals: &[u32], received: u32) -> Option<bool> {
        if ordinals.is_empty() {
            if sign == Sign::Ack || self.has_ids || received == 0 {
                return None;
            }
            self.anonymous = received.min(self.anonymous + u32::from(sign == Sign::Commit));
        }
        self.has_ids |= sign != Sign::Ack && !ordinals.is_empty();
        let mut is_first = sign == Sign::Ack || ordinals.is_empty();
        for ordinal in ordinals.iter().map(|ordinal| *ordinal as usize) {
            self.seen.resize(self.seen.len().max(ordinal + 1), 0);
            self.mentioned += u32::from(self.seen[ordinal] == 0);
            is_first |= self.seen[ordinal] & sign as u8 == 0;
            self.seen[ordinal] |= sign as u8;
        }
        self.progress = self.progress.max(self.mentioned).max(self.anonymous);
        Some(is_first)
    }

    /// Returns a step without a frame whose time has come, and its target among `ready`.
    pub fn at_time(&mut self, now: Instant, ready: &[Process]) -> Option<(Entry, Option<Process>)> {
        for index in 0..self.due() {
            let Entry { step, due_since, .. } = &mut self.pending[index];
            let delay = length(step.delay).unwrap_or_default();
            if step.at.is_some() || now < *due_since.get_or_insert(now) + delay {
                continue;
            }
            let first = step.event as usize % ready.len().max(1);
            let targets: Vec<Option<&Process>> = match needs_process(step.fault) {
                true => ready[first..].iter().chain(&ready[..first]).map(Some).collect(),
                false => vec![None],
            };
            for target in targets {
                if let Some(entry) = self.start(index, target) {
                    return Some((entry, target.cloned()));
                }
            }
        }
        None
    }

    fn due(&self) -> usize {
        self.pending.partition_point(|entry| entry.step.event <= self.progress + self.unsent)
    }

    fn start(&mut self, index: usize, process: Option<&Process>) -> Option<Entry> {
        let step = &self.pending[index].step;
        let instance = process.map(|own| Resource::Instance(own.worker.clone()));
        let shared = match step.fault {
            StepKind::Cut | StepKind::Stall => Some(Resource::Link(step.link())),
            // Only one step at a time can wait for a request.
            kind if kind.fails_request() => Some(Resource::Link(ServerRole::Broker)),
            StepKind::Unload => Some(Resource::Server(ServerRole::Broker)),
            kind => kind.server().map(Resource::Server),
        };
        let mut busy = self.active.values().flatten();
        if busy.any(|own| [instance.as_ref(), shared.as_ref()].contains(&Some(own))) {
            return None;
        }
        let instance = instance.filter(|_| needs_process(step.fault));
        let entry = self.pending.remove(index);
        self.active.insert(entry.id.clone(), instance.into_iter().chain(shared).collect());
        self.started += 1;
        Some(entry)
    }

    /// Keeps other steps off a process until the step `id` has finished.
    pub fn reserve(&mut self, id: &str, process: &Process) {
        let instance = Resource::Instance(process.worker.clone());
        self.active.entry(id.to_owned()).or_default().push(instance);
    }

    pub fn finish(&mut self, id: &str) {
        self.active.remove(id);
    }

    pub fn close(&mut self) {
        self.pending.clear();
    }

    pub fn is_active(&self) -> bool {
        !self.active.is_empty()
    }

    /// The event of the next step for which work has to be kept. A step whose frame does not come
    /// although no fault is active keeps none.
    pub fn next_event(&self) -> Option<u32> {
        let mut steps = self.pending.iter().map(|entry| &entry.step);
        let next = steps.find(|own| {
            self.is_active() || own.at.is_none() || own.event > self.progress + self.unsent
        });
        next.map(|step| step.event)
    }
}

fn needs_process(kind: StepKind) -> bool {
    kind.needs_frame()
        || matches!(
            kind,
            StepKind::Kill | StepKind::Terminate | StepKind::Freeze | StepKind::ScaleDown
        )
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::spec::duration::DurationSpec;

    fn agenda(steps: &[Step]) -> Agenda {
        Agenda::of(&ChaosSpec { steps: steps.to_vec(), ..ChaosSpec::default() })
    }

    fn process(name: &str) -> Process {
        Process { worker: name.to_owned(), incarnation: 1 }
    }

    /// The index of the commit at which a kill from the second event starts.
    fn killed_at(skip: Option<u32>, commits: &[&[u32]]) -> Option<usize> {
        let at = Some(StepFrame::BeforeCommit);
        let mut agenda = agenda(&[Step { at, skip, ..Step::new(StepKind::Kill, 2) }]);
        commits
            .iter()
            .position(|own| agenda.at_frame(Sign::Commit, own, 9, &process("a")).is_some())
    }

    #[test]
    fn commits_count_from_the_first_one_of_an_event() {
        let twice: [&[u32]; 6] = [&[5], &[5], &[], &[1], &[], &[1]];
        assert_eq!(killed_at(None, &twice), Some(3));
        assert_eq!(killed_at(Some(1), &twice), Some(5));
        assert_eq!(killed_at(None, &[&[], &[], &[]]), Some(1), "statements without event ids");
    }

    #[test]
    fn other_processes_and_faults_do_not_shift_the_chosen_commit() {
        let (at, skip) = (Some(StepFrame::BeforeCommit), Some(1));
        let mut agenda = agenda(&[Step { at, skip, ..Step::new(StepKind::Kill, 1) }]);
        let kills = |agenda: &mut Agenda, (name, event)| {
            agenda.at_frame(Sign::Commit, &[event], 9, &process(name)).is_some()
        };
        agenda.reserve("other", &process("a"));
        assert_eq!([("a", 1), ("b", 2), ("a", 1)].map(|own| kills(&mut agenda, own)), [false; 3]);
        agenda.finish("other");
        let killed = [("a", 1), ("a", 3), ("a", 3)].map(|own| kills(&mut agenda, own));
        assert_eq!(killed, [false, false, true]);
    }

    #[test]
    fn faults_overlap_unless_they_share_a_target() {
        let kinds = [
            StepKind::Freeze,
            StepKind::Kill,
            StepKind::BrokerRestart,
            StepKind::Unload,
            StepKind::Cut,
        ];
        let mut agenda = agenda(&kinds.map(|kind| Step::new(kind, 1)));
        let started = |agenda: &mut Agenda| -> Vec<String> {
            let next = || agenda.at_time(Instant::now(), &[process("a")]);
            std::iter::from_fn(next).map(|(entry, _)| entry.id).collect()
        };
        assert!(started(&mut agenda).is_empty());
        agenda.progress = 1;
        assert_eq!(started(&mut agenda), ["/freeze-1", "/broker_restart-3", "/cut-5"]);
        agenda.finish("/freeze-1");
        assert_eq!(started(&mut agenda), ["/kill-2"]);
    }

    #[test]
    fn failed_publishes_do_not_postpone_a_step() {
        let mut agenda = agenda(&[Step::new(StepKind::Cut, 9)]);
        (agenda.progress, agenda.unsent) = (4, 5);
        assert!(agenda.at_time(Instant::now(), &[]).is_some());
    }

    #[test]
    fn a_delay_starts_when_the_step_is_due() {
        let mut agenda =
            agenda(&[Step { delay: Some(DurationSpec::Ms(500)), ..Step::new(StepKind::Cut, 3) }]);
        let now = Instant::now();
        for (ms, progress, starts) in [(0, 2, false), (600, 3, false), (1100, 3, true)] {
            agenda.progress = progress;
            assert_eq!(agenda.at_time(now + Duration::from_millis(ms), &[]).is_some(), starts);
        }
    }
}
