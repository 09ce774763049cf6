//! Decides when each step of a schedule starts, from the consumer's progress and the active faults.

use std::collections::BTreeMap;
use std::time::Instant;

use super::to_duration;
use crate::checks::spec::chaos::{ChaosSpec, Step, StepFrame, StepKind};
use crate::checks::spec::cut::ServerRole;
use crate::evidence::event::Process;

/// The frames that show a consumer's progress. The values are bit flags.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ProgressFrame {
    Commit = 1,
    CommitComplete = 2,
    Ack = 4,
}

/// Two faults on the same resource would undo each other or share a receipt, so they take turns.
#[derive(Debug, PartialEq, Eq)]
enum Resource {
    Instance(String),
    Connections(ServerRole),
    Server(ServerRole),
    Producer,
    HttpEndpoints,
}

#[derive(Debug, Clone)]
pub(super) struct ScheduledStep {
    pub id: String,
    pub step: Step,
    /// Frames that have passed, by process, because the commits of processes interleave.
    skipped: BTreeMap<Process, u32>,
    due_since: Option<Instant>,
}

#[derive(Debug, Default)]
pub(super) struct StepScheduler {
    /// Ordered by event.
    pending: Vec<ScheduledStep>,
    /// By step id: the resources that the step uses.
    active: BTreeMap<String, Vec<Resource>>,
    /// By event ordinal: the flags of the frames that have referred to it.
    frames_seen: Vec<u8>,
    /// Distinct events that frames have referred to.
    identified_events: u32,
    /// Whether any commit has referred to an event. Until then every commit counts as one.
    pub commits_have_ids: bool,
    anonymous_commits: u32,
    /// Distinct events that the consumer has reached.
    pub events_reached: u32,
    /// Events that were never published. They count as reached.
    pub unpublished: u32,
    pub steps_started: u32,
}

impl ScheduledStep {
    pub(crate) fn new(id: String, step: Step) -> Self {
        Self { id, step, skipped: BTreeMap::new(), due_since: None }
    }
}

impl StepScheduler {
    pub(crate) fn new(spec: &ChaosSpec) -> Self {
        let entries = spec.named_steps().map(|(id, step)| ScheduledStep::new(id, step.clone()));
        let mut pending: Vec<ScheduledStep> = entries.collect();
        pending.sort_by_key(|entry| entry.step.event);
        Self { pending, ..Self::default() }
    }

    /// Returns the events reached, including the unpublished ones, and the result of `next_event`.
    pub(super) fn advance(&mut self, received: u32, unpublished: u32) -> (u32, Option<u32>) {
        self.events_reached = self.events_reached.max(received);
        self.unpublished = unpublished;
        (self.events_reached + unpublished, self.next_event())
    }

