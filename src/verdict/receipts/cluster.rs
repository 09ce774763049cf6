//! Confirms the loss of nodes in a Pulsar cluster: the cluster named them as serving the topic,
//! each went down and came back, and the other nodes noticed in between.

use super::{Receipt, Stages, admin, restart};
use crate::checks::spec::restart::Takedown;
use crate::evidence::event::{ContainerState, FaultStage};

pub(super) fn has_lost_node(stages: &Stages<'_>) -> bool {
    lost_containers(stages).any(|container| container.pulsar_node().is_some())
}

pub(super) fn confirm_loss(how: Takedown, count: u32, stages: &Stages<'_>) -> Receipt {
    let is_down = |(_, stage): &(u64, &FaultStage)| matches!(stage, FaultStage::ServerDown { .. });
    let first_down = stages.iter().position(is_down).ok_or("no node was taken down")?;
    let (before, after) = stages.split_at(first_down);
    let selection = admin::outcome(before)?.ok_or("the topic's nodes were not read")?;
    let outages = confirm_outages(how, Some(count), stages)?;
    let reaction = admin::outcome(after)?.ok_or("the cluster's reaction was not read")?;
    Ok(format!("{selection}; {outages}; {reaction}"))
}

/// Confirms the outage of each node, on any broker. `count` is `None` for all nodes.
pub(super) fn confirm_outages(how: Takedown, count: Option<u32>, stages: &Stages<'_>) -> Receipt {
    let mut outages = Vec::new();
    for container in lost_containers(stages) {
        let mut own_stages = stages.to_vec();
        own_stages
            .retain(|(_, stage)| container_of(stage).is_none_or(|c| c.node == container.node));
        outages.push(restart::confirm_outage(container, how, &own_stages)?);
    }
    match count {
        Some(count) if outages.len() != count as usize => {
            Err(mismatch!("{} of {count} nodes were taken down", outages.len()))
        }
        _ => Ok(outages.join("; ")),
    }
}

fn lost_containers<'a>(stages: &Stages<'a>) -> impl Iterator<Item = &'a ContainerState> {
    stages.iter().filter_map(|&(_, stage)| match stage {
        FaultStage::ServerDown { then, .. } => Some(then),
        _ => None,
    })
}

fn container_of(stage: &FaultStage) -> Option<&ContainerState> {
    match stage {
        FaultStage::ServerDown { then: state, .. } | FaultStage::ServerBack { now: state, .. } => {
            Some(state)
        }
        _ => None,
    }
}
