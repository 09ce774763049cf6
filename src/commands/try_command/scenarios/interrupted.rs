//! Scenarios that interrupt a recovery: a retry from a retry topic, the restore of state after an
//! assignment, or the repair after a crash. Only a service that has shown one gets its scenario.

use super::builders::FAULT_ID;
use super::{Candidate, RECOVERY_FAULT_ID, Scenarios};
use crate::checks::completion::limits::{NEXT_POLL, REACTION};
use crate::checks::spec::FaultSpec;
use crate::checks::spec::duration::DurationSpec;
use crate::checks::spec::interaction::{Action, InteractionFault};
use crate::commands::generated::scenario::Scenario;
use crate::commands::try_command::behaviour::loads_data;
use crate::commands::try_command::matrix::{Setting, is_effect};
use crate::commands::try_command::steps::{self, Observation};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::interaction::ObservedInteraction;
use crate::names::event_id::event_id;
use crate::names::interaction::{Interaction, Operation};

pub(in crate::commands::try_command) const RETRY_OVERTAKEN: &str = "recovery-retry-overtaken";
pub(in crate::commands::try_command) const EVICTED: &str = "start-up-evicted";
pub(in crate::commands::try_command) const KILLED_AGAIN: &str = "start-up-killed-again";
/// A restore can read any number of pages.
const MAX_EVICTIONS: usize = 3;

/// The recoveries that the scenarios with one fault have shown.
#[derive(Debug, Default)]
pub(in crate::commands::try_command) struct Recoveries {
    /// The requests whose error sends an event through a retry topic, with the delay in ms.
    retries: Vec<(Interaction, u64)>,
    /// Each scenario with a kill, and its requests.
    restarts: Vec<(Scenario, Vec<ObservedInteraction>)>,
}

impl Recoveries {
    /// Takes a scenario that has not failed.
    pub(in crate::commands::try_command) fn observe(
        &mut self,
        candidate: &Candidate,
        history: &History,
        normal: &Observation,
    ) {
        let [FaultSpec::Interaction(fault)] = candidate.scenario.faults.as_slice() else { return };
        let worker_requests =
            steps::interactions(history).filter(|one| one.interaction.worker == fault.at.worker);
        let requests = Vec::from_iter(worker_requests.cloned());
        // The runner, not the service, brings an event back from a DLQ.
        let is_redriven = history.events().any(|event| matches!(event, Event::Redriven { .. }));
        if candidate.shows_start_up {
            // The second round of `--against` observes the scenarios of the first again.
            self.restarts.retain(|(crash, _)| crash.id != candidate.scenario.id);
            self.restarts.push((candidate.scenario.clone(), requests));
        } else if candidate.is_prelude
            && !is_redriven
            && let Some(delay_ms) = retry_delay_ms(fault, &requests, normal)
        {
            self.retries.push((fault.at.clone(), delay_ms));
        }
    }
}

/// `None` unless one error made the service publish the event, receive it again and retry it.
fn retry_delay_ms(
    fault: &InteractionFault,
    requests: &[ObservedInteraction],
    normal: &Observation,
) -> Option<u64> {
    if fault.action != Action::Error || fault.without_id || fault.nth.is_some() {
        return None;
    }
    let event = event_id(fault.event?);
    let count = |one: &ObservedInteraction| one.requests_by_event.get(&event).copied().unwrap_or(0);
    let publish = requests.iter().find(|one| {
        let request = &one.interaction;
        request.operation == Operation::Publish && !normal.has_seen(request) && count(one) > 0
    })?;
    let deliveries = requests.iter().filter(|one| one.interaction.operation == Operation::Deliver);
    let is_redelivered = deliveries.map(count).sum::<u32>() > 1;
    let retry = requests.iter().find(|one| fault.at.matches(&one.interaction) && count(one) > 1)?;
    let delay_s = retry.last_us.saturating_sub(publish.last_us).div_ceil(1_000_000);
    is_redelivered.then_some(delay_s * 1000)
}

