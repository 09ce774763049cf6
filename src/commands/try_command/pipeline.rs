//! The services that `try` tests together, and the workers that they become.

use std::collections::BTreeSet;

use super::description::{REDRIVER, Service};
use crate::commands::generated::scenario::{PRODUCER, worker};
use crate::names::Role;
use crate::suite::definition::model::WorkerSpec;
use crate::suite::definition::program::ServiceSpec;

/// The workers that scenarios add.
const RESERVED_NAMES: [&str; 5] =
    [PRODUCER, REDRIVER, "second-producer", "third-producer", "broken"];
/// Leaves room for a suffix within the length of an id.
const MAX_NAME_LENGTH: usize = 40;

/// A service of a pipeline, other than the one that gets the workload.
#[derive(Debug, Clone)]
pub(crate) struct Member {
    pub name: &'static str,
    pub program: ServiceSpec,
}

/// Where a worker gets its events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Intake {
    /// The workload's topic.
    Source,
    Requests,
    /// The topics of other services.
    Subscriptions,
    /// An outbox, the calls of another service, stdin or the DLQ.
    Other,
}

impl Member {
    /// The service as a worker. It counts as a relay until it is seen to consume.
    pub(super) fn worker(&self) -> WorkerSpec {
        let role = if self.program.subscriptions.is_empty() { Role::Relay } else { Role::Consumer };
        WorkerSpec { program: Some(self.program.clone()), ..worker(role) }
    }
}

impl Service {
    /// Adds further services of the consumer's Compose project, with the settings in `shared`.
    pub(crate) fn with_others(mut self, names: &[String], shared: &ServiceSpec) -> Self {
        let Some(compose) = shared.compose.as_ref().filter(|_| !names.is_empty()) else {
            return self;
        };
        let mut taken = BTreeSet::from(RESERVED_NAMES);
        self.entry = worker_name(&compose.service, &mut taken);
        for name in names {
            let mut compose = compose.clone();
            compose.service.clone_from(name);
            let program = ServiceSpec { compose: Some(compose), ..shared.clone() };
            self.others.push(Member { name: worker_name(name, &mut taken), program });
        }
        self
    }

    pub(super) fn is_pipeline(&self) -> bool {
        !self.others.is_empty()
    }

    /// Each service with the name of its worker. The entry is the first.
    pub(super) fn members(&self) -> impl Iterator<Item = (&'static str, &ServiceSpec)> {
        let others = self.others.iter().map(|member| (member.name, &member.program));
        [(self.entry, &self.consumer)].into_iter().chain(others)
    }

    pub(super) fn intake_of(&self, worker: &str) -> Intake {
        let mut consumers = self.members().filter(|(_, program)| !program.subscriptions.is_empty());
        match worker == self.entry {
            true if self.takes_requests() => Intake::Requests,
            true => Intake::Source,
            false if consumers.any(|(name, _)| name == worker) => Intake::Subscriptions,
            false => Intake::Other,
        }
    }

    /// The topics that a service writes and a service reads.
    pub(super) fn inner_topics(&self) -> BTreeSet<&String> {
        let subscriptions = self.members().flat_map(|(_, program)| &program.subscriptions);
        let topics = subscriptions.map(|subscription| &subscription.topic);
        topics.filter(|topic| self.consumer.outputs.contains(topic)).collect()
    }
}

/// The id that is closest to the name of a Compose service.
fn worker_name(service: &str, taken: &mut BTreeSet<&'static str>) -> &'static str {
    let to_id_char = |c: char| if c.is_ascii_alphanumeric() || c == '_' { c } else { '-' };
    let mut name: String = service.chars().map(to_id_char).take(MAX_NAME_LENGTH).collect();
    name.make_ascii_lowercase();
    if !name.starts_with(|c: char| c.is_ascii_lowercase()) {
        name.insert_str(0, "service-");
    }
    // `worker-2` would be the second instance of `worker`.
    if let Some((stem, number)) = name.rsplit_once('-')
        && number.parse::<u32>().is_ok()
    {
        name = format!("{stem}_{number}");
    }
    while taken.contains(name.as_str()) {
        name.push_str("-service");
    }
    // Generated scenarios have static worker names, and a run makes only these few.
    let name: &'static str = name.leak();
    taken.insert(name);
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_worker_keeps_the_name_of_its_service_unless_that_is_taken_or_no_id() {
        let mut taken = BTreeSet::from(RESERVED_NAMES);
        for (service, expected) in [
            ("relay", "relay"),
            ("producer", "producer-service"),
            ("Orders.API", "orders-api"),
            ("orders-api", "orders-api-service"),
            ("worker-2", "worker_2"),
            ("3ds", "service-3ds"),
        ] {
            assert_eq!(worker_name(service, &mut taken), expected);
        }
    }
}
