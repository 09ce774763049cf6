//! Waits that no trigger ends: a unit would stand there until its deadline, and then prove nothing.
//! A scene comes in; phases and stalls without an end go into it.
//! It must never call a wait endless that a story could end, however late.

use std::collections::{BTreeMap, BTreeSet};

use super::contract;
use super::handling::{Letters, makes_letters, stuck};
use crate::checks::Need;
use crate::names::{BrokerKind, Role, TopicRole};
use crate::spec::FaultSpec;
use crate::spec::kill::AfterKill;
use crate::spec::withhold::Piece;
use crate::suite::control::Story;
use crate::suite::model::{Phase, Scenario, Until, WorkerSpec};
use crate::suite::outbox::{applications, outbox_of};
use crate::suite::problem::Words;
use crate::suite::rule::Rule;
use crate::suite::scene::Scene;
use crate::suite::share::left_out;
use crate::suite::waits::{ComputedWait, compute};

/// The pattern of a relay that comes to an end by itself.
const REQUEUE: &str = "requeue";

pub(super) fn lint(scene: &mut Scene) {
    let phases = scene.at("phases");
    let mut fates = BTreeMap::new();
    for (name, spec) in scene.consumers() {
        for letters in [Letters::Taken, Letters::Refused] {
            fates.insert((name.as_str(), letters), stuck(scene, spec, letters));
        }
    }
    for (index, phase) in scene.scenario.phases.iter().enumerate() {
        let moment = Moment { scene, index, started: started_by(scene, index), fates: &fates };
        let (why, clause) = match &phase.value.until {
            Until::Drained => (moment.not_drained(), "ACK-3"),
            Until::DeadLettered => (moment.no_letters().or(moment.not_drained()), "DLQ-4"),
            Until::DeadLetterRefused => (moment.no_refusal(), "DLT-2"),
            Until::Redriven => (moment.no_redriver().or(moment.not_drained()), "RDR-3"),
            Until::Acknowledged(TopicRole::Source | TopicRole::Retry) => {
                (moment.not_handled(), "ACK-3")
            }
            Until::Acknowledged(TopicRole::DeadLetter) => (moment.no_redriver(), "RDR-3"),
            Until::Exited(name) => (moment.goes_on(name), "LIFE-3"),
            Until::Forgotten(name) => (moment.remembered(name), "ACK-3"),
            Until::Assigned(name) => (moment.without_partitions(name), "CON-7"),
            Until::Relayed(name) => (moment.not_relayed(name), "OUT-4"),
            Until::AfterMs(_) => continue,
            Until::FaultsDone => (moment.no_trigger(), "ACK-3"),
            Until::Triggered(fault) => (moment.never_triggered(fault), "ACK-3"),
        };
        if let Some(why) = why {
            let words = Words::new(format!("this phase never ends: {why}")).note(contract(clause));
            scene.say(Rule::PhaseNeverEnds, &phases.item(index).key("until"), words);
        }
    }
    deadline(scene);
}

/// A deadline that passes before a timer of the story itself ends.
fn deadline(scene: &mut Scene) {
    let Scenario { phases, workload, limits, .. } = scene.scenario;
    let phases: Vec<Phase> = phases.iter().map(|phase| phase.value.clone()).collect();
    let (story, others) = (Story::of(scene.scenario), String::new());
    let named = story.workers.values().flat_map(|spec| spec.client_options.keys());
    let libraries: BTreeSet<&String> = named.chain([&others]).collect();
    let longest = |broker, library| {
        let told = story.clone().of_clients(broker, |_| library);
        compute(&told, broker, &phases, workload).into_iter().max_by_key(|wait| wait.ms)
    };
    for broker in scene.brokers() {
        // It is too short where it is so for every client.
        let each: Option<Vec<ComputedWait>> =
            libraries.iter().map(|library| longest(*broker, library)).collect();
        let least = each.and_then(|waits| waits.into_iter().min_by_key(|wait| wait.ms));
        let Some(ComputedWait { what, ms }) = least else { continue };
        if ms >= u64::from(limits.deadline_s) * 1000 {
            let seconds = ms.div_ceil(1000);
            let message = format!("the scenario needs at least {seconds} s on {broker}: {what}");
            let help =
                "increase `deadline_s`, or shorten the timer in the worker's `options`".to_owned();
            let route = scene.at("limits").key("deadline_s");
            scene.report_with_help(Rule::DeadlineTooShort, &route, message, help);
        }
    }
}

