//! Computes the waits that configured timers, such as session timeouts and retry backoff, force on
//! a unit however fast the machine is. They come from settings, for comparison with measured times.

use serde::{Deserialize, Serialize};

use crate::checks::spec::FaultSpec;
use crate::checks::spec::duration::DurationSpec;
use crate::checks::spec::freeze::FreezeSpec;
use crate::checks::spec::kill::{AfterKill, KillSpec};
use crate::checks::spec::restart::RestartSpec;
use crate::checks::spec::script::Script;
use crate::checks::spec::stall::{StallEnd, StallSpec};
use crate::names::{BrokerKind, Role};
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::definition::handler::{HandlerAction, HandlerRule, first_rule_per_event};
use crate::suite::definition::model::{Phase, PhaseEndCondition, Topology, WorkerSpec, Workload};
use crate::suite::definition::program::DEFAULT_PUBLISH_TIMEOUT_S;
use crate::suite::definition::vocabulary::{RECORD_LOCK_SETTING, ack_timeout_option};
use crate::suite::validation::lint::MAX_HANDLER_RULES;

/// A wait that a configured timer forces.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ComputedWait {
    /// A description of the wait, for reports.
    pub what: String,
    pub ms: u64,
}

/// librdkafka's defaults (CONFIGURATION.md) for options that a suite does not set.
const KAFKA_DEFAULTS: &[(&str, u64)] = &[
    ("session.timeout.ms", 45_000),
    ("producer.message.timeout.ms", 300_000),
    ("producer.topic.metadata.propagation.max.ms", 30_000),
];

/// The reference workers' default wait after a failure (`docs/worker-protocol.md`, section 9).
const DEFAULT_BACKOFF_MS: u64 = 50;

impl WorkerSpec {
    pub(crate) fn option(&self, broker: BrokerKind, name: &str) -> Option<&String> {
        self.options.get(&broker)?.get(name)
    }
}

/// A worker's option in milliseconds, or the client's default if that is known.
pub(crate) fn option_ms(worker: &WorkerSpec, broker: BrokerKind, name: &str) -> Option<u64> {
    match worker.option(broker, name) {
        Some(value) => value.trim().parse().ok(),
        None if broker == BrokerKind::Kafka => {
            KAFKA_DEFAULTS.iter().find(|(option, _)| *option == name).map(|(_, ms)| *ms)
        }
        None => None,
    }
}

/// The setting, and its value in milliseconds, after which a message that the worker has not
/// acknowledged is redelivered to another consumer.
pub(crate) fn redelivery_timeout_of(
    topology: &Topology,
    worker: &WorkerSpec,
    broker: BrokerKind,
) -> Option<(&'static str, u64)> {
    if topology.uses_share_group(worker) {
        return Some((RECORD_LOCK_SETTING.0, topology.record_lock_ms(worker)?));
    }
    let name = ack_timeout_option(broker);
    Some((name, option_ms(worker, broker, name)?))
}

/// The waits of a scenario: first those of its faults, then of its phases, then of its workers.
pub(crate) fn compute_waits(
    scenario: &EffectiveScenario,
    broker: BrokerKind,
    phases: &[Phase],
    workload: &Workload,
) -> Vec<ComputedWait> {
    let mut waits: Vec<ComputedWait> =
        scenario.faults.iter().filter_map(|fault| fault_wait(scenario, broker, fault)).collect();
    if phases.iter().any(|phase| phase.until == PhaseEndCondition::DeadLetterRefused) {
        waits.extend(dlq_rejection_wait(scenario, broker));
    }
    for (name, worker) in &scenario.workers {
        waits.extend(backoff_wait(name, worker, broker, workload));
        let ack_timeout_ms =
            redelivery_timeout_of(&scenario.topology, worker, broker).map(|(_, ms)| ms);
        waits.extend(slow_handler_wait(name, worker, ack_timeout_ms, workload));
    }
    let script_ms = workload.script.as_ref().map_or(0, Script::wait_steps_ms);
    if script_ms > 0 {
        waits.push(ComputedWait { what: String::from("script: its `wait` steps"), ms: script_ms });
    }
    waits
}

