//! Draws the outline of a seed: its workload, its topology, and the calls and faults that it
//! turns on. The client options and the steps are then drawn to fit it.

use std::collections::BTreeSet;

use super::random::Random;
use super::seeds::block_of;
use super::space::Space;
use crate::checks::spec::restart::ShutdownMode;
use crate::checks::spec::script::{Action, Shape, Step};
use crate::names::BrokerKind;
use crate::suite::definition::model::SubscriptionType;
use crate::suite::definition::vary::Mode;

/// The seeds up to this one share one broker that stays up, so a short search starts no other.
const LAST_QUICK_SEED: u64 = 100;
const CLUSTER_NODES: u32 = 3;

/// The kind of application that a script imitates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pattern {
    /// Like `Rounds`, but with one topic and no request fault. The promises excuse least here.
    Plain,
    /// Sends, receives, settles parts in different ways, and receives again.
    Rounds,
    /// Members join and leave while the producer is busy.
    Stream,
    /// Many members with different subscriptions.
    Crowd,
    /// Clients open and close repeatedly, with work pending.
    Cycles,
    Transactions,
}

pub(super) struct World {
    pub(super) pattern: Pattern,
    pub(super) modes: BTreeSet<Mode>,
    pub(super) subscription: SubscriptionType,
    pub(super) nodes: u32,
    pub(super) topics: u32,
    pub(super) partitions: u32,
    pub(super) keys: u32,
    pub(super) enabled: BTreeSet<Action>,
    pub(super) shapes: Vec<Shape>,
    /// The steps that affect every script on the server, in order.
    pub(super) server_steps: Vec<Step>,
}

impl World {
    pub(super) fn draw(space: &Space, seed: u64, random: &mut Random) -> Self {
        let (nodes, server_steps) = draw_servers(space, seed, random);
        let pattern = draw_pattern(space, nodes > 1 || !server_steps.is_empty(), random);
        let mut world = Self {
            pattern,
            modes: BTreeSet::new(),
            subscription: draw_subscription(space, pattern, random),
            nodes,
            topics: 1,
            partitions: random.one_of([1, 1, 1, 2, 3]),
            keys: random.one_of([1, 2, 5, 16]),
            enabled: BTreeSet::from([Action::Wait]),
            shapes: Vec::new(),
            server_steps,
        };
        if pattern != Pattern::Plain {
            world.enlarge(space, random);
        }
        world.draw_modes(space, random);
        world.draw_actions(space, random);
        world
    }

    pub(super) fn has(&self, mode: Mode) -> bool {
        self.modes.contains(&mode)
    }

    fn enlarge(&mut self, space: &Space, random: &mut Random) {
        if space.allows(Mode::SeveralTopics) {
            self.topics = match (self.pattern, space.broker) {
                (Pattern::Crowd, _) => random.one_of([3, 6, 6, 7, 8]),
                (_, BrokerKind::Kafka) => random.one_of([1, 1, 1, 2, 3]),
                // Each Pulsar partition takes long to create.
                (_, BrokerKind::Pulsar) => random.one_of([1, 1, 1, 1, 2]),
            };
        }
        self.partitions = match space.broker {
            // Each broker then leads one partition or several.
            BrokerKind::Kafka if self.nodes > 1 => random.one_of([3, 6, 6, 9]),
            BrokerKind::Kafka if self.pattern == Pattern::Crowd => random.one_of([1, 2, 2, 2, 3]),
            BrokerKind::Kafka => random.one_of([1, 2, 2, 3, 4, 6]),
            BrokerKind::Pulsar => random.one_of([1, 1, 2, 3]),
        };
        self.keys = random.one_of([2, 5, 16, 16, 64]).max(self.partitions * self.nodes);
        if random.chance(45) {
            self.shapes = space.shapes();
            self.shapes.retain(|_| random.chance(40));
        }
    }

    fn draw_modes(&mut self, space: &Space, random: &mut Random) {
        let is_share_group = self.subscription == SubscriptionType::ShareGroup;
        let can_assign =
            !is_share_group && !matches!(self.pattern, Pattern::Plain | Pattern::Crowd);
        let is_assigned = can_assign && space.allows(Mode::ManualAssignment) && random.chance(12);
        let can_share = !is_assigned && self.subscription != SubscriptionType::Exclusive;
        let percent_with_several = match self.pattern {
            Pattern::Plain | Pattern::Cycles | Pattern::Transactions => 30,
            Pattern::Rounds => 55,
            Pattern::Stream => 80,
            Pattern::Crowd => 100,
        };
        for (mode, is_drawn) in [
            (Mode::Transactions, self.pattern == Pattern::Transactions),
            (Mode::SeveralTopics, self.topics > 1),
            (Mode::ShareGroup, is_share_group),
            (Mode::ManualAssignment, is_assigned),
            (Mode::SeveralConsumers, can_share && random.chance(percent_with_several)),
            (Mode::DeadLetterPolicy, self.subscription.is_shared() && random.chance(55)),
        ] {
            if is_drawn && space.allows(mode) {
                self.modes.insert(mode);
            }
        }
    }

