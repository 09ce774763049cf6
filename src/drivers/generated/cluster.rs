//! Runs a generated suite on an existing cluster, and refuses a service that cannot run there.

use super::Workspace;
use crate::drivers::planning::RunnablePlan;
use crate::drivers::planning::cluster::ExistingCluster;
use crate::names::BrokerKind;
use crate::plan::{Plan, Unit};
use crate::suite::program::ProgramSpec;

impl Workspace {
    /// Sets or removes the cluster. `broker` is that of the service.
    pub(crate) fn with_cluster(
        self,
        path: Option<&str>,
        broker: BrokerKind,
    ) -> Result<Self, String> {
        let cluster = path.map(ExistingCluster::read).transpose()?;
        if let Some(cluster) = &cluster {
            if cluster.broker != broker {
                let problem = format!("its broker is {}; remove --broker {broker}", cluster.broker);
                return Err(cluster.error(&problem));
            }
            cluster.check_pins(&self.pins)?;
        }
        Ok(Self { cluster, ..self })
    }

    /// Moves a plan of [`Self::request`] to the cluster, if there is one. Without this step, the
    /// plan would start a broker of the cluster's version.
    pub(in crate::drivers) fn apply_cluster(
        &self,
        mut runnable: RunnablePlan,
    ) -> Result<RunnablePlan, String> {
        let Some(cluster) = &self.cluster else { return Ok(runnable) };
        cluster.check_pins(&self.pins)?;
        let refusal = runnable.plan.units.iter().flat_map(Unit::programs).find_map(refuse_names);
        if let Some(problem) = refusal {
            return Err(cluster.error(&problem));
        }
        runnable.plan = cluster.restrict(runnable.plan);
        match reason_to_run_nothing(&runnable.plan) {
            Some(reason) => Err(cluster.error(&format!("no scenario can run: {reason}"))),
            None => Ok(runnable),
        }
    }
}

/// The name was either given or discovered.
fn refuse_names(program: &ProgramSpec) -> Option<String> {
    let (subject, fix) = match (program.fixed_topic(), program.fixed_group()) {
        (Some(topic), _) => (
            format!("topic {topic}"),
            "let the service read its topics from $TOPIC and $DLQ, and name further ones like \
             `{topic}.out`",
        ),
        (None, Some(group)) => {
            (format!("group {group}"), "let the service read it from $GROUP, and pass no --group")
        }
        (None, None) => return None,
    };
    Some(format!("the fixed {subject} could be a real one on this cluster: {fix}"))
}

/// `None` if any cell is supported.
fn reason_to_run_nothing(plan: &Plan) -> Option<&str> {
    let lack = plan.cells.first()?.unsupported.as_ref()?;
    plan.cells.iter().all(|cell| cell.unsupported.is_some()).then_some(lack.reason.as_str())
}
