//! Runs a generated suite on an existing cluster, and refuses a service that cannot run there.

use super::Workspace;
use crate::commands::planning::RunnablePlan;
use crate::commands::planning::cluster::{ClusterRefusal, ExistingCluster, Reason};
use crate::names::BrokerKind;
use crate::plan::{Plan, Unit};
use crate::suite::definition::program::ServiceSpec;

impl Workspace {
    /// Sets or removes the cluster. `broker` is that of the service.
    pub(crate) fn with_cluster(
        self,
        path: Option<&str>,
        broker: BrokerKind,
    ) -> Result<Self, ClusterRefusal> {
        let cluster = path.map(ExistingCluster::read).transpose()?;
        if let Some(cluster) = &cluster {
            if cluster.broker != broker {
                let reason = Reason::OtherBroker { declared: cluster.broker, given: broker };
                return Err(cluster.refuse(reason));
            }
            cluster.check_pins(&self.pins)?;
        }
        Ok(Self { cluster, ..self })
    }

    /// Moves a plan of [`Self::request`] to the cluster, if there is one. Without this step, the
    /// plan would start a broker of the cluster's version.
    pub(crate) fn apply_cluster(
        &self,
        mut runnable: RunnablePlan,
    ) -> Result<RunnablePlan, ClusterRefusal> {
        let Some(cluster) = &self.cluster else { return Ok(runnable) };
        cluster.check_pins(&self.pins)?;
        let refusal = runnable.plan.units.iter().flat_map(Unit::services).find_map(refuse_names);
        if let Some(reason) = refusal {
            return Err(cluster.refuse(reason));
        }
        runnable.plan = cluster.restrict(runnable.plan);
        match reason_to_run_nothing(&runnable.plan) {
            Some(reason) => Err(cluster.refuse(Reason::Unsupported(reason.to_owned()))),
            None => Ok(runnable),
        }
    }
}

/// The name was either given or discovered.
fn refuse_names(service: &ServiceSpec) -> Option<Reason> {
    let topic = service.fixed_topic().map(|topic| Reason::FixedTopic(topic.to_owned()));
    topic.or_else(|| service.fixed_group().map(|group| Reason::FixedGroup(group.to_owned())))
}

/// `None` if any cell is supported.
fn reason_to_run_nothing(plan: &Plan) -> Option<&str> {
    let lack = plan.cells.first()?.unsupported.as_ref()?;
    plan.cells.iter().all(|cell| cell.unsupported.is_some()).then_some(lack.reason.as_str())
}
