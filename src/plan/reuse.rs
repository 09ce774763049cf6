//! Lets fault-free runs that have ended replace those that differ only in their DLQ and retry
//! topics. The caller must know that the service did not write to those topics.

use super::attempts::family_of;
use super::{Plan, Unit};
use crate::names::identity::UnitId;

impl Unit {
    /// Whether this first fault-free run is `planned`, apart from the error topics.
    pub(crate) fn can_replace(&self, planned: &Self) -> bool {
        // A poison message must reach the DLQ, and the others have more fault-free runs or DLQs.
        if !self.workload.poison.is_empty() || self.takes_requests() || self.is_pipeline() {
            return false;
        }
        let mut unit = self.clone();
        unit.copy_error_topics(planned);
        let is_discovery = planned.state_check().is_some_and(|spec| spec.is_discovery);
        unit.update_state_check(|spec| spec.is_discovery = is_discovery);
        self.declared_source() == planned.declared_source()
            && unit.leases() == planned.leases()
            && unit.topology == planned.topology
            && unit.workload == planned.workload
            && unit.workers == planned.workers
            && unit.checks == planned.checks
            && unit.limits == planned.limits
    }

    fn declared_source(&self) -> &str {
        self.services().find_map(|service| service.topics.first()).map_or("{topic}", String::as_str)
    }

    fn copy_error_topics(&mut self, model: &Self) {
        self.topology.dead_letter.clone_from(&model.topology.dead_letter);
        self.scope.redriver.clone_from(&model.scope.redriver);
        for (name, worker) in &mut self.workers {
            let declared = model.workers.get(name).and_then(|other| other.program.as_ref());
            if let Some((service, declared)) = worker.program.as_mut().zip(declared) {
                service.dlq.clone_from(&declared.dlq);
                service.retry_topic.clone_from(&declared.retry_topic);
                // Further retry topics are among the inputs.
                service.topics.clone_from(&declared.topics);
            }
        }
    }
}

impl Plan {
    /// Gives the family of `planned` the ids of the family of `earlier_id`.
    pub(crate) fn replace_family(&mut self, planned: &Unit, earlier_id: &str) {
        let planned_family = family_of(&planned.id);
        let earlier_family = family_of(earlier_id);
        let rename = |id: &mut String| {
            if family_of(id) == planned_family {
                *id = UnitId::parse(id).in_family(earlier_family);
            }
        };
        for cell in &mut self.cells {
            cell.rename_units(&rename);
        }
        for unit in &mut self.units {
            unit.rename(&rename);
            // A witness run, a further burst or a second attempt is a copy of an earlier run, but
            // may meet an error.
            if UnitId::parse(&unit.id).descends_from(earlier_family) {
                unit.copy_error_topics(planned);
            }
        }
    }
}
