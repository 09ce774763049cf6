//! Lets a backlog build up while a service is running, so that it gets all partitions in one fetch.

use std::time::{Duration, Instant};

use super::workers_in_role;
use crate::env::EnvError;
use crate::evidence::event::Process;
use crate::faults::target::{Proxy, Target};
use crate::names::{BrokerKind, Role};
use crate::run::context::{LOCAL_POLL_INTERVAL, UnitContext};
use crate::run::subjects::start_worker;
use crate::run::workload;
use crate::spec::cut::{NetworkFault, ServerRole};
use crate::wait::{self, PollOutcome};

/// Longer than the 500 ms for which a Kafka broker usually keeps a fetch waiting.
const FETCH_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the other instances may take after the first one has subscribed.
const INSTANCE_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs the producers among `workers` while no message is delivered, and removes them.
pub(super) async fn build_up(
    context: &UnitContext,
    workers: &mut Vec<String>,
) -> Result<(), EnvError> {
    wait_for_all_instances(context).await;
    // In a backlog, the service would choose the order of the topics.
    if workload::goes_topic_by_topic(&context.unit) {
        return Ok(());
    }
    let consumers = running_consumers(context);
    for consumer in &consumers {
        block_deliveries(context, consumer).await;
    }
    let is_producer = |name: &mut String| {
        context.unit.workers.get(name).is_some_and(|spec| spec.role == Role::Producer)
    };
    let mut producers = Vec::new();
    for worker in workers.extract_if(.., is_producer).collect::<Vec<_>>() {
        producers.extend(start_worker(context, &worker).await?);
    }
    for producer in &producers {
        context.wait_for_exit(producer, context.deadline().at()).await?;
    }
    for consumer in &consumers {
        context.heal(ServerRole::Broker, Some(consumer));
    }
    Ok(())
}

fn running_consumers(context: &UnitContext) -> Vec<Process> {
    let workers = workers_in_role(context, Role::Consumer);
    workers.flat_map(|worker| context.running_instances(worker)).collect()
}

/// Each instance must have its share of the partitions before the backlog arrives.
async fn wait_for_all_instances(context: &UnitContext) {
    let progress = context.progress();
    let deadline = Instant::now() + INSTANCE_TIMEOUT;
    let subscribed = wait::until("every instance", deadline, LOCAL_POLL_INTERVAL, || async {
        let mut workers = workers_in_role(context, Role::Consumer);
        let is_restarting = workers.any(|worker| progress.supervisor.is_restarting(worker));
        let are_ready = running_consumers(context).iter().all(|process| progress.is_ready(process));
        PollOutcome::when(are_ready && !is_restarting, String::new)
    });
    // An instance may stand by on purpose, as with leader election.
    let _ = subscribed.await;
    context.deadline.note_progress();
}

async fn block_deliveries(context: &UnitContext, consumer: &Process) {
    if context.unit.broker == BrokerKind::Pulsar {
        return context.cut(ServerRole::Broker, Some(consumer), NetworkFault::SilentToWorker);
    }
    // A fetch that is already waiting would return the first partition alone. It has ended when the
    // consumer sends the next one, which is blocked.
    context.cut(ServerRole::Broker, Some(consumer), NetworkFault::SilentToServer);
    let consumption = &context.progress().supervisor.consumption;
    let earlier_fetches = consumption.fetch_count(consumer);
    let deadline = Instant::now() + FETCH_TIMEOUT;
    let blocked = wait::until("the next fetch", deadline, LOCAL_POLL_INTERVAL, || async {
        PollOutcome::when(consumption.fetch_count(consumer) > earlier_fetches, String::new)
    });
    // With longer fetches, the backlog arrives in two parts.
    let _ = blocked.await;
}
