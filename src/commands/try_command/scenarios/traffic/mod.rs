//! The scenarios that vary the traffic. Several properties share one run, without faults or
//! with a crash. Only after a failure does each of them run alone.

mod feasibility;
mod log;
#[cfg(test)]
mod tests;

use super::builders::FAULT_ID;
use super::{Candidate, Scenarios};
use crate::checks::service::WorkloadSize;
use crate::checks::service::risks::Risk;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::duration::DurationSpec;
use crate::checks::spec::interaction::{Action, InteractionFault};
use crate::checks::spec::rolling_restart::RollingRestartSpec;
use crate::commands::generated::scenario::{KEYS, PRODUCER, Scenario};
use crate::commands::generated::traffic::Property::{
    self, Backlog, Batches, Compaction, Concurrent, FarCopy, HotKey, IdleGap, LongField, ManyKeys,
    MissingField, NearCopy, NoKey, NullField, OnePoll, OtherType, Retention, RollingRestart,
    Transactions, TwoInstances, Volume, VolumeBatches,
};
use crate::commands::generated::traffic::Traffic;
use crate::commands::try_command::matrix::{Flow, Setting};
use crate::commands::try_command::steps::Step;
use crate::names::interaction::Operation;
use crate::suite::definition::handler::EventSelector;
use crate::suite::definition::model::{RepeatPayload, RepeatPublish};

pub(in crate::commands::try_command) const TRAFFIC_PREFIX: &str = "traffic-";
pub(in crate::commands::try_command) const CRASH_SUFFIX: &str = "-killed";

/// The properties that share a run.
pub(in crate::commands::try_command) const MIXES: [(&str, &[Property]); 8] = [
    ("log", &[Backlog, NearCopy, Batches, Transactions]),
    ("load", &[OnePoll, Volume, ManyKeys, HotKey, FarCopy, VolumeBatches]),
    ("content", &[NullField, MissingField, OtherType, LongField, NoKey]),
    ("requests", &[Concurrent, NearCopy, TwoInstances]),
    ("idle-gap", &[IdleGap]),
    ("rolling-restart", &[RollingRestart]),
    ("retention", &[Retention]),
    ("compaction", &[Compaction]),
];

const CRASH_ID: &str = "crash";
/// Long enough for a client to fetch the whole volume.
const STORE_PAUSE_MS: u64 = 3000;
/// Longer than the usual polling interval of a relay.
const PUBLISH_HOLD_MS: u64 = 7000;
const EVENTS_PER_KEY: u32 = 10;
/// The runner follows only so many events of requests without an id.
const LATEST_CRASH: u32 = 5000;
/// A kill can make a client fetch the whole volume again.
const DELIVERIES_PER_EVENT: u64 = 10;

/// The place of a scenario among those of its mix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::commands::try_command) struct TrafficRun {
    pub traffic: Traffic,
    /// Whether other scenarios run each of its properties alone.
    pub is_mixed: bool,
}

