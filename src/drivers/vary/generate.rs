//! Draws the scenario of a seed by swarm testing: each seed turns on a random subset of the
//! features, calls and faults, so that no one of them always hides the effect of another.

#[cfg(test)]
pub(super) mod tests;

use std::collections::{BTreeMap, BTreeSet};

use super::broker_options::{self, BrokerOption, UNSET};
use super::case::{Case, OptionGroup, Options};
use super::program;
use super::random::Random;
use super::seeds::block_of;
use super::space::Space;
use super::swarm::{Limit, Owner, Swarm};
use crate::names::BrokerKind;
use crate::spec::script::Action;
use crate::suite::model::SubscriptionType;
use crate::suite::vary::{Choice, Feature, LimitUnit};

/// Each seed turns on a feature with one of these chances, in percent. Conflicts leave about half
/// of the features on. The dense seeds make several given features meet far more often than a fixed
/// chance would.
const DENSITIES: [u32; 4] = [40, 60, 75, 90];

/// Shared subscriptions have the most calls, so they are listed twice.
const SUBSCRIPTIONS: [SubscriptionType; 5] = [
    SubscriptionType::Shared,
    SubscriptionType::Shared,
    SubscriptionType::KeyShared,
    SubscriptionType::Failover,
    SubscriptionType::Exclusive,
];

/// The steps that need no entry in a manifest's `calls`, and that a seed can do without.
const ALWAYS_AVAILABLE: [Action; 9] = [
    Action::Receive,
    Action::Ack,
    Action::Commit,
    Action::CloseProducer,
    Action::OpenConsumer,
    Action::CloseConsumer,
    Action::Disconnect,
    Action::Unload,
    Action::TerminateDeadLetterTopics,
];

/// The scenarios of these seeds, with their ids.
pub(super) fn cases(space: &Space, seeds: &[u64]) -> Vec<(String, Case)> {
    seeds.iter().map(|seed| (format!("seed-{seed}"), case(space, *seed))).collect()
}

pub(super) fn case(space: &Space, seed: u64) -> Case {
    let mut generator = Generator { space, random: Random::new(seed), limits: Vec::new() };
    let mut case = generator.draw_configuration(block_of(seed));
    let swarm = generator.draw_swarm(&case);
    case.steps = program::draw(swarm, &mut generator.random);
    case
}

struct Generator<'a> {
    space: &'a Space,
    random: Random,
    /// The limits that were drawn so far.
    limits: Vec<Limit>,
}

