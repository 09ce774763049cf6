//! Programs that read each other's topics instead of the workload's.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::model::WorkerSpec;
use super::program::ServiceSpec;
use crate::names::Role;

/// A topic that a program reads besides the workload's.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ProgramSubscription")]
pub struct Subscription {
    /// Name of the topic.
    pub(crate) topic: String,
    /// The consumer group or subscription that must drain it. Omit it for a reader without one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) group: Option<String>,
}

impl WorkerSpec {
    /// Whether it is a consumer that reads only its program's `subscriptions`.
    pub(crate) fn is_downstream(&self) -> bool {
        self.role == Role::Consumer
            && self.destination.is_none()
            && self.program.as_ref().is_some_and(|service| !service.subscriptions.is_empty())
    }
}

/// The consumers whose `topics` do not include the workload's. That is the first topic of the first
/// consumer that no other program feeds.
pub(crate) fn with_own_topics<'a>(
    workers: impl IntoIterator<Item = (&'a String, &'a WorkerSpec)>,
) -> Vec<String> {
    let workers = Vec::from_iter(workers);
    let services = || workers.iter().filter_map(|(_, worker)| worker.program.as_ref());
    let is_fed = |service: &ServiceSpec| {
        let mut outputs = services().filter(|other| *other != service).flat_map(|one| &one.outputs);
        outputs.any(|output| service.topics.first() == Some(output))
    };
    let mut consumers: Vec<(&String, &ServiceSpec)> = Vec::new();
    for &(name, worker) in &workers {
        if worker.role == Role::Consumer && !worker.is_downstream() {
            consumers.extend(worker.program.as_ref().map(|service| (name, service)));
        }
    }
    let entry = consumers.iter().min_by_key(|(_, one)| (is_fed(one), one.topics.is_empty()));
    let source = entry.and_then(|&(_, service)| service.topics.first());
    consumers.retain(|(_, service)| {
        !service.topics.is_empty() && source.is_none_or(|topic| !service.topics.contains(topic))
    });
    consumers.into_iter().map(|(name, _)| name.clone()).collect()
}