    /// Counts a frame that refers to these events, and returns the step that starts at it.
    pub(crate) fn start_at_frame(
        &mut self,
        frame: ProgressFrame,
        ordinals: &[u32],
        received: u32,
        process: &Process,
    ) -> Option<ScheduledStep> {
        let is_first = self.count_frame(frame, ordinals, received)?;
        let mut reached = Vec::new();
        for index in 0..self.count_due() {
            let entry = &mut self.pending[index];
            let awaited = entry.step.at.map(|step_frame| match step_frame {
                StepFrame::BeforeCommit => ProgressFrame::Commit,
                StepFrame::AfterCommit => ProgressFrame::CommitComplete,
                StepFrame::BeforeAck | StepFrame::AfterAck => ProgressFrame::Ack,
            });
            if awaited != Some(frame) {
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
        reached.into_iter().find_map(|index| self.try_start(index, Some(process)))
    }

    /// Returns whether a step can start counting here; `None` for a frame that handles no event.
    pub(crate) fn count_frame(
        &mut self,
        frame: ProgressFrame,
        ordinals: &[u32],
        received: u32,
    ) -> Option<bool> {
        let is_ack = frame == ProgressFrame::Ack;
        if ordinals.is_empty() {
            if is_ack || self.commits_have_ids || received == 0 {
                return None;
            }
            let commits = self.anonymous_commits + u32::from(frame == ProgressFrame::Commit);
            self.anonymous_commits = commits.min(received);
        } else if !is_ack {
            self.commits_have_ids = true;
        }
        let mut is_first = is_ack || ordinals.is_empty();
        for ordinal in ordinals.iter().map(|ordinal| *ordinal as usize) {
            self.frames_seen.resize(self.frames_seen.len().max(ordinal + 1), 0);
            let flags = &mut self.frames_seen[ordinal];
            self.identified_events += u32::from(*flags == 0);
            is_first |= *flags & frame as u8 == 0;
            *flags |= frame as u8;
        }
        self.events_reached =
            self.events_reached.max(self.identified_events).max(self.anonymous_commits);
        Some(is_first)
    }

    /// Returns a step without a frame whose time has come, and its target among `ready`.
    pub(crate) fn start_at_time(
        &mut self,
        now: Instant,
        ready: &[Process],
    ) -> Option<(ScheduledStep, Option<Process>)> {
        for index in 0..self.count_due() {
            let ScheduledStep { step, due_since, .. } = &mut self.pending[index];
            let delay = to_duration(step.delay).unwrap_or_default();
            if step.at.is_some() || now < *due_since.get_or_insert(now) + delay {
                continue;
            }
            let targets: Vec<Option<&Process>> = if needs_process(step.fault) {
                let first = step.event as usize % ready.len().max(1);
                ready[first..].iter().chain(&ready[..first]).map(Some).collect()
            } else {
                vec![None]
            };
            for target in targets {
                if let Some(entry) = self.try_start(index, target) {
                    return Some((entry, target.cloned()));
                }
            }
        }
        None
    }

    fn count_due(&self) -> usize {
        self.pending
            .partition_point(|entry| entry.step.event <= self.events_reached + self.unpublished)
    }

    /// Makes a pending step active, unless an active one uses its process or its server.
    fn try_start(&mut self, index: usize, process: Option<&Process>) -> Option<ScheduledStep> {
        let step = &self.pending[index].step;
        let instance = process.map(|process| Resource::Instance(process.worker.clone()));
        let shared = match step.fault {
            StepKind::Cut | StepKind::Stall | StepKind::Outage => {
                Some(Resource::Connections(step.link()))
            }
            kind if kind.fails_request() => Some(Resource::Connections(step.link())),
            StepKind::Duplicate => Some(Resource::Producer),
            StepKind::Http => Some(Resource::HttpEndpoints),
            StepKind::Unload | StepKind::MoveTopic => Some(Resource::Server(ServerRole::Broker)),
            kind => kind.unavailable_server().map(Resource::Server),
        };
        if instance.iter().chain(&shared).any(|resource| self.is_in_use(resource)) {
            return None;
        }
        let instance = instance.filter(|_| needs_process(step.fault));
        let entry = self.pending.remove(index);
        self.active.insert(entry.id.clone(), instance.into_iter().chain(shared).collect());
        self.steps_started += 1;
        Some(entry)
    }

    /// Keeps other steps off a process until the step `id` has finished.
    pub(crate) fn reserve(&mut self, id: &str, process: &Process) {
        let instance = Resource::Instance(process.worker.clone());
        self.active.entry(id.to_owned()).or_default().push(instance);
    }

    /// Reserves a process, unless another step uses it.
    pub(crate) fn try_reserve(&mut self, id: &str, process: &Process) -> bool {
        let is_free = !self.is_in_use(&Resource::Instance(process.worker.clone()));
        if is_free {
            self.reserve(id, process);
        }
        is_free
    }

    pub(crate) fn finish(&mut self, id: &str) {
        self.active.remove(id);
    }

    pub(crate) fn close(&mut self) {
        self.pending.clear();
    }

    pub(crate) fn is_active(&self) -> bool {
        !self.active.is_empty()
    }

    /// Whether an active step makes database requests or connections fail.
    pub(crate) fn disrupts_database(&self) -> bool {
        self.is_in_use(&Resource::Connections(ServerRole::Database))
    }

    /// Whether a `duplicate` step is pending or active.
    pub(crate) fn needs_producer(&self) -> bool {
        self.is_in_use(&Resource::Producer)
            || self.pending.iter().any(|entry| entry.step.fault == StepKind::Duplicate)
    }

    fn is_in_use(&self, resource: &Resource) -> bool {
        self.active.values().any(|resources| resources.contains(resource))
    }

    /// Whether the consumer has committed or acknowledged this event.
    pub(crate) fn has_handled(&self, ordinal: u32) -> bool {
        let handled = ProgressFrame::CommitComplete as u8 | ProgressFrame::Ack as u8;
        self.frames_seen.get(ordinal as usize).is_some_and(|flags| flags & handled != 0)
    }

    /// The event of the next step for which work has to be kept. A step whose frame does not come
    /// although no fault is active keeps none.
    pub(crate) fn next_event(&self) -> Option<u32> {
        let mut steps = self.pending.iter().map(|entry| &entry.step);
        let next = steps.find(|step| {
            self.is_active()
                || step.at.is_none()
                || step.event > self.events_reached + self.unpublished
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
    use crate::checks::spec::duration::DurationSpec;

    fn scheduler(steps: &[Step]) -> StepScheduler {
        StepScheduler::new(&ChaosSpec { steps: steps.to_vec(), ..ChaosSpec::default() })
    }

    fn process(name: &str) -> Process {
        Process { worker: name.to_owned(), incarnation: 1 }
    }

    /// The index of the commit at which a kill from the second event starts.
    fn killed_at(skip: Option<u32>, commits: &[&[u32]]) -> Option<usize> {
        let at = Some(StepFrame::BeforeCommit);
        let mut scheduler = scheduler(&[Step { at, skip, ..Step::new(StepKind::Kill, 2) }]);
        commits.iter().position(|ordinals| {
            scheduler.start_at_frame(ProgressFrame::Commit, ordinals, 9, &process("a")).is_some()
        })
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
        let at = Some(StepFrame::BeforeCommit);
        let mut scheduler =
            scheduler(&[Step { at, skip: Some(1), ..Step::new(StepKind::Kill, 1) }]);
        let kills = |scheduler: &mut StepScheduler, (name, event)| {
            scheduler.start_at_frame(ProgressFrame::Commit, &[event], 9, &process(name)).is_some()
        };
        scheduler.reserve("other", &process("a"));
        let killed = [("a", 1), ("b", 2), ("a", 1)].map(|commit| kills(&mut scheduler, commit));
        assert_eq!(killed, [false; 3]);
        scheduler.finish("other");
        let killed = [("a", 1), ("a", 3), ("a", 3)].map(|commit| kills(&mut scheduler, commit));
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
        let mut scheduler = scheduler(&kinds.map(|kind| Step::new(kind, 1)));
        let start_all = |scheduler: &mut StepScheduler| -> Vec<String> {
            let next = || scheduler.start_at_time(Instant::now(), &[process("a")]);
            std::iter::from_fn(next).map(|(entry, _)| entry.id).collect()
        };
        assert!(start_all(&mut scheduler).is_empty());
        scheduler.advance(1, 0);
        assert_eq!(start_all(&mut scheduler), ["/freeze-1", "/broker_restart-3", "/cut-5"]);
        scheduler.finish("/freeze-1");
        assert_eq!(start_all(&mut scheduler), ["/kill-2"]);
    }

    #[test]
    fn database_faults_take_turns_and_so_do_duplicates() {
        let kinds = [
            StepKind::Outage,
            StepKind::SqlError,
            StepKind::Refuse,
            StepKind::Duplicate,
            StepKind::Duplicate,
        ];
        let mut scheduler = scheduler(&kinds.map(|kind| Step::new(kind, 1)));
        assert!(scheduler.needs_producer() && !scheduler.disrupts_database());
        scheduler.advance(1, 0);
        let next = || scheduler.start_at_time(Instant::now(), &[]);
        let started: Vec<String> = std::iter::from_fn(next).map(|(entry, _)| entry.id).collect();
        assert_eq!(started, ["/outage-1", "/refuse-3", "/duplicate-4"]);
        scheduler.close();
        assert!(scheduler.needs_producer() && scheduler.disrupts_database());
        scheduler.finish("/duplicate-4");
        assert!(!scheduler.needs_producer());
    }

    #[test]
    fn an_event_is_handled_once_it_is_committed_or_acknowledged() {
        let mut scheduler = scheduler(&[]);
        scheduler.count_frame(ProgressFrame::Commit, &[1, 2], 9);
        scheduler.count_frame(ProgressFrame::CommitComplete, &[2], 9);
        scheduler.count_frame(ProgressFrame::Ack, &[3], 9);
        let handled = [1, 2, 3, 4].map(|ordinal| scheduler.has_handled(ordinal));
        assert_eq!(handled, [false, true, true, false]);
    }

    #[test]
    fn failed_publishes_do_not_postpone_a_step() {
        let mut scheduler = scheduler(&[Step::new(StepKind::Cut, 9)]);
        scheduler.advance(4, 5);
        assert!(scheduler.start_at_time(Instant::now(), &[]).is_some());
    }

    #[test]
    fn a_delay_starts_when_the_step_is_due() {
        let delay = Some(DurationSpec::Ms(500));
        let mut scheduler = scheduler(&[Step { delay, ..Step::new(StepKind::Cut, 3) }]);
        let now = Instant::now();
        for (ms, received, starts) in [(0, 2, false), (600, 3, false), (1100, 3, true)] {
            scheduler.advance(received, 0);
            assert_eq!(
                scheduler.start_at_time(now + Duration::from_millis(ms), &[]).is_some(),
                starts
            );
        }
    }
}