fn fault_wait(
    scenario: &EffectiveScenario,
    broker: BrokerKind,
    fault: &FaultSpec,
) -> Option<ComputedWait> {
    let outage =
        |duration: DurationSpec, what| duration.to_millis(None).map(|ms| ComputedWait { what, ms });
    let target = fault.failpoint().and_then(|trigger| scenario.workers.get(&trigger.worker));
    match fault {
        FaultSpec::Cut(spec) => {
            outage(spec.lasts, format!("network fault {}: time until it is healed", spec.id))
        }
        FaultSpec::Outage(spec) => outage(spec.lasts, format!("outage {}: its duration", spec.id)),
        FaultSpec::Http(spec) => outage(spec.lasts?, format!("http {}: its duration", spec.id)),
        FaultSpec::Interaction(spec) => {
            outage(spec.lasts?, format!("interaction {}: its duration", spec.id))
        }
        FaultSpec::Restart(RestartSpec { id, down_for, .. }) => {
            outage(*down_for, format!("restart {id}: server downtime"))
        }
        FaultSpec::Swap(spec) => {
            outage(spec.down_for, format!("swap {}: downtime between versions", spec.id))
        }
        FaultSpec::Stall(StallSpec { id, until, .. })
        | FaultSpec::Freeze(FreezeSpec { id, until, .. }) => {
            stall_wait(id, until, redelivery_timeout_of(&scenario.topology, target?, broker))
        }
        FaultSpec::Kill(spec) => kill_wait(scenario, broker, spec, target?),
        _ => None,
    }
}

fn stall_wait(id: &str, until: &StallEnd, timeout: Option<(&str, u64)>) -> Option<ComputedWait> {
    let (description, ms) = match until {
        StallEnd::ReceivedElsewhere => {
            let (option, timeout_ms) = timeout?;
            (format!("{option} until redelivery to another consumer"), timeout_ms)
        }
        StallEnd::PercentOfAckTimeout(percent) => {
            let (option, timeout_ms) = timeout?;
            let stall_ms = timeout_ms.saturating_mul(u64::from(*percent)) / 100;
            (format!("{percent} percent of {option}"), stall_ms)
        }
        StallEnd::AfterMs(ms) => (format!("{ms} ms"), u64::from(*ms)),
        // These stalls end with the scenario's progress, not with a timer.
        StallEnd::AnotherAtWork | StallEnd::Phase(_) => return None,
    };
    Some(ComputedWait { what: format!("stall {id}: {description}"), ms })
}

/// How long Kafka takes to give the messages of a killed consumer to another process.
fn kill_wait(
    scenario: &EffectiveScenario,
    broker: BrokerKind,
    kill: &KillSpec,
    target: &WorkerSpec,
) -> Option<ComputedWait> {
    // A worker that only publishes is not a group member.
    if broker != BrokerKind::Kafka || target.role.publishes() {
        return None;
    }
    // No process is left to wait for the messages.
    if kill.then == AfterKill::StayDead && !has_other_consumers(scenario, &kill.when.worker) {
        return None;
    }
    if scenario.topology.uses_share_group(target) {
        let (option, ms) = redelivery_timeout_of(&scenario.topology, target, broker)?;
        return Some(ComputedWait { what: format!("kill {}: {option}", kill.id), ms });
    }
    // A restarted static member gets its partitions back at once, without a session timeout.
    let is_static_member = target.option(broker, "group.instance.id").is_some();
    if is_static_member && kill.then == AfterKill::Restart {
        return None;
    }
    let ms = option_ms(target, broker, "session.timeout.ms")?;
    let what = format!("kill {}: session.timeout.ms of the killed member", kill.id);
    Some(ComputedWait { what, ms })
}

/// Whether another process consumes in the same group or subscription as this worker.
fn has_other_consumers(scenario: &EffectiveScenario, worker_name: &str) -> bool {
    let Some(worker) = scenario.workers.get(worker_name) else { return false };
    worker.count > 1
        || scenario.workers.iter().any(|(name, peer)| {
            name != worker_name
                && peer.role == worker.role
                && peer.destination == worker.destination
        })
}

