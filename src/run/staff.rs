//! Staff: starts worker processes for a unit, with everything that a `Start` has to say.
//! A worker's name in the scenario comes in; live processes, armed and recorded, come out.
//! It must never hand a worker an address that is not a link.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::{Arc, PoisonError};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::context::UnitContext;
use super::{feed, outbox, program, workload};
use crate::env::EnvError;
use crate::env::ledger::outbox::table;
use crate::evidence::event::{Event, Process};
use crate::evidence::secrets::resolve;
use crate::faults::{EventRef, FaultSpec};
use crate::names::{BrokerKind, Properties, Role};
use crate::suite::handler::rules_of;
use crate::suite::model::{SubscriptionType, WorkerSpec};
use crate::suite::vocabulary::WITHOUT_DATABASE;
use crate::workers::live::{Hearing, LiveWorker};
use crate::workers::protocol::{
    Armed, BehaviourRule, BehaviourTable, BrokerAddress, DatabaseAddress, DeadLetter, Outbox,
    ProviderAddress, Redrive, Source, Start, Target, ToWorker, WorkItem, claims_max,
};

/// Starts all processes of a worker of the scenario.
///
/// # Errors
/// When the scenario has no such worker or a process cannot be started.
pub async fn start_worker(stage: &UnitContext, name: &str) -> Result<Vec<Process>, EnvError> {
    let spec = spec(stage, name)?;
    stage.board.programs.supervised.lock().await.insert(name.to_owned());
    let mut started = Vec::new();
    for ordinal in 1..=spec.count {
        let worker = if spec.count == 1 { name.to_owned() } else { format!("{name}-{ordinal}") };
        let process = Process { worker, incarnation: stage.next_incarnation(name, ordinal) };
        start_process(stage, name, process.clone()).await?;
        started.push(process);
    }
    Ok(started)
}

/// Starts one process of a worker of the scenario.
///
/// # Errors
/// When it cannot be started.
pub async fn start_process(
    stage: &UnitContext,
    name: &str,
    process: Process,
) -> Result<(), EnvError> {
    let spec = spec(stage, name)?;
    let log = log_of(stage, &process);
    let is_alone =
        stage.running_processes().iter().all(|live| stage.role(&live.process) != Some(spec.role));
    if stage.unit.state().is_some() && is_alone {
        super::handover::evict(stage, name).await;
    }
    stage.board.programs.note_progress();
    let (program, claims_max) = match &spec.program {
        Some(own) => (program::command(stage, spec, own, &process).await?, None),
        None => {
            let program = stage.worker_build(spec).program.clone();
            (program, Some(claims_max(&stage.unit.limits)))
        }
    };
    let mut start = spec.program.is_none().then(|| start_message(stage, name, spec, &process));
    for value in start.iter_mut().flat_map(|start| start.options.values_mut()) {
        *value = resolve(value).map_err(|why| EnvError::new(format!("worker {name}"), why))?;
    }
    let hearing = Hearing { said: stage.said.clone(), claims_max, log: &log };
    let started_as = |pid| {
        stage.recorder.record(Event::WorkerStarted {
            process: process.clone(),
            pid,
            role: spec.role,
            pattern: spec.pattern.clone().unwrap_or_default(),
        });
        if spec.program.is_none() {
            stage.board.expect_hello(process.clone());
        }
    };
    let mut worker = LiveWorker::start(
        &stage.spawner,
        program,
        process.clone(),
        &stage.mark,
        hearing,
        started_as,
    )
    .await?;
    if spec.program.is_some() && spec.role == Role::Producer {
        for item in workload(stage, name, spec, &process) {
            let value = STANDARD.decode(item.payload).unwrap_or_default();
            worker.say(String::from_utf8_lossy(&value).replace('\n', " "));
        }
        worker.close_input();
    }
    let worker = Arc::new(worker);
    // It is known before it learns what to do, so that whatever it says can be answered.
    stage.live.lock().unwrap_or_else(PoisonError::into_inner).insert(process, Arc::clone(&worker));
    match start.map(Box::new) {
        Some(start) if feed::streams_to(stage, spec) => {
            worker.send(&ToWorker::StartStreamed(start));
            stage.board.feed.join(worker);
        }
        Some(start) => worker.send(&ToWorker::Start(start)),
        None => {}
    }
    Ok(())
}

/// The file with the redacted stderr of a process.
pub(super) fn log_of(stage: &UnitContext, process: &Process) -> PathBuf {
    stage.logs.join(format!("{}-{}.stderr", process.worker, process.incarnation))
}

fn spec<'a>(stage: &'a UnitContext, name: &str) -> Result<&'a WorkerSpec, EnvError> {
    stage.unit.workers.get(name).ok_or_else(|| {
        EnvError::new(format!("worker {name}"), "not defined under `workers` in the scenario")
    })
}

fn start_message(stage: &UnitContext, name: &str, spec: &WorkerSpec, process: &Process) -> Start {
    let destination = spec
        .destination
        .clone()
        .or_else(|| stage.unit.topology.destinations.keys().next().cloned())
        .unwrap_or_default();
    Start {
        // The database shows this name, so it says whose unit it is.
        worker: format!("{}.{}", stage.short, process.worker),
        incarnation: process.incarnation,
        role: spec.role,
        pattern: spec.pattern.clone(),
        broker: BrokerAddress { kind: stage.unit.broker, url: broker_url(stage) },
        database: needs_database(spec).then(|| DatabaseAddress {
            url: stage.ledger.worker_url(stage.database.first().link.port()),
            schema: stage.ledger.schema().to_owned(),
        }),
        provider: provider(stage, spec),
        source: source(stage, spec, &destination),
        target: target(stage, spec),
        dead_letter: spec.dead_letter.as_ref().map(|letter| DeadLetter {
            topic: stage.names.dead_letter.clone(),
            mode: letter.mode,
            max_deliveries: letter.max_deliveries,
            on_failure: letter.on_failure,
        }),
        options: options(stage, spec, process),
        behaviour: behaviour(stage, spec),
        armed: armed(stage, name),
        workload: workload(stage, name, spec, process),
        redrive: spec.redrive.as_ref().map(|redrive| Redrive {
            id: workload::REDRIVE_ID.to_owned(),
            pilot: redrive.pilot,
            rate_per_s: redrive.rate_per_s,
        }),
        outbox: outbox::of(stage, name).map(|of| Outbox { table: table(of) }),
    }
}

