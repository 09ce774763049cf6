//! The properties of a scenario's topic and traffic that the plain fault-free runs lack.

use std::collections::BTreeSet;

use crate::checks::applicable;
use crate::plan::Unit;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Condition {
    Partitions,
    /// A producer sends several events in one batch.
    Batches,
    Volume,
    BadMessage,
}

impl Condition {
    pub(super) fn of(unit: &Unit) -> BTreeSet<Self> {
        let mut options = unit.workers.values().filter_map(|one| one.options.get(&unit.broker));
        let has_batches =
            options.any(|one| one.contains_key("batch_size") || one.contains_key("linger.ms"));
        let conditions = [
            (unit.topology.partitions > 1, Self::Partitions),
            (has_batches, Self::Batches),
            (unit.is_scaled(), Self::Volume),
            (unit.has_bad_message(), Self::BadMessage),
        ];
        BTreeSet::from_iter(applicable(conditions))
    }
}
