//! Waits that the configured timers force on a unit, however fast the machine is.
//! A story and its broker come in; named milliseconds come out.
//! It must never measure anything: these are what the settings say, to be compared with what was.

use serde::{Deserialize, Serialize};

use crate::names::{BrokerKind, Role};
use crate::spec::FaultSpec;
use crate::spec::freeze::FreezeSpec;
use crate::spec::kill::AfterKill;
use crate::spec::stall::{StallEnd, StallSpec};
use crate::suite::control::Story;
use crate::suite::handler::{Behaviour, HandlerRule, deciding};
use crate::suite::lint::MOST_RULES;
use crate::suite::model::{OnDeadLetterFailure, Phase, Topology, Until, WorkerSpec, Workload};
use crate::suite::vocabulary::{RECORD_LOCK, ack_timeout_option};

/// A wait that the configured timers force, however fast the machine is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ComputedWait {
    pub what: String,
    pub ms: u64,
}

/// librdkafka's defaults (CONFIGURATION.md) for what a suite leaves unset.
const KAFKA_DEFAULTS: &[(&str, u64)] = &[
    ("session.timeout.ms", 45_000),
    ("producer.message.timeout.ms", 300_000),
    ("producer.topic.metadata.propagation.max.ms", 30_000),
];

/// The reference workers' default wait after a failure (`docs/worker-protocol.md`, section 9).
const DEFAULT_BACKOFF_MS: u64 = 50;

/// An option of a worker in milliseconds, or the client's default where it is known.
pub(crate) fn option_ms(spec: &WorkerSpec, broker: BrokerKind, name: &str) -> Option<u64> {
    let given = spec.options.get(&broker).and_then(|options| options.get(name));
    match given {
        Some(text) => text.trim().parse().ok(),
        None if broker == BrokerKind::Kafka => {
            KAFKA_DEFAULTS.iter().find(|(known, _)| *known == name).map(|(_, ms)| *ms)
        }
        None => None,
    }
}

/// After how long an event in hand is given to somebody else: the setting's name, and milliseconds.
pub(crate) fn limit(
    topology: &Topology,
    spec: &WorkerSpec,
    broker: BrokerKind,
) -> Option<(&'static str, u64)> {
    if topology.is_shared_out(spec) {
        return Some((RECORD_LOCK.0, topology.record_lock_ms(spec)?));
    }
    let name = ack_timeout_option(broker);
    Some((name, option_ms(spec, broker, name)?))
}

/// The waits of a story, in the order of faults, phases and workers.
pub(crate) fn compute(
    story: &Story,
    broker: BrokerKind,
    phases: &[Phase],
    workload: &Workload,
) -> Vec<ComputedWait> {
    let mut waits: Vec<ComputedWait> =
        story.faults.iter().filter_map(|fault| fault_wait(story, broker, fault)).collect();
    if phases.iter().any(|phase| phase.until == Until::DeadLetterRefused) {
        waits.extend(refusal_wait(story, broker));
    }
    for (name, spec) in &story.workers {
        waits.extend(backoff_wait(name, spec, broker, workload));
        let limit = limit(&story.topology, spec, broker).map(|(_, ms)| ms);
        waits.extend(slow_wait(name, spec, limit, workload));
    }
    waits
}

fn fault_wait(story: &Story, broker: BrokerKind, fault: &FaultSpec) -> Option<ComputedWait> {
    let lasts = match fault {
        FaultSpec::Cut(spec) => {
            Some((spec.lasts, format!("network fault {}: time until it is healed", spec.id)))
        }
        FaultSpec::Restart(spec) => {
            Some((spec.down_for, format!("restart {}: server downtime", spec.id)))
        }
        FaultSpec::Swap(spec) => {
            Some((spec.down_for, format!("swap {}: downtime between versions", spec.id)))
        }
        _ => None,
    };
    if let Some((time, what)) = lasts {
        return Some(ComputedWait { what, ms: time.ms(None)? });
    }
    let target = story.workers.get(&fault.trigger()?.worker)?;
    match fault {
        FaultSpec::Stall(StallSpec { id, until, .. })
        | FaultSpec::Freeze(FreezeSpec { id, until, .. }) => {
            let found = limit(&story.topology, target, broker);
            let (what, ms) = match until {
                StallEnd::ReceivedElsewhere => {
                    let (option, ms) = found?;
                    (format!("{option} until redelivery to another consumer"), ms)
                }
                StallEnd::AnotherAtWork => return None,
                StallEnd::PercentOfAckTimeout(percent) => {
                    let (option, ms) = found?;
                    let share = ms.saturating_mul(u64::from(*percent)) / 100;
                    (format!("{percent} percent of {option}"), share)
                }
                StallEnd::AfterMs(ms) => (format!("{ms} ms"), u64::from(*ms)),
                // It lasts as long as the story needs anyway.
                StallEnd::Phase(_) => return None,
            };
            Some(ComputedWait { what: format!("stall {id}: {what}"), ms })
        }
        // Who only publishes is no member of a group.
        FaultSpec::Kill(_) if target.role.publishes() => None,
        // What one leaves who stays dead, others get; where there are none, nobody waits.
        FaultSpec::Kill(spec)
            if spec.then == AfterKill::StayDead && !has_others(story, &spec.when.worker) =>
        {
            None
        }
        FaultSpec::Kill(spec) if broker == BrokerKind::Kafka => {
            if story.topology.is_shared_out(target) {
                let (option, ms) = limit(&story.topology, target, broker)?;
                return Some(ComputedWait { what: format!("kill {}: {option}", spec.id), ms });
            }
            // A static member takes its partitions over at once; any other waits for the session.
            let options = target.options.get(&broker);
            let is_static = options.is_some_and(|own| own.contains_key("group.instance.id"));
            if is_static && spec.then == AfterKill::Restart {
                return None;
            }
            let ms = option_ms(target, broker, "session.timeout.ms")?;
            let what = format!("kill {}: session.timeout.ms of the killed member", spec.id);
            Some(ComputedWait { what, ms })
        }
        _ => None,
    }
}

