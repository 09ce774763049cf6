//! Narrows the space to what is valid together with the user's own options. It knows no library, so
//! it infers the conflicts from the manifest's features.

use std::collections::BTreeSet;

use super::Space;
use crate::commands::chaos::vary::case::OptionGroup;
use crate::commands::chaos::vary::client_config::ClientConfig;
use crate::commands::chaos::vary::swarm::{Limit, Owner};
use crate::suite::definition::vary::{Choice, Feature, Mode};

impl Space {
    pub(in crate::commands::chaos::vary) fn fix(&mut self, config: &ClientConfig) {
        self.fixed = config.options.clone();
        self.fix_group_kind();
        for (owner, name, value) in config.options.entries() {
            self.follow_features_with(owner, name, value);
        }
        let ranges = self.limit_ranges();
        for (owner, name, value) in self.fixed.entries() {
            let range = ranges.iter().find(|range| range.owner == owner && range.name == name);
            let (Some(range), Ok(value)) = (range, value.parse()) else { continue };
            let is_for_recovery = self.is_for_recovery(range.feature.as_deref(), name);
            let name = name.to_owned();
            self.fixed_limits.push(Limit { owner, name, unit: range.unit, value, is_for_recovery });
        }
        self.remove_conflicting_features();
        let spec = &mut self.spec;
        let features = spec.features.values_mut().map(|one| (&mut one.producer, &mut one.consumer));
        for (producer, consumer) in features.chain([(&mut spec.producer, &mut spec.consumer)]) {
            producer.retain(|name, _| !self.fixed.producer.contains_key(name));
            consumer.retain(|name, _| !self.fixed.consumer.contains_key(name));
        }
        spec.features.retain(|_, one| !one.producer.is_empty() || !one.consumer.is_empty());
    }

    /// A share consumer and an ordinary one reject each other's options, whatever their values.
    fn fix_group_kind(&mut self) {
        self.has_only_share_groups =
            self.fixed.consumer.keys().any(|name| name.starts_with("share."));
        if self.has_only_share_groups {
            self.forbidden.extend([Mode::Transactions, Mode::ManualAssignment]);
        } else if !self.fixed.consumer.is_empty() {
            self.forbidden.insert(Mode::ShareGroup);
        }
    }

    /// A value that only features give has the restrictions that all of those features have.
    fn follow_features_with(&mut self, owner: Owner, name: &str, value: &str) {
        let gives =
            |group: OptionGroup| group.get(owner, name).is_some_and(|text| can_draw(text, value));
        if gives(self.base()) {
            return;
        }
        let mut features: Vec<&Feature> = self.spec.features.values().collect();
        features.retain(|feature| gives(OptionGroup::of(feature)) && agrees(feature, &self.fixed));
        let Some(first) = features.first() else { return };
        let is_common = |mode: &&Mode| features.iter().all(|feature| feature.not_in.contains(mode));
        self.forbidden.extend(first.not_in.iter().filter(is_common));

        // `acks: 1` is valid only with `enable.idempotence: false`, for example.
        let options = OptionGroup::of(first);
        if options.get(owner, name).is_some_and(is_range) {
            return;
        }
        for (owner, switch, _) in options.entries() {
            let turns_off =
                |feature: &&Feature| OptionGroup::of(feature).get(owner, switch) == Some("false");
            if features.iter().all(turns_off) {
                self.fixed.set(owner, switch, String::from("false"));
            }
        }
    }

    /// A feature counts as on if the user sets one of its options, unless to the opposite.
    fn remove_conflicting_features(&mut self) {
        let mut conflicting: BTreeSet<String> = BTreeSet::new();
        for (name, feature) in &self.spec.features {
            let options = OptionGroup::of(feature);
            let is_on = options.entries().any(|(owner, name, text)| {
                let fixed = self.fixed.get(owner, name);
                fixed.is_some_and(|value| can_draw(text, value) || value.parse::<bool>().is_err())
            });
            if is_on {
                let others = self.spec.features.keys();
                conflicting.extend(others.filter(|other| self.conflict(name, other)).cloned());
            }
            if !agrees(feature, &self.fixed) {
                conflicting.insert(name.clone());
            }
        }
        self.spec.features.retain(|name, _| !conflicting.contains(name));
    }
}

/// Whether the feature could have drawn each of its options that is fixed.
fn agrees(feature: &Feature, fixed: &OptionGroup) -> bool {
    let options = OptionGroup::of(feature);
    options
        .entries()
        .all(|(owner, name, text)| fixed.get(owner, name).is_none_or(|value| can_draw(text, value)))
}

fn is_range(text: &str) -> bool {
    Choice::parse_all(text)
        .unwrap_or_default()
        .iter()
        .any(|one| matches!(one, Choice::Range { .. }))
}

fn can_draw(text: &str, value: &str) -> bool {
    Choice::parse_all(text).unwrap_or_default().into_iter().any(|choice| match choice {
        Choice::Constant(constant) => constant == value,
        Choice::Range { min, ceiling, .. } => {
            value.parse::<u32>().is_ok_and(|number| (min..=ceiling).contains(&number))
        }
    })
}
