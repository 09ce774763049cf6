//! Draws the client options of a seed: a subset of the features that fit its world, with values in
//! the orders that the library requires.

use crate::commands::chaos::vary::case::{Case, OptionGroup};
use crate::commands::chaos::vary::random::Random;
use crate::commands::chaos::vary::space::{LimitRange, Space};
use crate::commands::chaos::vary::swarm::{Limit, Owner};
use crate::commands::chaos::vary::world::{Pattern, World};
use crate::suite::definition::vary::{Choice, Feature, LimitUnit};

/// Each seed turns on a feature with one of these chances, in percent. Conflicts leave about half
/// of the features on. The dense seeds make several given features meet far more often than a fixed
/// chance would.
const DENSITIES: [u32; 4] = [40, 60, 75, 90];
/// A feature is left out if this many draws of its values all break a required order.
const ATTEMPTS: u32 = 4;
/// Timers of this length expire several times while clients cycle or a stream lasts.
const SHORT_TIMER_MS: u32 = 300;
/// Leaves room below a bound for the terms that have their default values.
const HEADROOM: u64 = 1000;

/// `limits` has those of the broker. Returns them with those of the clients.
pub(super) fn draw(
    space: &Space,
    world: &World,
    random: &mut Random,
    mut limits: Vec<Limit>,
    case: &mut Case,
) -> Vec<Limit> {
    limits.extend(space.fixed_limits.iter().cloned());
    let mut draw = OptionDraw { space, world, random, limits, ordered_pair: Vec::new() };
    if draw.random.chance(15) {
        draw.order_two_limits();
    }
    case.base = draw.group(None, &space.base());
    restore_orders(case);
    draw.add_features(case);
    // A feature can override an option that was drawn as a limit.
    let options = case.options();
    draw.limits.retain(|limit| {
        let value = options.get(limit.owner, &limit.name);
        limit.owner == Owner::Broker || value == Some(limit.value.to_string().as_str())
    });
    draw.limits
}

/// Makes the options of every seed give way to the user's: a bound rises, or its terms go.
fn restore_orders(case: &mut Case) {
    // A bound that has risen can be a term of another order.
    for order in case.orders.iter().cycle().take(case.orders.len().pow(2)) {
        let options = case.options();
        for (all, base) in [
            (&options.producer, &mut case.base.producer),
            (&options.consumer, &mut case.base.consumer),
        ] {
            let Some(sum) = order.excess(all) else { continue };
            match base.get_mut(&order.bound) {
                Some(bound) => {
                    *bound = sum.saturating_add(HEADROOM).min(i32::MAX as u64).to_string()
                }
                None => base.retain(|name, _| !order.terms.contains(name)),
            }
        }
    }
}

struct OptionDraw<'a> {
    space: &'a Space,
    world: &'a World,
    random: &'a mut Random,
    /// The limits that were drawn so far.
    limits: Vec<Limit>,
    /// Two limits with their values, or none.
    ordered_pair: Vec<(LimitRange, u32)>,
}

impl OptionDraw<'_> {
    fn fits(&self, feature: &Feature) -> bool {
        feature.only_in.iter().all(|mode| self.world.has(*mode))
            && !feature.not_in.iter().any(|mode| self.world.has(*mode))
    }

    /// Puts one limit above another, also where their usual ranges would not.
    fn order_two_limits(&mut self) {
        let space = self.space;
        let mut ranges = space.limit_ranges();
        ranges
            .retain(|range| range.feature.iter().all(|name| self.fits(&space.spec.features[name])));
        let mut pairs = Vec::new();
        for lower in &ranges {
            for higher in &ranges {
                if lower.min < higher.ceiling && space.are_comparable(lower, higher) {
                    // The other orders also occur by chance.
                    let weight = if higher.max <= lower.min { 5 } else { 1 };
                    pairs.push(((lower, higher), weight));
                }
            }
        }
        let Some((lower, higher)) = self.random.weighted(&pairs) else { return };
        let low = self.random.between(lower.min, lower.max.min(higher.max / 2));
        let high = low.saturating_mul(2).max(1).clamp(higher.min, higher.ceiling);
        self.ordered_pair = vec![(lower.clone(), low), (higher.clone(), high)];
    }

    /// The order is random, so that neither of two conflicting features is preferred.
    fn add_features(&mut self, case: &mut Case) {
        let space = self.space;
        let density = self.random.one_of(DENSITIES);
        let required: Vec<String> =
            self.ordered_pair.iter().filter_map(|(range, _)| range.feature.clone()).collect();
        let mut candidates: Vec<(&String, &Feature)> = space.spec.features.iter().collect();
        candidates.retain(|(_, feature)| self.fits(feature));
        self.random.shuffle(&mut candidates);
        candidates.sort_by_key(|(name, _)| !required.contains(name));
        for (name, feature) in candidates {
            let percent = match (feature.rare, self.world.pattern) {
                _ if required.contains(name) => 100,
                (true, Pattern::Plain) => density / 12,
                (true, _) => density / 6,
                _ if only_turns_off(feature) => density / 4,
                _ => density,
            };
            let is_drawn = self.random.chance(percent);
            if is_drawn && !case.features.keys().any(|other| space.conflict(name, other)) {
                self.add_feature(case, name, feature);
            }
        }
    }

    fn add_feature(&mut self, case: &mut Case, name: &str, feature: &Feature) {
        let limit_count = self.limits.len();
        for _ in 0..ATTEMPTS {
            let options = self.group(Some(name), &OptionGroup::of(feature));
            case.features.insert(name.to_owned(), options);
            if case.keeps_orders() {
                return;
            }
            case.features.remove(name);
            self.limits.truncate(limit_count);
        }
    }

    fn group(&mut self, feature: Option<&str>, declared: &OptionGroup) -> OptionGroup {
        let mut options = OptionGroup::default();
        for (owner, name, text) in declared.entries() {
            let ordered = self.ordered_pair.iter().find(|(range, _)| {
                range.feature.as_deref() == feature && range.owner == owner && range.name == name
            });
            let choices = match ordered {
                Some(&(LimitRange { unit, .. }, value)) => {
                    vec![Choice::Range { min: value, max: value, ceiling: value, unit: Some(unit) }]
                }
                // The manifest's validation has parsed every value.
                None => Choice::parse_all(text).unwrap_or_default(),
            };
            let value = match self.random.pick(&choices) {
                None => continue,
                Some(Choice::Constant(value)) => value.to_owned(),
                Some(Choice::Range { min, max, unit: None, .. }) => {
                    self.random.in_range(min, max).to_string()
                }
                Some(Choice::Range { min, max, unit: Some(unit), .. }) => {
                    let value = self.limit(min, max, unit);
                    let is_for_recovery = self.space.is_for_recovery(feature, name);
                    let name = name.to_owned();
                    self.limits.push(Limit { owner, name, unit, value, is_for_recovery });
                    value.to_string()
                }
            };
            options.set(owner, name, value);
        }
        options
    }

    /// Often well below, equal to or well above another limit with the same unit.
    fn limit(&mut self, min: u32, max: u32, unit: LimitUnit) -> u32 {
        let is_brisk = matches!(self.world.pattern, Pattern::Cycles | Pattern::Stream);
        let is_short = is_brisk && unit == LimitUnit::Milliseconds && self.random.chance(80);
        let max = if is_short { SHORT_TIMER_MS.clamp(min, max) } else { max };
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
}

/// Such a feature, like producing without idempotence, leaves less that is promised.
fn only_turns_off(feature: &Feature) -> bool {
    feature.producer.values().chain(feature.consumer.values()).all(|value| value == "false")
}
