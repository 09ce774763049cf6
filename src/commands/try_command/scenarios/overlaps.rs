//! Scenarios in which two instances handle events that share data at the same time.

use super::{Planned, Scenarios, require};
use crate::checks::completion::limits::{DEFAULT_HOLDS, MAX_HOLDS};
use crate::checks::service::races::Schedule;
use crate::commands::generated::scenario::Scenario;
use crate::commands::try_command::matrix::{Obstacle, has_independent_keys};
use crate::commands::try_command::selection::{Choice, Entry};

pub(in crate::commands::try_command) const OVERLAP_PREFIX: &str = "overlap-";
/// The end of the name in each pairing.
pub(in crate::commands::try_command) const PAIRING_SUFFIXES: [&str; 2] = ["a", "b"];

impl Scenarios<'_> {
    pub(super) fn overlaps(&self) -> Planned {
        self.overlaps_at(self.behaviour.sharing.holds.iter().take(DEFAULT_HOLDS).copied().collect())
    }

    /// The overlaps that only `--thorough` runs.
    pub(super) fn further_overlaps(&self) -> Planned {
        let holds = self.behaviour.sharing.holds.iter().take(MAX_HOLDS).skip(DEFAULT_HOLDS);
        self.overlaps_at(holds.copied().collect())
    }

    /// The hold points that a limit leaves out, for "Not tested".
    pub(in crate::commands::try_command) fn omitted_holds(
        &self,
        entries: &[Entry],
    ) -> Option<String> {
        let needs_thorough = entries.iter().any(|Entry { candidate, choice }| {
            *choice == Choice::Equivalent && candidate.is_overlap()
        });
        let limit = if needs_thorough { DEFAULT_HOLDS } else { MAX_HOLDS };
        let reason = if needs_thorough { "add --thorough" } else { "beyond the limit" };
        let first = self.behaviour.sharing.holds.iter().nth(limit)?;
        self.overlaps().is_ok().then(|| format!("races from hold point {first} on ({reason})"))
    }

    fn overlaps_at(&self, holds: Vec<u32>) -> Planned {
        let Self { service, behaviour } = *self;
        if behaviour.sharing.is_empty() {
            return Ok(Vec::new());
        }
        self.require_source()?;
        require(!service.is_pipeline(), "test the service alone, without its pipeline")?;
        require(behaviour.allows_two_instances(service), "the service runs as one instance")?;
        require(behaviour.has_group, "the service has no group or subscription")?;
        require(!behaviour.is_exclusive, "the subscription is exclusive")?;
        require(service.can_choose_partition, "they need the default producer")?;
        require(!behaviour.sharing.holds.is_empty(), "each uses shared data in one statement")?;
        if let Err(Obstacle::Untested { reason, .. }) = has_independent_keys(service, behaviour, "")
        {
            return Err(reason);
        }
        let pairings = behaviour.sharing.pairings();
        let mut scenarios = Vec::new();
        for hold in holds {
            for (pairing, suffix) in pairings.iter().zip(PAIRING_SUFFIXES) {
                scenarios.push(self.overlap(pairing, hold, suffix));
            }
        }
        Ok(scenarios)
    }

    fn overlap(&self, pairing: &Schedule, hold: u32, suffix: &str) -> Scenario {
        let title =
            format!("Events that share data overlap in two instances, at hold point {hold}");
        let mut scenario = self.without_fault(&format!("{OVERLAP_PREFIX}{hold}{suffix}"), &title);
        scenario.about = Some("The state after each pair must equal that of some serial run.");
        scenario.topology.partitions = 2;
        scenario.workers.entry(self.service.entry).and_modify(|consumer| consumer.count = 2);
        let schedule = Schedule { hold: Some(hold), ..pairing.clone() };
        scenario.update_state_check(|spec| spec.schedule = Some(schedule.clone()));
        scenario
    }
}