/// Whether a second consumer of the target's destination is there before the phase that waits for
/// the stall of the target.
pub(in crate::suite) fn comes_in_time(scene: &Scene, target: &WorkerSpec) -> bool {
    let phases = &scene.scenario.phases;
    let is_target = |name: &&String| scene.worker(name).is_some_and(|w| std::ptr::eq(w, target));
    let struck = phases.iter().position(|phase| phase.value.start.iter().any(|n| is_target(&n)));
    let Some(struck) = struck else { return scene.processes_of(target.destination.as_deref()) > 1 };
    let last = (struck..phases.len()).find(|index| phases[*index].value.until.awaits_faults());
    let there = started_by(scene, last.unwrap_or(phases.len() - 1));
    let serves = |(name, spec): &(&String, &WorkerSpec)| {
        there.contains(name.as_str()) && spec.destination == target.destination
    };
    let processes = scene.consumers().filter(serves).map(|(_, spec)| spec.count);
    processes.fold(0, u32::saturating_add) > 1
}

/// Workers that a phase or one before it starts.
fn started_by<'a>(scene: &Scene<'a>, index: usize) -> BTreeSet<&'a str> {
    let phases = scene.scenario.phases.iter().take(index + 1);
    phases.flat_map(|phase| phase.value.start.iter().map(String::as_str)).collect()
}

/// The story up to a phase, and into it.
struct Moment<'s, 'a> {
    scene: &'s Scene<'a>,
    index: usize,
    started: BTreeSet<&'a str>,
    /// By consumer: the events that it is never done with.
    fates: &'s BTreeMap<(&'a str, Letters), Vec<bool>>,
}

type Why = Option<String>;

