//! Units in which several services pass events to each other. Only the consumers of the workload's
//! topic keep a destination; the others are described by their subscriptions.

use std::collections::BTreeMap;

use super::Unit;
use crate::suite::definition::model::{Topology, WorkerSpec};
use crate::suite::definition::pipeline::{Subscription, with_own_topics};
use crate::suite::definition::program::{ServiceSpec, fill_placeholders};

impl Unit {
    pub(crate) fn is_pipeline(&self) -> bool {
        self.has_several_compose_services() || self.workers.values().any(WorkerSpec::is_downstream)
    }

    pub(crate) fn has_several_compose_services(&self) -> bool {
        let specs = self.services().filter_map(|service| service.compose.as_ref());
        let mut names = specs.map(|spec| &spec.service);
        names.next().is_some_and(|first| names.any(|other| other != first))
    }

    /// Each subscription, with the name of its worker.
    pub(crate) fn subscriptions(&self) -> Vec<(&String, &Subscription)> {
        let mut all = Vec::new();
        for (name, worker) in &self.workers {
            let own = worker.program.iter().flat_map(|program| &program.subscriptions);
            all.extend(own.map(|subscription| (name, subscription)));
        }
        all
    }

    /// Whether a service gets events from several topics, which have no order among them.
    pub(crate) fn joins_topics(&self) -> bool {
        let is_written = |topic: &String| self.services().any(|one| one.outputs.contains(topic));
        self.workers.values().any(|worker| {
            let subscriptions = worker.program.iter().flat_map(|service| &service.subscriptions);
            let inputs = subscriptions.filter(|one| is_written(&one.topic)).count();
            inputs + usize::from(worker.destination.is_some()) > 1
        })
    }

    /// The setting that names the DLQ of the workload's topic.
    pub(crate) fn source_dlq(&self) -> Option<&String> {
        self.source_services().find_map(|service| service.dlq.as_ref())
    }

    /// The programs whose settings describe the workload and its topic.
    pub(crate) fn source_services(&self) -> impl Iterator<Item = &ServiceSpec> {
        let workers = self.workers.values().filter(|worker| !worker.is_downstream());
        workers.filter_map(|worker| worker.program.as_ref())
    }

    /// The DLQs of the downstream consumers.
    pub(crate) fn further_dlqs(&self) -> Vec<&String> {
        let in_topology = self.source_dlq();
        let downstream = self.workers.values().filter(|worker| worker.is_downstream());
        let services = downstream.filter_map(|worker| worker.program.as_ref());
        let mut dlqs = Vec::from_iter(services.filter_map(|service| service.dlq.as_ref()));
        dlqs.retain(|dlq| Some(*dlq) != in_topology);
        dlqs.sort();
        dlqs.dedup();
        dlqs
    }
}

/// Turns the `topics` of each consumer that does not read the workload into subscriptions.
pub(super) fn separate_downstream(
    workers: &mut BTreeMap<String, WorkerSpec>,
    topology: &mut Topology,
) {
    for name in with_own_topics(workers.iter()) {
        let Some(worker) = workers.get_mut(&name) else { continue };
        let Some(destination) = worker.destination.take() else { continue };
        if let Some(program) = &mut worker.program {
            subscribe_to_own_topics(program, &destination);
        }
        if workers.values().all(|other| other.destination.as_ref() != Some(&destination)) {
            topology.destinations.remove(&destination);
        }
    }
}

fn subscribe_to_own_topics(service: &mut ServiceSpec, destination: &str) {
    let group = service.group.get_or_insert_with(|| destination.to_owned()).clone();
    let mut topics = std::mem::take(&mut service.topics);
    let own_names = [("topic", topics[0].as_str()), ("group", group.as_str())];
    for name in service.dlq.iter_mut().chain(&mut service.retry_topic) {
        *name = fill_placeholders(name, &own_names);
    }
    topics.extend(service.retry_topic.take());
    let subscribe = |topic| Subscription { topic, group: Some(group.clone()) };
    service.subscriptions.splice(..0, topics.into_iter().map(subscribe));
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn separated(programs: [(&str, Value); 2]) -> (BTreeMap<String, WorkerSpec>, Vec<String>) {
        let mut workers = json!({});
        let mut topology = json!({"partitions": 1, "destinations": {}});
        for (name, program) in programs {
            workers[name] = json!({"role": "consumer", "destination": name, "program": program});
            topology["destinations"][name] = json!({"subscription": "shared"});
        }
        let mut workers = serde_json::from_value(workers).expect("workers");
        let mut topology: Topology = serde_json::from_value(topology).expect("a topology");
        separate_downstream(&mut workers, &mut topology);
        (workers, topology.destinations.into_keys().collect())
    }

    #[test]
    fn the_reader_of_an_output_gets_its_own_topic_group_and_dlq() {
        for topics in [json!(["orders"]), json!([])] {
            let (workers, destinations) = separated([
                ("archive", json!({"topics": ["invoices"], "dlq": "{topic}-{group}-dlq"})),
                ("billing", json!({"topics": topics, "outputs": ["invoices"]})),
            ]);
            assert_eq!(destinations, ["billing"]);
            assert!(workers["archive"].is_downstream());
            let archive = &json!(workers)["archive"]["program"];
            assert_eq!(archive["dlq"], "invoices-archive-dlq");
            let expected = json!([{"topic": "invoices", "group": "archive"}]);
            assert_eq!(archive["subscriptions"], expected);
        }
    }

    #[test]
    fn two_readers_of_the_workload_keep_their_destinations() {
        for topics in [json!(["orders"]), json!([]), json!(["orders", "refunds"])] {
            let programs = [
                ("archive", json!({"topics": topics})),
                ("billing", json!({"topics": ["orders"]})),
            ];
            assert_eq!(separated(programs).1, ["archive", "billing"]);
        }
    }
}
