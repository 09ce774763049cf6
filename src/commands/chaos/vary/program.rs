//! Draws the steps of a seed: the calls of its pattern, and then the faults between them. Counts,
//! sizes and waits are drawn around the seed's limits.

mod cycles;
mod dead_letters;
mod membership;
mod request_faults;
mod rounds;
mod server_faults;
mod transactions;

use super::case::consumers_after;
use super::random::Random;
use super::swarm::{MAX_WAIT_MS, Owner, Swarm};
use super::world::Pattern;
use crate::checks::spec::script::{Action, Shape, Step};
use crate::names::BrokerKind;
use crate::suite::definition::vary::{LimitUnit, Mode};

const MAX_STREAM_EVENTS: u32 = 2000;
/// The `recovers` promise excuses publishes that fail sooner after a fault.
const RECOVERY_MS: u32 = 2100;
/// An estimate of the size of a message with many headers.
const HEADERS_BYTES: u32 = 4096;
/// No optional step is added after this much waiting, or to a script of this length.
const BUDGET_MS: u32 = 7000;
const BUDGET_STEPS: usize = 45;
const MAX_FAILING_RETRIES: u32 = 3;

const RECEIVES: &[Action] = &[Action::Receive, Action::ReceiveAsync, Action::ReceiveBatch];
const ACKNOWLEDGMENTS: &[Action] = &[
    Action::Ack,
    Action::AckId,
    Action::AckList,
    Action::AckAsync,
    Action::AckCumulative,
    Action::AckCumulative,
    Action::Commit,
    Action::CommitAsync,
    Action::CommitPosition,
    Action::Reject,
];
/// The ways to have all held messages redelivered.
const RELEASES: &[Action] =
    &[Action::Nack, Action::NackId, Action::Retry, Action::Seek, Action::RedeliverAll];
const DISRUPTIONS: &[Action] = &[
    Action::Disconnect,
    Action::Disconnect,
    Action::Unload,
    Action::Unload,
    Action::CloseConsumer,
    Action::Rewind,
];

pub(super) fn draw(swarm: Swarm, random: &mut Random) -> Vec<Step> {
    let mut builder = ScriptBuilder {
        swarm,
        random,
        steps: Vec::new(),
        is_calm: false,
        sent: 0,
        held: 0,
        expected: 0,
        waited_ms: 0,
        faulty_ms: 0,
    };
    builder.open_first_consumers();
    match builder.swarm.world.pattern {
        Pattern::Plain | Pattern::Rounds => builder.rounds(),
        Pattern::Stream => builder.stream(),
        Pattern::Crowd => builder.crowd(),
        Pattern::Cycles => builder.cycles(),
        Pattern::Transactions => builder.transactions(),
    }
    builder.exhaust_deliveries();
    builder.add_server_faults();
    if builder.swarm.world.enabled.contains(&Action::Disrupt) {
        builder.add_request_faults();
    }
    if builder.steps.iter().any(|step| step.action.is_fault()) {
        builder.check_recovery();
    }
    limit_failing_retries(&mut builder.steps);
    builder.steps
}

/// A client backs off from a terminated retry topic, so many retries would take minutes.
fn limit_failing_retries(steps: &mut Vec<Step>) {
    let mut is_terminated = false;
    let mut failing_retries = 0;
    steps.retain_mut(|step| {
        is_terminated |= step.action == Action::TerminateDeadLetterTopics;
        if !is_terminated || step.action != Action::Retry {
            return true;
        }
        step.count = Some(1);
        failing_retries += 1;
        failing_retries <= MAX_FAILING_RETRIES
    });
}

fn is_disruptive(action: Action) -> bool {
    action.is_fault() || action == Action::OpenConsumer || DISRUPTIONS.contains(&action)
}