impl<'a> Moment<'_, 'a> {
    fn consumers(&self) -> impl Iterator<Item = (&'a String, &'a WorkerSpec)> {
        self.scene.consumers().filter(|(name, _)| self.started.contains(name.as_str()))
    }

    fn faults(&self) -> impl Iterator<Item = &'a FaultSpec> + use<'a> {
        self.scene.scenario.faults.iter().map(|fault| &fault.value)
    }

    fn has_poison(&self) -> bool {
        !self.scene.scenario.workload.poison.is_empty()
    }

    /// Every event has to be published, and acknowledged for every destination.
    fn not_drained(&self) -> Why {
        let workers = &self.scene.scenario.workers;
        // A worker that is not there is a problem of its own.
        let is_producer =
            |name: &&str| workers.get(*name).is_none_or(|spec| spec.value.role.has_workload());
        let has_producers = workers.values().any(|spec| spec.value.role.has_workload());
        if has_producers && !self.started.iter().any(is_producer) {
            return Some("no producer has started yet".to_owned());
        }
        if let Some(event) = self.unpublished() {
            return Some(format!("the producer of event {event} has not started yet"));
        }
        self.not_handled()
    }

    /// Every destination needs a consumer that is done with each event.
    fn not_handled(&self) -> Why {
        for name in self.scene.scenario.topology.destinations.keys() {
            let serves = |spec: &WorkerSpec| spec.destination.as_ref() == Some(name);
            let is_served = self.scene.consumers().any(|(_, spec)| serves(spec));
            let there = || self.consumers().filter(|(_, spec)| serves(spec)).map(|(name, _)| name);
            if is_served && there().next().is_none() {
                return Some(format!("no consumer of `{name}` has started yet"));
            }
            if let Some(event) = self.stuck_event(there(), Letters::Taken) {
                return Some(format!("no consumer of `{name}` finishes processing event {event}"));
            }
            if let Some(event) = self.stuck_event(there(), Letters::Refused)
                && self.topic_is_missing()
            {
                let message = "the DLQ topic is still withheld, which blocks event";
                return Some(format!("{message} {event}"));
            }
        }
        None
    }

    /// The first event, by ordinal, whose producers are all started later.
    fn unpublished(&self) -> Option<usize> {
        let workload = &self.scene.scenario.workload;
        let own = || self.scene.workers().filter(|(_, spec)| spec.role.has_workload());
        let all = own().map(|(_, spec)| spec.publishes.as_ref());
        // What nobody publishes at all is a problem of its own.
        if left_out(all, workload).is_some() {
            return None;
        }
        let there = own().filter(|(name, _)| self.started.contains(name.as_str()));
        left_out(there.map(|(_, spec)| spec.publishes.as_ref()), workload)
    }

    /// The first event, by ordinal, that none of the consumers is ever done with.
    fn stuck_event<'n>(
        &self,
        consumers: impl Iterator<Item = &'n String>,
        letters: Letters,
    ) -> Option<usize> {
        let each = consumers.filter_map(|name| self.fates.get(&(name.as_str(), letters)).cloned());
        let all: Vec<bool> =
            each.reduce(|all, one| all.iter().zip(&one).map(|(a, b)| *a && *b).collect())?;
        all.iter().position(|stuck| *stuck).map(|n| n + 1)
    }

    fn no_letters(&self) -> Why {
        if !self.has_poison() {
            return Some("`workload.poison` is empty".to_owned());
        }
        if self.consumers().any(|(_, spec)| spec.program.is_some()) {
            return None;
        }
        let writes = |spec: &WorkerSpec| spec.dead_letter.is_some();
        if !self.scene.consumers().any(|(_, spec)| writes(spec)) {
            return Some("no consumer publishes to the DLQ".to_owned());
        }
        (!self.consumers().any(|(_, spec)| makes_letters(spec)))
            .then(|| "no consumer that publishes to the DLQ has started yet".to_owned())
    }

    fn no_refusal(&self) -> Why {
        if !self.withholds().any(|_| true) {
            return Some("no fault withholds the DLQ topic".to_owned());
        }
        if !self.topic_is_missing() {
            return Some("the DLQ topic already exists in this phase".to_owned());
        }
        self.no_letters()
    }

    fn no_redriver(&self) -> Why {
        let is_redriver =
            |name: &&str| self.scene.worker(name).is_some_and(|spec| spec.role == Role::Redriver);
        (!self.started.iter().any(is_redriver)).then(|| "no redriver has started yet".to_owned())
    }

    /// Somebody has to write the outbox, and somebody to publish it.
    fn not_relayed(&self, name: &str) -> Why {
        let applications = || applications(self.scene.workers());
        if !applications().any(|known| known == name) {
            return Some(format!("unknown application `{name}`"));
        }
        if !self.started.contains(name) {
            return Some(format!("`{name}` has not started yet"));
        }
        let of = |name, spec| outbox_of(name, spec, applications());
        let own = self.scene.worker(name).and_then(|spec| of(name, spec));
        let relays = self.scene.workers().filter(|(_, spec)| spec.role == Role::Relay);
        let mut relays = relays.filter(|(relay, _)| self.started.contains(relay.as_str()));
        (!relays.any(|(relay, spec)| of(relay, spec) == own))
            .then(|| format!("no relay for `{name}` has started yet"))
    }

    /// Producers end when all is published; others by a signal, or by a handler that crashes.
    fn goes_on(&self, name: &str) -> Why {
        let spec = self.scene.worker(name)?;
        let dies = self.faults().any(|fault| match fault {
            FaultSpec::Kill(kill) => kill.when.worker == name && kill.then == AfterKill::StayDead,
            FaultSpec::Terminate(own) => own.when.worker == name && own.then == AfterKill::StayDead,
            _ => false,
        });
        let is_done = spec.role.has_workload()
            || spec.role == Role::Reconciler
            || spec.pattern.as_deref() == Some(REQUEUE);
        let mut checks = self.scene.scenario.checks.iter();
        let gives_up = checks.any(|check| check.value.needs() == Some(Need::End(name)));
        let ends = is_done || gives_up || (dies || spec.may_crash()) && spec.count == 1;
        (!ends).then(|| format!("a {} runs until it is stopped", spec.role))
    }

    /// Kafka gives a partition to one process of a group.
    fn without_partitions(&self, name: &str) -> Why {
        let spec = self.scene.worker(name)?;
        if spec.role != Role::Consumer {
            return Some(format!("role `{}` is not assigned partitions", spec.role));
        }
        let topology = &self.scene.scenario.topology;
        if topology.is_shared_out(spec) {
            return None;
        }
        let partitions = topology.partitions;
        let of_group = self.consumers().filter(|(_, other)| other.destination == spec.destination);
        let processes = of_group.map(|(_, other)| other.count).fold(0, u32::saturating_add);
        let many = self.scene.brokers().contains(&BrokerKind::Kafka) && processes > partitions;
        many.then(|| format!("{processes} processes share only {partitions} Kafka partition(s)"))
    }

    /// Only Kafka forgets, and nobody who is there.
    fn remembered(&self, name: &str) -> Why {
        const RETENTION: &str = "offsets.retention.minutes";
        let Scenario { phases, topology, .. } = self.scene.scenario;
        if self.scene.brokers().contains(&BrokerKind::Pulsar) {
            return Some(String::from("a Pulsar subscription persists until it is deleted"));
        }
        if !topology.server.get(&BrokerKind::Kafka).is_some_and(|own| own.contains_key(RETENTION)) {
            return Some(format!("Kafka retains offsets for days unless `{RETENTION}` is set"));
        }
        let earlier = || phases.iter().take(self.index).map(|phase| &phase.value);
        let of_group = |spec: &WorkerSpec| spec.destination.as_deref() == Some(name);
        let mut started = earlier().flat_map(|phase| &phase.start);
        if !started.any(|worker| self.scene.worker(worker).is_some_and(of_group)) {
            let why = format!("group `{name}` has had no members, so it has no offsets to expire");
            return Some(why);
        }
        let is_stopped = |worker: &String| earlier().any(|phase| phase.stop.contains(worker));
        let mut there = self.consumers().filter(|(name, spec)| of_group(spec) && !is_stopped(name));
        there.next().map(|(worker, _)| format!("`{worker}` is still in the group"))
    }

    fn never_triggered(&self, id: &str) -> Why {
        let awaited = self.faults().find(|fault| fault.id() == id).map(FaultSpec::awaited);
        match awaited {
            // A fault that is not there is a problem of its own.
            None => None,
            Some(None) => Some(format!("fault `{id}` has no failpoint trigger")),
            Some(Some(worker)) => (!self.started.contains(worker))
                .then(|| format!("worker `{worker}` has not started yet")),
        }
    }

    fn no_trigger(&self) -> Why {
        let is_triggered = self.faults().any(|fault| fault.awaited().is_some());
        (!is_triggered).then(|| "no fault has a failpoint trigger".to_owned())
    }

    /// The phases, by position, in which a withheld dead letter topic is made; none if never.
    fn withholds(&self) -> impl Iterator<Item = Option<usize>> {
        let phases = &self.scene.scenario.phases;
        self.faults().filter_map(move |fault| match fault {
            FaultSpec::Withhold(spec) if spec.piece == Piece::DeadLetterTopic => {
                let heals = spec.heal_in.as_ref();
                Some(heals.and_then(|name| phases.iter().position(|p| p.value.name == *name)))
            }
            _ => None,
        })
    }

    fn topic_is_missing(&self) -> bool {
        self.withholds().any(|healed| healed.is_none_or(|healed| healed > self.index))
    }
}