impl Scenarios<'_> {
    pub(super) fn for_interrupted_recoveries(&self) -> Vec<Candidate> {
        let Recoveries { retries, restarts } = &self.behaviour.interruptible;
        let mut scenarios = Vec::new();
        let mut retries =
            retries.iter().filter(|(request, _)| request.worker == self.service.entry);
        scenarios
            .extend(retries.find_map(|(request, delay)| self.overtaken_retry(request, *delay)));
        let flows = self.behaviour.flows(self.service);
        let mut evictions = Vec::new();
        let mut repairs = Vec::new();
        for (crash, requests) in restarts {
            for observed in requests {
                let request = &observed.interaction;
                // The matrix has kills and rebalances for the steps of these flows.
                let at_work =
                    flows.iter().filter(|flow| !matches!(flow.setting, Setting::StartUp(_)));
                let mut steps = at_work.flat_map(|flow| &flow.steps);
                if steps.any(|step| step.interaction.without_statement() == *request) {
                    continue;
                }
                if is_effect(request) && !self.behaviour.normal.has_seen(request) {
                    repairs.push((crash, observed));
                }
                if request.worker == self.service.entry
                    && observed.start_ups > 0
                    && loads_data(request)
                {
                    evictions.extend((1..=observed.after_rejoin).map(|nth| (nth, crash, request)));
                }
            }
        }
        evictions.sort_by_key(|(nth, ..)| *nth);
        for (index, (nth, crash, request)) in evictions.into_iter().take(MAX_EVICTIONS).enumerate()
        {
            let mut eviction =
                InteractionFault::new(RECOVERY_FAULT_ID, request.clone(), Action::Evict);
            eviction.at_restart = true;
            eviction.nth = Some(nth);
            eviction.lasts = Some(DurationSpec::Ms(NEXT_POLL.as_millis() as u64));
            let title = "The service loses its partitions again while it restores their state";
            scenarios.push(self.after_crash(
                crash,
                &format!("{EVICTED}-{}", index + 1),
                title,
                eviction,
            ));
        }
        if let Some((crash, repair)) = repairs.first() {
            let request = repair.interaction.clone();
            let mut kill = InteractionFault::new(RECOVERY_FAULT_ID, request, Action::KillAfter);
            kill.at_restart = repair.start_ups > 0;
            let title = "The service is killed again while it recovers from a crash";
            scenarios.push(self.after_crash(crash, KILLED_AGAIN, title, kill));
        }
        scenarios.into_iter().map(Candidate::new).collect()
    }

    fn after_crash(
        &self,
        crash: &Scenario,
        id: &str,
        title: &str,
        mut second: InteractionFault,
    ) -> Scenario {
        let mut scenario =
            Scenario { id: id.to_owned(), title: Some(title.to_owned()), ..crash.clone() };
        self.service.update_names(&mut scenario);
        if let Some(FaultSpec::Interaction(first)) = scenario.faults.first_mut() {
            second.later_events = first.later_events.take();
        }
        scenario.faults.push(FaultSpec::Interaction(second));
        scenario
    }

    /// Two events fail once. The second is published only when the retry of the first is held, so
    /// that it is behind that one in the retry topic.
    fn overtaken_retry(&self, request: &Interaction, delay_ms: u64) -> Option<Scenario> {
        let Self { service, behaviour } = self;
        let step = behaviour.normal.steps.iter().find(|step| step.interaction == *request)?;
        let later = *step.events.range(..service.events).next_back()?;
        let held = *step.events.range(..later.min(service.target_event() + 1)).next_back()?;
        let fault = |id: &str, event: u32, action: Action| InteractionFault {
            event: Some(event),
            ..InteractionFault::new(id, request.clone(), action)
        };
        let next_ack_ms = behaviour.ack_delay_ms.max(REACTION.as_millis() as u64);
        let kill = InteractionFault {
            nth: Some(2),
            lasts: Some(DurationSpec::Ms(delay_ms + next_ack_ms)),
            later_events: Some(service.events - later + 1),
            overtaken: true,
            ..fault(RECOVERY_FAULT_ID, held, Action::KillBefore)
        };
        let faults = [
            fault(FAULT_ID, held, Action::Error),
            fault("later-error", later, Action::Error),
            kill,
        ];
        let title = "The service is killed during a retry that a later retry can overtake";
        let mut scenario = self.without_fault(RETRY_OVERTAKEN, title);
        scenario.faults = Vec::from(faults.map(FaultSpec::Interaction));
        service.can_hold_back.then_some(scenario)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::commands::try_command::behaviour::Behaviour;
    use crate::commands::try_command::matrix::tests::service;
    use crate::names::interaction::Dependency::{self, Broker, Database};

    fn observed(dependency: Dependency, operation: Operation, count: u32) -> ObservedInteraction {
        let mut request = Interaction::any("consumer", dependency, operation);
        request.object = String::from("other");
        let record = json!({
            "interaction": request, "requests": count, "has_ids": true, "start_ups": 1,
            "requests_by_event": {"e-0007": count}, "first_times_us": [], "last_us": count,
        });
        serde_json::from_value(record).expect("an interaction")
    }

    /// The default scenarios that a typical service gains by this change.
    fn gained(change: impl Fn(&mut Behaviour)) -> Vec<String> {
        let service = service(false);
        let names = |behaviour: &Behaviour| {
            let candidates = Scenarios { service: &service, behaviour }.candidates();
            Vec::from_iter(candidates.into_iter().filter(|one| one.is_default).map(|one| one.name))
        };
        let mut behaviour = Behaviour::typical(&service);
        let usual = names(&behaviour);
        change(&mut behaviour);
        names(&behaviour).into_iter().filter(|name| !usual.contains(name)).collect()
    }

    #[test]
    fn only_a_retry_through_a_topic_is_overtaken() {
        let write = Interaction::any("consumer", Database, Operation::Write);
        let mut error = InteractionFault::new(FAULT_ID, write.clone(), Action::Error);
        error.event = Some(7);
        for (publishes, deliveries, expected) in [(1, 2, Some(1000)), (0, 2, None), (1, 1, None)] {
            let requests = [
                observed(Broker, Operation::Publish, publishes),
                observed(Broker, Operation::Deliver, deliveries),
                observed(Database, Operation::Write, 2),
            ];
            assert_eq!(retry_delay_ms(&error, &requests, &Observation::default()), expected);
        }
        let names = gained(|behaviour| behaviour.interruptible.retries.push((write.clone(), 0)));
        assert_eq!(names, [RETRY_OVERTAKEN]);
    }

    #[test]
    fn a_restart_is_interrupted_at_a_repair_and_at_reads_after_the_assignment() {
        for (operation, after_rejoin, expected) in [
            (Operation::Read, 0, ""),
            (Operation::Read, 2, "start-up-evicted-1 start-up-evicted-2"),
            (Operation::Commit, 0, KILLED_AGAIN),
        ] {
            let request = ObservedInteraction { after_rejoin, ..observed(Database, operation, 1) };
            let restart = (service(false).base_scenario("crash"), vec![request]);
            let names = gained(|behaviour| behaviour.interruptible.restarts.push(restart.clone()));
            assert_eq!(names.join(" "), expected);
        }
    }

    #[test]
    fn a_crash_is_added_only_to_a_bad_message_that_the_service_skips() {
        let names = gained(|behaviour| behaviour.survived = [String::from("malformed")].into());
        assert_eq!(names, ["malformed-killed"]);
    }
}