/// Whether another process consumes for the same destination.
fn has_others(story: &Story, worker: &str) -> bool {
    let Some(own) = story.workers.get(worker) else { return false };
    let mut workers = story.workers.iter();
    own.count > 1
        || workers.any(|(name, spec)| {
            name != worker && spec.role == own.role && spec.destination == own.destination
        })
}

/// How long a client tries before it says that the letter was refused.
fn refusal_wait(story: &Story, broker: BrokerKind) -> Option<ComputedWait> {
    if broker != BrokerKind::Kafka {
        return None;
    }
    // librdkafka has two, the Java client and franz-go one each, and kafkajs waits between its
    // tries.
    let options = [
        "producer.message.timeout.ms",
        "producer.topic.metadata.propagation.max.ms",
        "producer.max.block.ms",
        "producer.delivery.timeout.ms",
        "producer.retry.backoff.ms",
    ];
    let writers = story.workers.values().filter(|spec| {
        spec.dead_letter.as_ref().is_some_and(|letter| {
            matches!(letter.on_failure, OnDeadLetterFailure::Retry | OnDeadLetterFailure::LogAndAck)
        })
    });
    let (ms, option) = writers
        .flat_map(|spec| {
            options.iter().filter_map(|option| Some((option_ms(spec, broker, option)?, *option)))
        })
        .min()?;
    Some(ComputedWait { what: format!("DLQ publish rejected: {option}"), ms })
}

/// Failed handlings wait one after the other: the handler takes one event at a time.
fn backoff_wait(
    name: &str,
    spec: &WorkerSpec,
    broker: BrokerKind,
    workload: &Workload,
) -> Option<ComputedWait> {
    let letter = spec.dead_letter.as_ref()?;
    if spec.role != Role::Consumer || spec.handler.is_empty() {
        return None;
    }
    let given = spec.options.get(&broker).and_then(|options| options.get("attempt_backoff_ms"));
    let list: Vec<u64> = match given {
        Some(text) => text.split(',').filter_map(|part| part.trim().parse().ok()).collect(),
        None => vec![DEFAULT_BACKOFF_MS],
    };
    let last = *list.last()?;
    let most = u64::from(letter.max_deliveries.saturating_sub(1));
    // What a list leaves open is its last wait again.
    let each = |failures: u64| -> u64 {
        let listed: u64 = list.iter().take(failures as usize).sum();
        listed + last * failures.saturating_sub(list.len() as u64)
    };
    let ms = looked_at(spec, workload).map(|rule| each(failures(rule, most))).sum();
    (ms > 0)
        .then(|| ComputedWait { what: format!("retry backoff of {name} on failing events"), ms })
}

/// The rules that decide for events, of as many as a handler may have.
fn looked_at<'a>(
    spec: &'a WorkerSpec,
    workload: &Workload,
) -> impl Iterator<Item = &'a HandlerRule> {
    deciding(spec.handler.iter().take(MOST_RULES), workload).into_iter().flatten()
}

/// How often the handler gives an event back before it is done with it: `most` at most.
fn failures(rule: &HandlerRule, most: u64) -> u64 {
    match rule {
        HandlerRule { does: Behaviour::Fail, times, .. } => {
            times.map_or(most, |times| most.min(times.into()))
        }
        _ => 0,
    }
}

/// Handlers work on one event at a time, so that slow ones add up.
fn slow_wait(
    name: &str,
    spec: &WorkerSpec,
    limit: Option<u64>,
    workload: &Workload,
) -> Option<ComputedWait> {
    if spec.handler.is_empty() {
        return None;
    }
    let slow = |rule: &HandlerRule| match rule.does {
        Behaviour::Slow(time) => time.ms(limit),
        _ => None,
    };
    let ms: u64 =
        looked_at(spec, workload).filter_map(slow).sum::<u64>() / u64::from(spec.count.max(1));
    (ms > 0).then(|| ComputedWait { what: format!("slow processing in {name}"), ms })
}
