//! The limits that a manifest declares, and the pairs of them that a seed can put in a given order.

use super::Space;
use crate::commands::chaos::vary::case::OptionGroup;
use crate::commands::chaos::vary::swarm::Owner;
use crate::suite::definition::vary::{Choice, Feature, LimitUnit, Mode};

/// An option's range with a unit.
#[derive(Debug, Clone)]
pub(in crate::commands::chaos::vary) struct LimitRange {
    /// `None` for an option of every seed.
    pub feature: Option<String>,
    pub owner: Owner,
    pub name: String,
    pub unit: LimitUnit,
    pub min: u32,
    pub max: u32,
    pub ceiling: u32,
}

impl Space {
    pub(in crate::commands::chaos::vary) fn limit_ranges(&self) -> Vec<LimitRange> {
        let features =
            self.spec.features.iter().map(|(name, one)| (Some(name), OptionGroup::of(one)));
        let mut ranges = Vec::new();
        for (feature, options) in features.chain([(None, self.base())]) {
            for (owner, name, text) in options.entries() {
                for choice in Choice::parse_all(text).unwrap_or_default() {
                    if let Choice::Range { min, max, ceiling, unit: Some(unit) } = choice {
                        let (feature, name) = (feature.cloned(), name.to_owned());
                        ranges.push(LimitRange { feature, owner, name, unit, min, max, ceiling });
                    }
                }
            }
        }
        ranges
    }

    /// Whether an option needs a fault to matter or, as both clients have it, concerns connections.
    pub(in crate::commands::chaos::vary) fn is_for_recovery(
        &self,
        feature: Option<&str>,
        name: &str,
    ) -> bool {
        let feature = feature.map(|feature| &self.spec.features[feature]);
        let OptionGroup { producer, consumer } =
            feature.map_or_else(|| self.base(), OptionGroup::of);
        let needs_fault = feature.is_some_and(|feature| feature.only_in.contains(&Mode::Faults));
        needs_fault || (producer.contains_key(name) && consumer.contains_key(name))
    }

    /// Whether the two have one unit, can be in one seed, and may be in either order.
    pub(in crate::commands::chaos::vary) fn are_comparable(
        &self,
        first: &LimitRange,
        second: &LimitRange,
    ) -> bool {
        if first.unit != second.unit || (first.owner, &first.name) == (second.owner, &second.name) {
            return false;
        }
        let bounds = |term: &String, bound: &String| {
            self.orders.iter().any(|order| order.terms.contains(term) && order.bound == *bound)
        };
        let is_ordered = bounds(&first.name, &second.name) || bounds(&second.name, &first.name);
        let features = first.feature.as_ref().zip(second.feature.as_ref());
        !is_ordered && features.is_none_or(|(first, second)| self.can_meet(first, second))
    }

    fn can_meet(&self, first_name: &str, second_name: &str) -> bool {
        let (first, second) = (&self.spec.features[first_name], &self.spec.features[second_name]);
        let rules_out = |one: &Feature, other: &Feature| {
            one.only_in.iter().any(|mode| other.not_in.contains(mode))
        };
        !(self.conflict(first_name, second_name)
            || rules_out(first, second)
            || rules_out(second, first))
    }
}
