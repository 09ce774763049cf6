//! Draws the scenario of a seed by swarm testing: each seed turns on a random subset of the
//! features, calls and faults, so that no one of them always hides the effect of another.

mod options;
#[cfg(test)]
mod reach_tests;
#[cfg(test)]
pub(super) mod tests;

use std::collections::BTreeMap;

use super::broker_options::{self, BrokerOption, UNSET};
use super::case::{Case, OptionGroup, Options};
use super::program;
use super::random::Random;
use super::seeds::block_of;
use super::space::Space;
use super::swarm::{Limit, Owner, Swarm};
use super::world::World;
use crate::suite::definition::vary::Mode;

/// The scenarios of these seeds, with their ids.
pub(super) fn cases(space: &Space, seeds: &[u64]) -> Vec<(String, Case)> {
    seeds.iter().map(|seed| (format!("seed-{seed}"), case(space, *seed))).collect()
}

pub(super) fn case(space: &Space, seed: u64) -> Case {
    let mut random = Random::new(seed);
    let mut world = World::draw(space, seed, &mut random);
    let mut case = Case {
        broker: space.broker,
        subscription: world.subscription,
        nodes: world.nodes,
        topics: world.topics,
        partitions: world.partitions,
        keys: world.keys,
        server: Options::new(),
        settings: Options::new(),
        fixed: space.fixed.clone(),
        base: OptionGroup::default(),
        features: BTreeMap::new(),
        orders: space.orders.clone(),
        max_deliveries: world.has(Mode::DeadLetterPolicy).then(|| random.one_of([2, 2, 3, 4])),
        steps: Vec::new(),
    };
    let broker_limits = draw_broker_options(&mut case, block_of(seed), &mut random);
    let limits = options::draw(space, &world, &mut random, broker_limits, &mut case);
    world.enabled.retain(|action| case.allows(*action));
    let swarm = Swarm {
        broker: space.broker,
        world,
        threaded: if random.chance(30) { space.spec.thread_safe.clone() } else { Vec::new() },
        limits,
        options: case.options(),
        max_deliveries: case.max_deliveries,
    };
    case.steps = program::draw(swarm, &mut random);
    case
}

/// Returns those that are limits.
fn draw_broker_options(case: &mut Case, block: u64, random: &mut Random) -> Vec<Limit> {
    let mut limits = Vec::new();
    for &option in broker_options::per_server(case.broker) {
        let (_, values, _) = option;
        let value = values[(block % values.len() as u64) as usize];
        limits.extend(set_broker_option(&mut case.server, option, value));
    }
    for &option in broker_options::per_unit(case.broker) {
        let (_, values, _) = option;
        let value = random.pick(values).unwrap_or(UNSET);
        limits.extend(set_broker_option(&mut case.settings, option, value));
    }
    limits
}

fn set_broker_option(options: &mut Options, option: BrokerOption, value: &str) -> Option<Limit> {
    let (name, _, unit) = option;
    if value != UNSET {
        options.insert(name.to_owned(), value.to_owned());
    }
    Some(Limit {
        owner: Owner::Broker,
        name: name.to_owned(),
        unit: unit?,
        value: value.parse().ok()?,
        is_for_recovery: false,
    })
}