impl Generator<'_> {
    /// A case without steps.
    fn draw_configuration(&mut self, block: u64) -> Case {
        let Space { broker, spec, capabilities } = self.space;
        let subscription = self.draw_subscription();
        let can_dead_letter = *broker == BrokerKind::Pulsar
            && subscription.is_shared()
            && capabilities.contains("dead_letter_policy");
        let has_policy = can_dead_letter && self.random.chance(50);
        let max_deliveries = has_policy.then(|| self.random.one_of([2, 2, 3, 4]));

        let mut server = Options::new();
        for &option in broker_options::per_server(*broker) {
            let (_, values, _) = option;
            let value = values[(block % values.len() as u64) as usize];
            self.set_broker_option(&mut server, option, value);
        }
        let mut settings = Options::new();
        for &option in broker_options::per_unit(*broker) {
            let (_, values, _) = option;
            let value = self.random.pick(values).unwrap_or(UNSET);
            self.set_broker_option(&mut settings, option, value);
        }
        let base = self.draw_group(&spec.producer, &spec.consumer);
        let features = self.draw_features();
        Case {
            broker: *broker,
            subscription,
            partitions: self.random.one_of([1, 1, 1, 2, 3]),
            keys: self.random.one_of([1, 2, 5, 16]),
            server,
            settings,
            base,
            features,
            max_deliveries,
            steps: Vec::new(),
        }
    }

    /// A Kafka client has none of these capabilities, and `shared` is its consumer group.
    fn draw_subscription(&mut self) -> SubscriptionType {
        let mut supported = SUBSCRIPTIONS.to_vec();
        supported.retain(|kind| self.space.capabilities.contains(kind.capability()));
        self.random.pick(&supported).unwrap_or(SubscriptionType::Shared)
    }

    fn set_broker_option(&mut self, options: &mut Options, option: BrokerOption, value: &str) {
        let (name, _, unit) = option;
        if value != UNSET {
            options.insert(name.to_owned(), value.to_owned());
        }
        if let (Some(unit), Ok(value)) = (unit, value.parse::<u32>()) {
            self.limits.push(Limit { owner: Owner::Broker, name: name.to_owned(), unit, value });
        }
    }

    /// The order is random, so that neither of two conflicting features is preferred.
    fn draw_features(&mut self) -> BTreeMap<String, OptionGroup> {
        let space = self.space;
        let density = self.random.one_of(DENSITIES);
        let mut candidates: Vec<(&String, &Feature)> = space.spec.features.iter().collect();
        self.random.shuffle(&mut candidates);
        let mut chosen: BTreeMap<String, OptionGroup> = BTreeMap::new();
        for (name, feature) in candidates {
            let has_conflict = chosen.keys().any(|other| {
                feature.excludes.contains(other)
                    || space.spec.features[other].excludes.contains(name)
            });
            let percent = if only_turns_off(feature) { density / 4 } else { density };
            if !has_conflict && self.random.chance(percent) {
                let options = self.draw_group(&feature.producer, &feature.consumer);
                chosen.insert(name.clone(), options);
            }
        }
        chosen
    }

    fn draw_group(&mut self, producer: &Options, consumer: &Options) -> OptionGroup {
        OptionGroup {
            producer: self.draw_options(Owner::Producer, producer),
            consumer: self.draw_options(Owner::Consumer, consumer),
        }
    }

    fn draw_options(&mut self, owner: Owner, declared: &Options) -> Options {
        let mut options = Options::new();
        for (name, text) in declared {
            // The manifest's validation has parsed every value.
            let choices = Choice::parse_all(text).unwrap_or_default();
            let value = match self.random.pick(&choices) {
                None => continue,
                Some(Choice::Constant(value)) => value.to_owned(),
                Some(Choice::Range { min, max, unit: None }) => {
                    self.random.in_range(min, max).to_string()
                }
                Some(Choice::Range { min, max, unit: Some(unit) }) => {
                    let value = self.draw_limit(min, max, unit);
                    self.limits.push(Limit { owner, name: name.clone(), unit, value });
                    value.to_string()
                }
            };
            options.insert(name.clone(), value);
        }
        options
    }

    /// Often well below, equal to or well above another limit with the same unit.
    fn draw_limit(&mut self, min: u32, max: u32, unit: LimitUnit) -> u32 {
        let comparable = self.limits.iter().filter(|limit| limit.unit == unit);
        let values: Vec<u32> = comparable.map(|limit| limit.value).collect();
        match self.random.pick(&values).filter(|_| self.random.chance(50)) {
            Some(other) => {
                let (below, above) = (other / 4, other.saturating_mul(4));
                self.random.one_of([below, below, other, above, above]).clamp(min, max)
            }
            None => self.random.in_range(min, max),
        }
    }

    fn draw_swarm(&mut self, case: &Case) -> Swarm {
        let spec = &self.space.spec;
        let available: BTreeSet<Action> =
            spec.calls.iter().copied().chain(ALWAYS_AVAILABLE).collect();
        let mut enabled = BTreeSet::from([Action::Wait]);
        for action in available.into_iter().filter(|action| is_allowed(*action, case)) {
            if self.random.chance(percent_of_seeds(action)) {
                enabled.insert(action);
            }
        }
        let has_threads = self.random.chance(30);
        let script = case.script();
        // A feature can override an option that was drawn as a limit.
        let mut limits = self.limits.clone();
        limits.retain(|limit| match limit.owner {
            Owner::Producer => script.producer.get(&limit.name) == Some(&limit.value.to_string()),
            Owner::Consumer => script.consumer.get(&limit.name) == Some(&limit.value.to_string()),
            Owner::Broker => true,
        });
        Swarm {
            broker: case.broker,
            enabled,
            threaded: if has_threads { spec.thread_safe.clone() } else { Vec::new() },
            limits,
            max_deliveries: case.max_deliveries,
            has_chunking: script.producer.get("chunking").is_some_and(|value| value == "true"),
        }
    }
}

/// Such a feature, like producing without idempotence, leaves less that is promised.
fn only_turns_off(feature: &Feature) -> bool {
    feature.producer.values().chain(feature.consumer.values()).all(|value| value == "false")
}

fn is_allowed(action: Action, case: &Case) -> bool {
    let fits_configuration = match action {
        Action::AckCumulative => !case.subscription.is_shared(),
        Action::OpenConsumer => case.subscription != SubscriptionType::Exclusive,
        _ => !action.needs_dead_letter_policy() || case.max_deliveries.is_some(),
    };
    action.applies_to(case.broker) && fits_configuration
}

fn percent_of_seeds(action: Action) -> u32 {
    match action {
        // Few configurations allow these, so most of those turn them on.
        Action::AckCumulative | Action::Retry => 80,
        Action::OpenConsumer | Action::CloseConsumer | Action::Rewind => 30,
        _ if action.is_fault() => 50,
        _ => 65,
    }
}