    fn draw_actions(&mut self, space: &Space, random: &mut Random) {
        for action in space.actions() {
            let is_available = action.is_available(space.broker, self.has(Mode::ShareGroup));
            if is_available && self.fits(action) && random.chance(self.percent_of_seeds(action)) {
                self.enabled.insert(action);
            }
        }
        if !self.server_steps.is_empty() || self.enabled.iter().any(|action| action.is_fault()) {
            self.modes.insert(Mode::Faults);
        }
    }

    fn fits(&self, action: Action) -> bool {
        let has_one_topic = self.topics == 1;
        match action {
            // Some libraries reject these two on a consumer of several topics.
            Action::AckCumulative => has_one_topic && !self.subscription.is_shared(),
            Action::Rewind => has_one_topic,
            // All topics would share one retry topic, whatever each consumer subscribes to.
            Action::Retry => has_one_topic && self.has(Mode::DeadLetterPolicy),
            Action::TerminateDeadLetterTopics => self.has(Mode::DeadLetterPolicy),
            Action::OpenConsumer => self.has(Mode::SeveralConsumers),
            // The runner would open another consumer for the topics that are left out.
            Action::Subscribe if !has_one_topic => self.has(Mode::SeveralConsumers),
            Action::Subscribe | Action::AddPartition => !self.has(Mode::ManualAssignment),
            Action::MoveLeader => self.nodes > 1,
            _ => true,
        }
    }

    fn percent_of_seeds(&self, action: Action) -> u32 {
        match (action, self.pattern) {
            (Action::OpenConsumer, _) => 100,
            // Few configurations allow these, so most of those turn them on.
            (Action::AckCumulative | Action::Retry, _) => 80,
            (Action::MoveLeader, _) => 60,
            (Action::CloseConsumer, Pattern::Plain | Pattern::Rounds) | (Action::Rewind, _) => 30,
            (Action::Disrupt | Action::AddPartition, Pattern::Plain) => 0,
            (Action::Disrupt, Pattern::Crowd) => 25,
            (Action::Disrupt, Pattern::Stream) => 55,
            (Action::Disrupt, Pattern::Transactions) => 85,
            (Action::Disrupt, _) => 65,
            (_, Pattern::Plain) if action.is_fault() => 50,
            _ if action.is_fault() => 15,
            _ => 65,
        }
    }
}

/// The number of brokers, and the steps that affect all of their scripts.
fn draw_servers(space: &Space, seed: u64, random: &mut Random) -> (u32, Vec<Step>) {
    if seed <= LAST_QUICK_SEED || !random.chance(6) {
        return (1, Vec::new());
    }
    let block = block_of(seed);
    let nodes = if space.has_clusters() && block % 5 != 2 { CLUSTER_NODES } else { 1 };
    // Nothing excuses a stall on a cluster whose brokers stay up.
    let has_steps = space.allows(Mode::Faults) && (nodes == 1 || random.chance(60));
    (nodes, if has_steps { server_steps(space, nodes, block) } else { Vec::new() })
}

/// Scripts with the same such steps share the restarts, so the steps depend only on the block.
fn server_steps(space: &Space, nodes: u32, block: u64) -> Vec<Step> {
    let modes = [ShutdownMode::Killed, ShutdownMode::Stopped, ShutdownMode::Paused];
    let how = Some(modes[(block % 3) as usize]);
    let is_block_with_roll =
        if space.servers.upgrades { block.is_multiple_of(2) } else { block % 4 == 3 };
    if is_block_with_roll {
        return vec![Step { how: Some(ShutdownMode::Stopped), ..Step::from(Action::RollBrokers) }];
    }
    let mut steps =
        vec![Step { how, ..Step::from(Action::StopBroker) }, Action::StartBroker.into()];
    steps.extend((nodes > 1).then(|| Step::from(Action::MoveCoordinator)));
    steps
}

fn draw_pattern(space: &Space, has_own_server: bool, random: &mut Random) -> Pattern {
    // A Pulsar client has more ways to settle messages, and no assignor.
    let (plain, rounds, stream, crowd, cycles) = match space.broker {
        _ if has_own_server => (0, 15, 60, 0, 5),
        BrokerKind::Kafka => (26, 14, 25, 8, 8),
        BrokerKind::Pulsar => (48, 24, 11, 0, 17),
    };
    let weights = [
        (Pattern::Plain, plain),
        (Pattern::Rounds, rounds),
        (Pattern::Stream, stream),
        (Pattern::Crowd, if space.allows(Mode::SeveralConsumers) { crowd } else { 0 }),
        (Pattern::Cycles, cycles),
        (Pattern::Transactions, if space.allows(Mode::Transactions) { 19 } else { 0 }),
    ];
    random.weighted(&weights).unwrap_or(Pattern::Rounds)
}

fn draw_subscription(space: &Space, pattern: Pattern, random: &mut Random) -> SubscriptionType {
    let weight = |kind: SubscriptionType| match kind {
        SubscriptionType::ShareGroup
            if matches!(pattern, Pattern::Plain | Pattern::Transactions) =>
        {
            0
        }
        // It has the most calls.
        SubscriptionType::Shared => 6,
        SubscriptionType::ShareGroup => 2,
        _ => 3,
    };
    let kinds = space.subscriptions();
    let weights: Vec<_> = kinds.iter().map(|kind| (*kind, weight(*kind))).collect();
    random.weighted(&weights).or(kinds.first().copied()).unwrap_or(SubscriptionType::Shared)
}
