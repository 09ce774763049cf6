//! Plans witness runs: copies of a serial run that get the events in another order.
//!
//! The id is a hash of the schedule, so the judge finds the run again, and scenarios share it.

use super::{Plan, Unit, UnitRole};
use crate::checks::service::StateSpec;
use crate::checks::service::races::{Schedule, WitnessRun};
use crate::names::Role;
use crate::suite::definition::program::ServiceSpec;

impl Unit {
    /// Set for an overlap and for a witness run.
    pub(crate) fn schedule(&self) -> Option<&Schedule> {
        self.state_check()?.schedule.as_ref()
    }

    pub(crate) fn is_overlap(&self) -> bool {
        self.state_check().is_some_and(StateSpec::is_overlap)
    }

    pub(crate) fn is_witness(&self) -> bool {
        matches!(self.role, UnitRole::Witness { .. })
    }

    /// Whether its verdict can depend on units that are planned after it has run.
    pub(crate) fn may_need_witnesses(&self) -> bool {
        let is_asked = self.state_check().is_some_and(|spec| spec.witness);
        let can_be_repeated = !self.is_scaled() && !self.takes_requests() && self.chaos().is_none();
        self.is_overlap() || is_asked && can_be_repeated
    }

    /// The overlaps that can decide its verdict. They stay in a plan even if they are not selected.
    pub(crate) fn required_overlaps(&self) -> &[String] {
        self.state_check().map_or(&[], |spec| &spec.overlaps)
    }

    /// Whether a run of one is a run of the other. Only the judge reads the required overlaps.
    pub(crate) fn runs_like(&self, other: &Self) -> bool {
        let mut unit = self.clone();
        unit.update_state_check(|spec| spec.overlaps = other.required_overlaps().to_vec());
        unit == *other
    }

    fn has_same_service(&self, other: &Self) -> bool {
        let is_run_by_other = |wanted: &ServiceSpec| {
            other
                .services()
                .any(|service| service.command == wanted.command && service.env == wanted.env)
        };
        self.broker == other.broker
            && self.server.pin == other.server.pin
            && self.database.pin == other.database.pin
            && self.services().all(is_run_by_other)
    }

    /// For an overlap, its pairs in order. For references with the keys in opposite orders, a
    /// repetition of the first.
    fn first_witness(&self) -> Option<WitnessRun> {
        use crate::checks::completion::limits::WITNESS_EVENTS;
        let references = self.state_check()?.references.clone();
        if self.is_overlap() {
            return Some(WitnessRun { references, schedule: self.schedule()?.without_hold() });
        }
        let reverses_keys = self.is_burst() && self.topology.partitions > 1 && self.has_one_topic();
        let events = self.workload.events;
        (reverses_keys && events as usize <= WITNESS_EVENTS).then(|| {
            let serial = Schedule::serial(&Vec::from_iter(1..=events));
            WitnessRun { references, schedule: serial.repetition([].into()) }
        })
    }

    fn has_one_topic(&self) -> bool {
        self.services().all(|service| service.topics.len() <= 1)
    }

    /// Only a redrive changes the order of such a unit.
    fn has_one_log(&self) -> bool {
        !self.semantics().has_per_message_acks
            && self.topology.partitions == 1
            && self.topology.dead_letter.is_none()
            && self.has_one_topic()
    }
}

impl Plan {
    /// Tells each subject the overlaps of its service and servers.
    pub(super) fn link_overlaps(&mut self) {
        let is_subject = |unit: &Unit| unit.role == UnitRole::Subject;
        let overlaps = self.units.iter().filter(|unit| is_subject(unit) && unit.is_overlap());
        let overlaps = Vec::from_iter(overlaps.cloned());
        for unit in self.units.iter_mut().filter(|unit| is_subject(unit) && !unit.is_overlap()) {
            if unit.may_need_witnesses() && !unit.has_one_log() {
                let related = overlaps.iter().filter(|overlap| overlap.has_same_service(unit));
                let ids = Vec::from_iter(related.map(|overlap| overlap.id.clone()));
                unit.update_state_check(|spec| spec.overlaps.clone_from(&ids));
            }
        }
    }

    /// Keeps the overlaps of these scenarios from running on behalf of other ones.
    pub(crate) fn unlink_overlaps(&mut self, scenarios: &[String]) {
        let cells = self.cells.iter().filter(|cell| scenarios.contains(&cell.scenario));
        let ids = Vec::from_iter(cells.map(|cell| &cell.subject));
        for unit in &mut self.units {
            unit.update_state_check(|spec| spec.overlaps.retain(|id| !ids.contains(&id)));
        }
    }

    /// Adds the witness runs that are likely to be needed, which saves a stage.
    pub(crate) fn add_first_witnesses(&mut self) {
        if self.units.iter().any(|unit| unit.is_overlap() || !unit.required_overlaps().is_empty()) {
            self.add_witnesses(&Vec::from_iter(self.units.iter().filter_map(Unit::first_witness)));
        }
    }

    pub(crate) fn add_witnesses(&mut self, runs: &[WitnessRun]) {
        for run in runs {
            if self.unit(&run.id()).is_none() {
                self.units.extend(self.witness_unit(run));
            }
        }
    }

    fn witness_unit(&self, run: &WitnessRun) -> Option<Unit> {
        let WitnessRun { references, schedule } = run;
        let reference = self.unit(references.first()?)?;
        let role = UnitRole::Witness { is_repetition: schedule.is_repetition };
        let mut unit = Unit { id: run.id(), role, records: None, ..reference.clone() };
        if schedule.is_repetition {
            unit.seed += 1;
        }
        unit.update_state_check(|spec| {
            // Like the second serial run, a repetition follows only the first.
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