/// A worker that has no memory of its own counts failures in its process, which is wrong.
fn needs_database(spec: &WorkerSpec) -> bool {
    spec.role != Role::Producer && spec.pattern.as_deref() != Some(WITHOUT_DATABASE)
}

fn workload(
    stage: &UnitContext,
    name: &str,
    spec: &WorkerSpec,
    process: &Process,
) -> Vec<WorkItem> {
    let all = || -> Vec<WorkItem> {
        let last = feed::plan_rest(stage);
        let publishes = workload::publishes(&stage.unit, spec.publishes.as_ref());
        publishes.take_while(|own| own.0 <= last).map(|(_, _, item)| item).collect()
    };
    match spec.role {
        Role::Producer if feed::streams_to(stage, spec) => Vec::new(),
        Role::Producer => all(),
        Role::Application => outbox::requests(stage, name, process, all()),
        Role::Consumer | Role::Redriver | Role::Reconciler | Role::Relay => Vec::new(),
    }
}

pub(super) fn broker_url(stage: &UnitContext) -> String {
    let port = stage.server.first().link.port();
    match stage.unit.broker {
        BrokerKind::Kafka => format!("127.0.0.1:{port}"),
        BrokerKind::Pulsar => format!("pulsar://127.0.0.1:{port}"),
    }
}

fn provider(stage: &UnitContext, spec: &WorkerSpec) -> Option<ProviderAddress> {
    let provider = stage.provider.as_ref().filter(|_| spec.role == Role::Consumer)?;
    Some(ProviderAddress { address: format!("127.0.0.1:{}", provider.port()) })
}

fn source(stage: &UnitContext, spec: &WorkerSpec, destination: &str) -> Option<Source> {
    let declared = stage.unit.topology.destinations.get(destination);
    let subscription_type = match (stage.unit.broker, spec.role) {
        (BrokerKind::Kafka, _) if stage.unit.topology.is_shared_out(spec) => {
            Some(SubscriptionType::ShareGroup)
        }
        (BrokerKind::Kafka, _) => None,
        (BrokerKind::Pulsar, Role::Redriver) => Some(SubscriptionType::Shared),
        (BrokerKind::Pulsar, _) => declared.map(|declared| declared.subscription),
    };
    let (topic, subscription) = match spec.role {
        Role::Producer | Role::Reconciler | Role::Application | Role::Relay => return None,
        Role::Consumer => (&stage.names.source, stage.names.destinations.get(destination)?),
        Role::Redriver => (&stage.names.dead_letter, &stage.names.redriver),
    };
    Some(Source {
        topic: topic.clone(),
        subscription: subscription.clone(),
        subscription_type,
        destination: destination.to_owned(),
    })
}

fn target(stage: &UnitContext, spec: &WorkerSpec) -> Option<Target> {
    match spec.role {
        Role::Consumer | Role::Reconciler => None,
        Role::Producer | Role::Redriver | Role::Application | Role::Relay => {
            Some(Target { topic: stage.names.source.clone() })
        }
    }
}

/// The unit's options for this broker; `{worker}` stands for the process's own name.
fn options(stage: &UnitContext, spec: &WorkerSpec, process: &Process) -> Properties {
    let own = format!("{}.{}", stage.short, process.worker);
    spec.options
        .get(&stage.unit.broker)
        .map(|options| {
            options
                .iter()
                .map(|(name, value)| (name.clone(), value.replace("{worker}", &own)))
                .collect()
        })
        .unwrap_or_default()
}

fn behaviour(stage: &UnitContext, spec: &WorkerSpec) -> BehaviourTable {
    let workload = &stage.unit.workload;
    let rules = |ordinal| rules_of(&spec.handler, ordinal, workload).map(BehaviourRule::of);
    let selected: BTreeSet<u32> =
        spec.handler.iter().flat_map(|rule| rule.of.ordinals(workload, workload.events)).collect();
    let events = selected
        .into_iter()
        .flat_map(|ordinal| {
            let ids = workload::ids(&stage.unit, ordinal).into_iter();
            ids.map(move |id| (id, rules(ordinal).collect::<Vec<_>>()))
        })
        .filter(|(_, rules)| !rules.is_empty())
        .collect();
    BehaviourTable { events }
}

/// Points that faults still wait for at this worker.
fn armed(stage: &UnitContext, name: &str) -> Vec<Armed> {
    stage
        .unit
        .faults
        .iter()
        .filter(|fault| match fault {
            // The others are still waited for.
            FaultSpec::Barrier(_) => !stage.board.is_fault_finished(fault.id()),
            _ => !stage.board.is_triggered(fault.id()),
        })
        .filter_map(|fault| fault.hold_of(name))
        .map(|trigger| Armed {
            point: trigger.point.armed_as(),
            event: match trigger.event {
                EventRef::Ordinal(ordinal) => Some(workload::event_id(ordinal)),
                EventRef::Arrival(_) => None,
            },
            delivery: None,
        })
        .collect()
}
