//! Compares a large volume. Its fault-free runs get their events in groups, so only the serial runs
//! of a small workload show which columns may vary.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::StateSpec;
use super::incomparable::Incomparable;
use super::mask::ColumnMask;
use crate::evidence::event::table::Table;

/// The size of a workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct WorkloadSize {
    /// Number of events.
    #[schemars(range(min = 1))]
    pub(crate) events: u32,
    /// Number of message keys.
    #[schemars(range(min = 1))]
    pub(crate) keys: u32,
    /// How many events the fault-free runs of the large workload get at a time. Defaults to 50.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1))]
    pub(crate) group: Option<u32>,
}

impl StateSpec {
    /// The serial runs that have the workload of the burst.
    pub(crate) fn references_of_burst(&self) -> &[String] {
        if self.small_references.is_empty() { &self.references } else { &self.small_references }
    }

    /// Why the references of a volume do not agree: a race within their groups is no noise.
    pub(super) fn unsteady_column(&self, [_, first, second]: &[Table; 3]) -> Option<Incomparable> {
        let label = first.label();
        let noise =
            self.learned.batching.noise.get(&label).filter(|_| self.scaled_from.is_some())?;
        let mask = ColumnMask::of(first, second, &self.ignore);
        let random_columns = self.learned.random_columns.of(first);
        // The answer to a question is ignored only after the noise has been learned.
        let may_vary = |column: &String| {
            noise.contains(column)
                || self.ignores_column(first, column)
                || random_columns.iter().any(|(random, _)| *random == column.as_str())
        };
        let column = mask.columns().find(|column| !may_vary(column))?;
        Some(Incomparable::UnstableAtScale { label, column: column.clone() })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::super::tests::table;
    use super::*;

    #[test]
    fn a_column_may_vary_in_a_volume_only_if_it_varies_in_the_serial_runs() {
        let size = WorkloadSize { events: 10, keys: 5, group: None };
        let mut spec = StateSpec { scaled_from: Some(size), ..StateSpec::default() };
        spec.learned.batching.noise.insert(String::from("t"), BTreeSet::from([String::from("at")]));
        let unsteady = |second| {
            let first = "key=k-1 total=5 at=a";
            spec.unsteady_column(&[first, first, second].map(|rows| table("t", rows)))
        };
        assert_eq!(unsteady("key=k-1 total=5 at=b"), None);
        assert!(
            unsteady("key=k-1 total=4 at=b")
                .is_some_and(|why| why.to_string().starts_with("t.total"))
        );
        spec.ignore.push(String::from("t.total"));
        assert_eq!(
            spec.unsteady_column(&["key=k-1 total=5"; 3].map(|rows| table("t", rows))),
            None
        );
    }
}