/// How long a Kafka client retries before it reports that a DLQ publish was rejected.
fn dlq_rejection_wait(scenario: &EffectiveScenario, broker: BrokerKind) -> Option<ComputedWait> {
    if broker != BrokerKind::Kafka {
        return None;
    }
    let mut consumers = scenario.workers.values().filter(|worker| worker.role == Role::Consumer);
    if let Some(service) = consumers.find_map(|worker| worker.program.as_ref()) {
        let timeout_s = service.publish_timeout_s.unwrap_or(DEFAULT_PUBLISH_TIMEOUT_S);
        let what = String::from("DLQ publish rejected: publish_timeout_s");
        return Some(ComputedWait { what, ms: u64::from(timeout_s) * 1000 });
    }
    // librdkafka has two such timeouts, and the Java client and franz-go have one each. kafkajs has
    // only a backoff between retries.
    let options = [
        "producer.message.timeout.ms",
        "producer.topic.metadata.propagation.max.ms",
        "producer.max.block.ms",
        "producer.delivery.timeout.ms",
        "producer.retry.backoff.ms",
    ];
    let dlq_publishers = scenario.workers.values().filter(|worker| worker.dead_letter.is_some());
    let timeouts = dlq_publishers.flat_map(|worker| {
        options.iter().filter_map(|option| Some((option_ms(worker, broker, option)?, *option)))
    });
    let (ms, option) = timeouts.min()?;
    Some(ComputedWait { what: format!("DLQ publish rejected: {option}"), ms })
}

/// A handler processes one event at a time, so the backoffs of all failing events add up.
fn backoff_wait(
    name: &str,
    worker: &WorkerSpec,
    broker: BrokerKind,
    workload: &Workload,
) -> Option<ComputedWait> {
    let dlq_policy = worker.dead_letter.as_ref()?;
    if worker.role != Role::Consumer || worker.handler.is_empty() {
        return None;
    }
    let backoffs_ms: Vec<u64> = match worker.option(broker, "attempt_backoff_ms") {
        Some(list) => list.split(',').filter_map(|ms| ms.trim().parse().ok()).collect(),
        None => vec![DEFAULT_BACKOFF_MS],
    };
    let last_backoff_ms = *backoffs_ms.last()?;
    let max_retries = u64::from(dlq_policy.max_deliveries.saturating_sub(1));
    // Retries beyond the end of the list repeat its last backoff.
    let total_ms = |retries: u64| -> u64 {
        let listed_ms: u64 = backoffs_ms.iter().take(retries as usize).sum();
        listed_ms + last_backoff_ms * retries.saturating_sub(backoffs_ms.len() as u64)
    };
    let rules = applied_rules(worker, workload);
    let ms = rules.map(|rule| total_ms(retry_count(rule, max_retries))).sum();
    (ms > 0)
        .then(|| ComputedWait { what: format!("retry backoff of {name} on failing events"), ms })
}

/// The first matching rule of each event that has one. Rules beyond the limit are ignored.
fn applied_rules<'a>(
    worker: &'a WorkerSpec,
    workload: &Workload,
) -> impl Iterator<Item = &'a HandlerRule> {
    first_rule_per_event(worker.handler.iter().take(MAX_HANDLER_RULES), workload)
        .into_iter()
        .flatten()
}

/// How often an event that matches the rule fails and is retried.
fn retry_count(rule: &HandlerRule, max_retries: u64) -> u64 {
    match rule.does {
        HandlerAction::Fail => {
            rule.times.map_or(max_retries, |times| max_retries.min(times.into()))
        }
        _ => 0,
    }
}

/// Each process handles one event at a time, so the delays of `slow` rules add up.
fn slow_handler_wait(
    name: &str,
    worker: &WorkerSpec,
    ack_timeout_ms: Option<u64>,
    workload: &Workload,
) -> Option<ComputedWait> {
    if worker.handler.is_empty() {
        return None;
    }
    let delay_ms = |rule: &HandlerRule| match rule.does {
        HandlerAction::Slow(duration) => duration.to_millis(ack_timeout_ms),
        _ => None,
    };
    let total_ms: u64 = applied_rules(worker, workload).filter_map(delay_ms).sum();
    let ms = total_ms / u64::from(worker.count.max(1));
    (ms > 0).then(|| ComputedWait { what: format!("slow processing in {name}"), ms })
}