/// The steps so far, with an estimate of their effect. A wrong estimate costs only a timeout or a
/// step that does nothing.
struct ScriptBuilder<'a> {
    swarm: Swarm,
    random: &'a mut Random,
    steps: Vec<Step>,
    /// Whether the current round has no disruptive step.
    is_calm: bool,
    sent: u32,
    held: u32,
    /// The messages that were released, or left out of a receive.
    expected: u32,
    waited_ms: u32,
    /// The total length of the request faults.
    faulty_ms: u32,
}

impl ScriptBuilder<'_> {
    fn open_first_consumers(&mut self) {
        let world = &self.swarm.world;
        let starts_alone = matches!(world.pattern, Pattern::Plain | Pattern::Crowd);
        if world.has(Mode::ManualAssignment) {
            self.add(Action::Assign);
        } else if world.has(Mode::SeveralConsumers) && !starts_alone && self.random.chance(70) {
            let count = self.random.one_of([2, 2, 3]);
            self.open_consumers(count, Vec::new());
        } else if world.pattern != Pattern::Crowd && self.random.chance(40) {
            self.add(Action::OpenConsumer);
        }
    }

    fn open_consumers(&mut self, count: u32, topics: Vec<u32>) {
        let count = Some(count).filter(|count| *count > 1);
        let background = self.random.chance(20);
        self.steps.push(Step { count, topics, background, ..Step::from(Action::OpenConsumer) });
    }

    fn close_consumer(&mut self, background: bool) {
        self.steps.push(Step { background, ..Step::from(Action::CloseConsumer) });
    }

    fn members(&self) -> u32 {
        self.steps.iter().fold(0, |open, step| consumers_after(step, open))
    }

    /// With this chance, some but not all of the topics. Otherwise none, which means all.
    fn some_topics(&mut self, percent: u32) -> Vec<u32> {
        let count = self.swarm.world.topics;
        if count == 1 || !self.random.chance(percent) {
            return Vec::new();
        }
        let mut topics: Vec<u32> = (1..=count).collect();
        self.random.shuffle(&mut topics);
        topics.truncate(self.random.in_range(1, count - 1) as usize);
        topics.sort_unstable();
        topics
    }

    /// Once the faults have ended, publishes enough events to reach the partitions.
    fn check_recovery(&mut self) {
        self.add(Action::Heal);
        // A producer that is stuck shows without this wait, but not one that fails at once.
        let percent = match self.swarm.world.pattern {
            Pattern::Plain => 0,
            Pattern::Stream => 70,
            _ => 30,
        };
        if self.random.chance(percent) {
            self.wait_ms(RECOVERY_MS);
        }
        let world = &self.swarm.world;
        let per_topic = world.keys.min(4 * world.partitions - 2);
        let count = (per_topic * world.topics).min(32).min(self.swarm.longest_send());
        let send = Step { count: Some(count), ..Step::from(Action::Send) };
        let is_plain = world.pattern == Pattern::Plain;
        self.steps.push(send.clone());
        // A client may notice a broken connection only by failing once.
        if !is_plain {
            match self.maybe(100, &[Action::Flush]) {
                Some(flush) => self.add(flush),
                None => self.wait_ms(100),
            }
            self.steps.push(send);
        }
    }

    fn has_room(&self) -> bool {
        self.waited_ms < BUDGET_MS && self.steps.len() < BUDGET_STEPS
    }

    fn add(&mut self, action: Action) {
        self.steps.push(action.into());
    }

    /// With this chance, one of the actions that the seed has turned on and the round allows.
    fn maybe(&mut self, percent: u32, actions: &[Action]) -> Option<Action> {
        let mut enabled = actions.to_vec();
        enabled.retain(|action| self.swarm.world.enabled.contains(action));
        if self.is_calm {
            enabled.retain(|action| !is_disruptive(*action));
        }
        self.random.pick(&enabled).filter(|_| self.random.chance(percent))
    }

    fn acknowledgment(&mut self) -> Action {
        self.maybe(100, ACKNOWLEDGMENTS).unwrap_or(self.swarm.basic_acknowledgment())
    }

    /// A step with its threads and its delay, if it has those.
    fn call(&mut self, action: Action) -> Step {
        let is_for_each_message =
            action.takes_messages() && self.swarm.broker == BrokerKind::Pulsar;
        let can_spread = action == Action::Send || is_for_each_message;
        let is_threaded = can_spread && self.swarm.threaded.contains(&action);
        Step {
            threads: is_threaded.then(|| self.random.between(2, 4)),
            ms: (action == Action::Retry).then(|| self.random.one_of([1, 100, 500])),
            ..Step::from(action)
        }
    }

    fn send_burst(&mut self, count: u32, bytes: Option<u32>) {
        let step = self.send_step(count, bytes);
        self.steps.push(step);
    }

    /// Counts the events as sent.
    fn send_step(&mut self, count: u32, bytes: Option<u32>) -> Step {
        self.sent += count;
        let has_space = count <= 50 && !self.swarm.may_reject(HEADERS_BYTES);
        let shape = self.random.pick(&self.swarm.world.shapes).filter(|shape| match shape {
            Shape::Empty | Shape::Tombstone => bytes.is_none(),
            Shape::ManyHeaders => has_space,
            _ => true,
        });
        let shape = shape.filter(|_| self.random.chance(65));
        // The content of a small payload makes no difference to a codec.
        let tests_codec = matches!(shape, Some(Shape::Compressible | Shape::Incompressible));
        let bytes = bytes.or((tests_codec && has_space).then_some(2000));
        Step { count: Some(count), bytes, shape, ..self.call(Action::Send) }
    }

    fn end_batch(&mut self) {
        match self.maybe(80, &[Action::Flush]) {
            Some(flush) => self.add(flush),
            None => self.wait(Owner::Producer),
        }
    }

    fn message_count(&mut self) -> u32 {
        let limits = self.swarm.values_in(LimitUnit::Messages);
        let limit = self.random.pick(&limits).filter(|_| self.random.chance(75));
        let count = limit.map(|limit| self.random.around(limit));
        // One or two messages cannot be settled in different ways.
        let count = count.filter(|count| *count > 2 || self.random.chance(25));
        count.unwrap_or_else(|| self.random.between(4, 24))
    }

    fn time_around_timer(&mut self, owner: Owner) -> u32 {
        match self.random.pick(&self.swarm.timers_of(owner)) {
            Some(timer_ms) => self.random.around(timer_ms).min(MAX_WAIT_MS),
            None => self.random.between(50, 500),
        }
    }

    fn wait(&mut self, owner: Owner) {
        let ms = self.time_around_timer(owner);
        self.wait_ms(ms);
    }

    fn wait_ms(&mut self, ms: u32) {
        self.waited_ms += ms;
        self.steps.push(Step { ms: Some(ms), ..Step::from(Action::Wait) });
    }

    fn receive(&mut self, count: u32, timeout_ms: u32) {
        let action = self.maybe(100, RECEIVES).unwrap_or(Action::Receive);
        self.steps.push(Step { count: Some(count), ms: Some(timeout_ms), ..Step::from(action) });
    }

    /// Receives whatever arrives in this time, so that unexpected deliveries are seen too.
    fn listen(&mut self, ms: u32) {
        self.receive(self.sent, ms);
        self.waited_ms += ms;
        self.held += std::mem::take(&mut self.expected);
    }

    fn settle_rest(&mut self, action: Action) {
        // Lets the client send the acknowledgments that it has grouped.
        if DISRUPTIONS.contains(&action) && self.random.chance(40) {
            self.wait(Owner::Consumer);
        }
        let step = self.call(action);
        self.steps.push(step);
        let settled = std::mem::take(&mut self.held);
        if action == Action::Rewind {
            self.expected = self.sent;
        } else if !ACKNOWLEDGMENTS.contains(&action) {
            self.expected += settled;
        }
    }
}
