//! Plans witness runs: copies of a serial run that get the events in another order.

use super::{Cell, Plan, Unit};
use crate::checks::state::StateSpec;
use crate::checks::state::races::{Schedule, WitnessRun};
use crate::names::{BrokerKind, Role};
use crate::spec::FaultSpec;

impl Unit {
    /// Set for an overlap and for a witness run.
    pub(crate) fn schedule(&self) -> Option<&Schedule> {
        self.state_check()?.schedule.as_ref()
    }

    pub(crate) fn is_overlap(&self) -> bool {
        self.state_check().is_some_and(StateSpec::is_overlap)
    }

    pub(crate) fn is_witness(&self) -> bool {
        self.schedule().is_some() && !self.is_overlap()
    }

    /// Whether its verdict can depend on units that are planned after it has run.
    pub(crate) fn may_need_witnesses(&self) -> bool {
        let is_asked = self.state_check().is_some_and(|spec| spec.witness);
        let can_be_repeated = !self.is_scaled() && !self.takes_requests() && self.chaos().is_none();
        self.is_overlap() || is_asked && can_be_repeated
    }

    /// The overlaps that run with it even if they are not selected, because its own instances race.
    pub(super) fn required_overlaps(&self) -> &[String] {
        let mut faults = self.faults.iter().filter_map(FaultSpec::as_interaction);
        let has_two_instances = self.workers.values().any(|worker| worker.count > 1)
            || faults.any(|fault| fault.starts_second_instance());
        let spec = self.state_check().filter(|_| has_two_instances && self.topology.partitions > 1);
        spec.map_or(&[], |spec| &spec.overlaps)
    }

    /// Only a redrive changes the order of such a unit.
    fn has_one_log(&self) -> bool {
        self.broker == BrokerKind::Kafka
            && self.topology.partitions == 1
            && self.topology.dead_letter.is_none()
            && self.programs().all(|program| program.topics.len() <= 1)
    }
}

impl Plan {
    /// Tells each subject the overlaps of its suite and versions.
    pub(super) fn link_overlaps(&mut self) {
        let is_overlap = |cell: &&Cell| {
            self.units.iter().any(|unit| unit.id == cell.subject && unit.is_overlap())
        };
        let overlaps = Vec::from_iter(self.cells.iter().filter(is_overlap).cloned());
        for cell in self.cells.iter().filter(|cell| !overlaps.contains(cell)) {
            let is_related = |other: &&Cell| {
                other.property == cell.property
                    && other.broker == cell.broker
                    && other.server_pin == cell.server_pin
                    && other.database_pin == cell.database_pin
            };
            let ids = Vec::from_iter(overlaps.iter().filter(is_related).map(|one| &one.subject));
            let is_subject = |unit: &&mut Unit| cell.subject_ids().any(|id| *id == unit.id);
            for unit in self.units.iter_mut().filter(is_subject) {
                if unit.may_need_witnesses() && !unit.has_one_log() {
                    let ids = Vec::from_iter(ids.iter().copied().cloned());
                    unit.update_state_check(|spec| spec.overlaps.clone_from(&ids));
                }
            }
        }
    }

    /// Adds the witness run that each overlap needs in any case, so that both run in one stage.
    #[cfg(feature = "servers")]
    pub(crate) fn add_first_witnesses(&mut self) {
        let first_witness = |unit: &Unit| {
            let references = unit.state_check()?.references.clone();
            Some(WitnessRun { references, schedule: unit.schedule()?.without_hold() })
        };
        let overlaps = self.units.iter().filter(|unit| unit.is_overlap());
        self.add_witnesses(&Vec::from_iter(overlaps.filter_map(first_witness)));
    }

    /// Whether this unit is the last of the planned witness runs and overlaps to end.
    #[cfg(feature = "servers")]
    pub(crate) fn completes_witnesses(&self, id: &str, has_ended: &dyn Fn(&str) -> bool) -> bool {
        let scheduled = || self.units.iter().filter(|unit| unit.schedule().is_some());
        scheduled().any(|unit| unit.id == id) && scheduled().all(|unit| has_ended(&unit.id))
    }

    /// Returns whether any of them was missing.
    #[cfg_attr(not(feature = "servers"), allow(dead_code))]
    pub(crate) fn add_witnesses(&mut self, runs: &[WitnessRun]) -> bool {
        let planned = self.units.len();
        for run in runs {
            let id = run.id();
            if self.units.iter().all(|unit| unit.id != id) {
                self.units.extend(self.witness_unit(run));
            }
        }
        self.units.len() > planned
    }

    fn witness_unit(&self, run: &WitnessRun) -> Option<Unit> {
        let WitnessRun { references, schedule } = run;
        let reference = self.units.iter().find(|unit| Some(&unit.id) == references.first())?;
        let mut unit = Unit { id: run.id(), records: None, ..reference.clone() };
        if schedule.is_repetition {
            unit.seed += 1;
        }
        unit.update_state_check(|spec| {
            // A unit with one reference starts its sequences and its clock elsewhere.
            let count = if schedule.is_repetition { 1 } else { references.len() };
            spec.references = references[..count].to_vec();
            spec.schedule = Some(schedule.clone());
            spec.expect.clear();
            spec.is_discovery = false;
        });
        if schedule.has_pairs() {
            unit.topology.partitions = 2;
        }
        if schedule.needs_two_instances() {
            for consumer in unit.workers.values_mut().filter(|one| one.role == Role::Consumer) {
                consumer.count = 2;
            }
        }
        Some(unit)
    }
}