impl Scenarios<'_> {
    pub(super) fn for_traffic(&self) -> Vec<Candidate> {
        let mut candidates = Vec::new();
        for (mix, properties) in MIXES {
            let mut possible = properties.to_vec();
            possible.retain(|property| self.check_property(mix, *property).is_ok());
            if !possible.is_empty() {
                candidates.extend(self.of_mix(&format!("{TRAFFIC_PREFIX}{mix}"), &possible));
            }
        }
        candidates
    }

    fn of_mix(&self, name: &str, properties: &[Property]) -> Vec<Candidate> {
        let behaviour = self.behaviour;
        let is_mixed = properties.len() > 1;
        // The log cleaner takes up to 15 s, and transactions leave gaps too.
        let is_usual = !self.service.is_pipeline() && properties != [Compaction];
        let mut candidates = Vec::new();
        for suffix in ["", CRASH_SUFFIX] {
            let has_crash = !suffix.is_empty();
            let Some(mut mix) = self.candidate(format!("{name}{suffix}"), properties, has_crash)
            else {
                continue;
            };
            // A service that stops at this traffic would never reach the crash.
            let may_stop = mix.scenario.state_check().is_some_and(|spec| spec.excuses_stop());
            let is_premature = has_crash && may_stop && !behaviour.survived.contains(name);
            let is_separated = behaviour.separated.contains(&mix.name);
            // Only a backlog or concurrent requests change what a crash interrupts.
            let is_distinct =
                !has_crash || properties.iter().any(|one| matches!(one, Backlog | Concurrent));
            mix.is_default = is_usual && is_distinct && !is_premature;
            mix.is_near_equivalent = is_usual && !is_distinct && !is_premature;
            mix.is_premature = is_premature;
            mix.traffic.iter_mut().for_each(|run| run.is_mixed = is_mixed);
            candidates.push(mix);
            for property in properties.iter().filter(|_| is_mixed) {
                let part_name = format!("{name}-{}{suffix}", property.name());
                let part = self.candidate(part_name, &[*property], has_crash);
                candidates.extend(part.map(|part| Candidate {
                    is_default: is_separated,
                    is_premature,
                    ..part
                }));
            }
        }
        candidates
    }

    /// `None` if the service has no request at which it can be killed.
    fn candidate(&self, name: String, named: &[Property], has_crash: bool) -> Option<Candidate> {
        let implied = named.iter().flat_map(|property| self.prerequisites(*property));
        let traffic: Traffic = named.iter().chain(implied).copied().collect();
        let mut scenario = self.with_traffic(&traffic, has_crash);
        if has_crash && !traffic.has(RollingRestart) {
            let crash = self.crash(scenario.workload.events, traffic.has(Volume))?;
            scenario.faults.push(FaultSpec::Interaction(crash));
        }
        scenario.title = Some(title(named, has_crash));
        scenario.id = name;
        Some(Candidate {
            traffic: Some(TrafficRun { traffic, is_mixed: false }),
            ..Candidate::new(scenario)
        })
    }

    fn prerequisites(&self, property: Property) -> &'static [Property] {
        match property {
            NearCopy if self.service.takes_requests() => &[Concurrent],
            // Otherwise a quick consumer would get the copy in a poll of its own.
            NearCopy => &[Backlog],
            Volume => &[OnePoll],
            ManyKeys | HotKey | FarCopy | VolumeBatches => &[OnePoll, Volume],
            Retention | Compaction => &[Backlog],
            _ => &[],
        }
    }

    fn with_traffic(&self, traffic: &Traffic, has_crash: bool) -> Scenario {
        let service = self.service;
        let mut scenario =
            self.with_bad_fields(traffic).unwrap_or_else(|| self.without_fault("", ""));
        if traffic.has(Volume) {
            self.add_volume(&mut scenario, traffic);
        }
        if traffic.has(RollingRestart) {
            self.add_rolling_restart(&mut scenario, has_crash);
        }
        if traffic.has(TwoInstances) {
            self.add_second_api(&mut scenario, has_crash);
        }
        if let Some(program) = self.consumer_service(&mut scenario).filter(|_| traffic.has(OnePoll))
        {
            program.backlog = self.behaviour.has_group;
        }
        let last_producer = self.arrange_log(&mut scenario, traffic).unwrap_or(PRODUCER);
        let mut copied = vec![service.events.min(3), service.target_event()];
        copied.dedup();
        traffic.shape(&mut scenario, EventSelector::Events(copied), last_producer);
        if traffic.has(Batches) && self.behaviour.is_key_shared {
            log::use_single_batch(&mut scenario);
        }
        if traffic.has(Retention) {
            scenario.update_state_check(|spec| spec.may_stop = Some(Risk::ExpiredOffset));
        }
        scenario
    }

    fn add_volume(&self, scenario: &mut Scenario, traffic: &Traffic) {
        let events = self.volume();
        let small = WorkloadSize {
            events: scenario.workload.events,
            keys: scenario.workload.keys,
            group: None,
        };
        scenario.update_state_check(|spec| {
            spec.scaled_from = Some(small);
            // A service may shed load, if it records that.
            spec.allow_stored_failures = true;
        });
        scenario.workload.events = events;
        if let Some(limits) = &mut scenario.limits {
            limits.deliveries =
                limits.deliveries.max(Some(u64::from(events) * DELIVERIES_PER_EVENT));
        }
        if traffic.has(ManyKeys) {
            scenario.workload.keys = (events / EVENTS_PER_KEY).max(KEYS);
        }
        if traffic.has(FarCopy) {
            let event = self.service.earlier_event();
            scenario.workload.again =
                vec![RepeatPublish { event, payload: RepeatPayload::Same, key: None }];
        }
        if let Some(step) = self.entry_step(|flow| flow.first_effect()) {
            let pause = InteractionFault::new(FAULT_ID, step.interaction.clone(), Action::Pause);
            let lasts = Some(DurationSpec::Ms(STORE_PAUSE_MS));
            scenario.faults.push(FaultSpec::Interaction(InteractionFault { lasts, ..pause }));
        }
    }

    pub(super) fn add_rolling_restart(&self, scenario: &mut Scenario, kill: bool) {
        self.spread_over_partitions(scenario);
        self.double_entry(scenario);
        let worker = self.service.entry.to_owned();
        let fault = RollingRestartSpec { id: FAULT_ID.to_owned(), worker, kill, surge: false };
        scenario.faults.push(FaultSpec::RollingRestart(fault));
    }

    /// While one relay waits for its publish, that of the other instance finds the same rows.
    fn add_second_api(&self, scenario: &mut Scenario, has_crash: bool) {
        self.double_entry(scenario);
        let publish = self.entry_step(|flow| flow.first_of(Operation::Publish));
        if let Some(step) = publish.filter(|_| !has_crash) {
            let delay = InteractionFault::new(FAULT_ID, step.interaction.clone(), Action::Delay);
            let lasts = Some(DurationSpec::Ms(PUBLISH_HOLD_MS));
            scenario.faults.push(FaultSpec::Interaction(InteractionFault { lasts, ..delay }));
        }
    }

    fn double_entry(&self, scenario: &mut Scenario) {
        scenario.workers.entry(self.service.entry).and_modify(|worker| worker.count = 2);
    }

    /// A kill after the first effect of the target event. In a volume, that is a later event with
    /// the same sample, unless the service may skip that.
    pub(super) fn crash(&self, events: u32, is_volume: bool) -> Option<InteractionFault> {
        let step = self.entry_step(|flow| flow.first_effect())?;
        let samples = self.service.samples.messages.len().max(1) as u32;
        let is_later = is_volume && !self.service.samples.is_unpredictable;
        let rounds = if is_later { (events / 2).min(LATEST_CRASH) / samples } else { 0 };
        let target = step.event_near(self.service.target_event());
        let event = target.map(|event| (event + rounds * samples).min(events));
        Some(InteractionFault {
            event,
            without_id: event.is_some() && !step.has_ids,
            ..InteractionFault::new(CRASH_ID, step.interaction.clone(), Action::KillAfter)
        })
    }

    /// One step of the service that gets the workload.
    fn entry_step(&self, choose: impl Fn(&Flow<'_>) -> Option<usize>) -> Option<&Step> {
        let flows = self.behaviour.flows(self.service);
        let is_entry = |flow: &&Flow<'_>| {
            flow.worker == self.service.entry && matches!(flow.setting, Setting::Normal)
        };
        let flow = flows.iter().find(is_entry)?;
        Some(flow.steps[choose(flow)?])
    }
}

/// Such as "Many keys and one hot key, with a crash".
pub(in crate::commands::try_command) fn title(properties: &[Property], has_crash: bool) -> String {
    let phrases = Vec::from_iter(properties.iter().map(|property| property.phrase()));
    let mut title = match phrases.split_last() {
        Some((last, others @ [_, ..])) => format!("{} and {last}", others.join(", ")),
        _ => phrases.concat(),
    };
    if let Some(initial) = title.get_mut(..1) {
        initial.make_ascii_uppercase();
    }
    if has_crash { title + ", with a crash" } else { title }
}
