//! Counts the seeds that have made each call, set each option and met each fault.

use std::collections::{BTreeMap, BTreeSet};

use super::activity::{Activity, Sequence};
use super::case::Case;
use super::space::Space;
use super::summary::abridge;
use super::traits::{self, Trait};

pub(super) const COVERAGE_FILE: &str = "coverage.tsv";

#[derive(Debug, Default)]
pub(super) struct Coverage {
    seed_counts: BTreeMap<Trait, u32>,
    sequences: BTreeSet<Sequence>,
}

fn kind_of(covered: &Trait) -> &'static str {
    match covered {
        Trait::Call(_) => "calls",
        Trait::Option(_) => "options",
        Trait::Fault(_) | Trait::Handling(_) => "faults",
        Trait::Request(_) => "disrupted requests",
        Trait::Error(_) => "injected errors",
        Trait::Shape(_) => "message shapes",
        Trait::Topology(_) => "topologies",
    }
}

impl Coverage {
    /// A call counts only if it was made, and a fault only if it fired.
    pub(super) fn add(&mut self, case: &Case, activity: &Activity) {
        let mut covered = traits::of_case(case);
        covered.retain(|drawn| {
            matches!(drawn, Trait::Option(_) | Trait::Shape(_) | Trait::Topology(_))
        });
        covered.extend(activity.calls.iter().copied().map(Trait::Call));
        let steps = case.script().steps;
        let fired = activity.fired_steps.iter().filter_map(|index| steps.get(*index));
        covered.extend(fired.flat_map(traits::of_step));
        for one in covered {
            *self.seed_counts.entry(one).or_default() += 1;
        }
        self.sequences.extend(activity.sequences.iter().cloned());
    }

    /// All that the space can draw, with the number of seeds that have covered it.
    fn by_kind(&self, space: &Space) -> BTreeMap<&'static str, Vec<(Trait, u32)>> {
        let mut by_kind: BTreeMap<&str, Vec<(Trait, u32)>> = BTreeMap::new();
        for drawable in traits::of_space(space) {
            let count = self.seed_counts.get(&drawable).copied().unwrap_or(0);
            by_kind.entry(kind_of(&drawable)).or_default().push((drawable, count));
        }
        by_kind
    }

    /// One line for each kind.
    pub(super) fn describe(&self, space: &Space) -> Vec<String> {
        let mut lines = Vec::new();
        for (kind, counts) in self.by_kind(space) {
            let uncovered = counts.iter().filter(|(_, count)| *count == 0);
            let missing: Vec<&Trait> = uncovered.map(|(drawable, _)| drawable).collect();
            let mut line = format!("{kind}: {} of {}", counts.len() - missing.len(), counts.len());
            if !missing.is_empty() {
                line.push_str(&format!("; not covered: {}", abridge(&missing)));
            }
            lines.push(line);
        }
        lines.push(format!("sequences on the wire: {}", self.sequences.len()));
        lines.push(format!("excluded options and capabilities: {}", space.spec.excluded.len()));
        lines
    }

    /// The content of [`COVERAGE_FILE`]. `scenarios` says of each shipped one if it has a result.
    pub(super) fn to_table(&self, space: &Space, scenarios: &[(&str, bool)]) -> String {
        let mut rows = vec![String::from("kind\tname\truns\treason")];
        for (kind, counts) in self.by_kind(space) {
            rows.extend(counts.iter().map(|(name, count)| format!("{kind}\t{name}\t{count}\t")));
        }
        for (id, is_covered) in scenarios {
            rows.push(format!("scenarios\t{id}\t{}\t", u8::from(*is_covered)));
        }
        for (name, reason) in &space.spec.excluded {
            rows.push(format!("excluded\t{name}\t0\t{}", reason.replace(char::is_control, " ")));
        }
        rows.join("\n") + "\n"
    }
}

#[cfg(test)]
mod tests {
    use super::super::generate;
    use super::*;
    use crate::checks::spec::script::{Action, Step};

    #[test]
    fn a_step_is_covered_only_if_it_has_happened() {
        let space = generate::tests::pulsar_space();
        let steps = [Action::Send, Action::Unload, Action::Disconnect, Action::Ack].map(Step::from);
        let case = Case { steps: steps.to_vec(), ..generate::case(&space, 1) };
        let mut activity = Activity::default();
        activity.calls.insert(Action::Send);
        activity.fired_steps.insert(1);
        let mut coverage = Coverage::default();
        coverage.add(&case, &activity);
        let table = coverage.to_table(&space, &[]);
        for row in ["calls\tsend\t1", "calls\tack\t0", "\tunload\t1", "\tdisconnect\t0"] {
            assert!(table.contains(row), "{row} in {table}");
        }
    }
}
