//! Adds request faults to a finished script. Each is armed just before a step that causes its
//! request, so it usually fires, and the steps that follow overlap it.

use std::collections::BTreeMap;

use super::ScriptBuilder;
use crate::checks::spec::interaction::{Action as Handling, RequestFault};
use crate::checks::spec::script::{Action, Step};
use crate::commands::chaos::vary::case::consumers_after;
use crate::commands::chaos::vary::swarm::{MAX_WAIT_MS, Owner};
use crate::commands::chaos::vary::world::Pattern;
use crate::suite::definition::vary::{LimitUnit, Mode};
use crate::wire::catalog::{self, ErrorKind, Needs, RequestKind};

/// After faults of this total length, a script gets only short ones.
const BUDGET_MS: u32 = 2500;
/// A late request is usually released before this time, by the requests that overtake it.
const OVERTAKING_MS: u32 = 3000;

/// For each call, the indexes of the steps that make it, also implicitly.
fn sites_by_call(steps: &[Step]) -> BTreeMap<Action, Vec<usize>> {
    let mut sites: BTreeMap<Action, Vec<usize>> = BTreeMap::new();
    let mut has_producer = false;
    let mut members = 0_u32;
    for (index, step) in steps.iter().enumerate() {
        let mut calls = vec![step.action];
        match step.action {
            Action::Send | Action::BeginTransaction if !has_producer => {
                has_producer = true;
                calls.push(Action::OpenProducer);
            }
            Action::CloseProducer => has_producer = false,
            // The clients then connect again.
            Action::Disconnect | Action::Unload => calls.push(Action::OpenProducer),
            action if action.receives() && members == 0 => calls.push(Action::OpenConsumer),
            _ => {}
        }
        members = consumers_after(step, members);
        for call in calls {
            sites.entry(call).or_default().push(index);
        }
    }
    sites
}

/// Most faults go to the calls that a pattern is about.
fn weight_of_call(call: Action, pattern: Pattern) -> u32 {
    match (pattern, call) {
        (Pattern::Transactions, _) if call.ends_transaction() => 6,
        (Pattern::Cycles, Action::CloseProducer | Action::CloseConsumer)
        | (Pattern::Stream, Action::Send) => 8,
        (_, Action::Send | Action::Receive) => 3,
        _ => 1,
    }
}

/// Whether a lasting error also fails other requests, as when a partition has no leader.
fn spreads(request: &RequestKind) -> bool {
    request.errors.iter().any(|error| !error.comes_with.is_empty())
}

/// A client that gives up leaves less to check.
fn weight_of_error(error: &ErrorKind) -> u32 {
    if error.is_retriable || !error.comes_with.is_empty() { 3 } else { 1 }
}

fn weight_of_handling(handling: Handling, request: &RequestKind) -> u32 {
    match handling {
        Handling::Error | Handling::LastingError if request.errors.is_empty() => 1,
        // Only the client's timeout can fail such a request on a connection that stays open.
        Handling::NoResponse | Handling::Timeout if request.errors.is_empty() => 7,
        Handling::LastingError if spreads(request) => 14,
        Handling::Error => 6,
        Handling::LastingError => 4,
        // Only a request that changes the broker's state can take effect unseen, or too late.
        Handling::DeliverLate if request.is_write => 6,
        Handling::LoseResponse if request.is_write => 3,
        Handling::Delay => 2,
        _ => 1,
    }
}

impl ScriptBuilder<'_> {
    pub(super) fn add_request_faults(&mut self) {
        let sites = sites_by_call(&self.steps);
        let pattern = self.swarm.world.pattern;
        let calls = sites.keys().filter(|call| !self.requests_of(**call).is_empty());
        let calls: Vec<(Action, u32)> =
            calls.map(|call| (*call, weight_of_call(*call, pattern))).collect();
        let mut faults: Vec<(usize, Step)> = Vec::new();
        for _ in 0..self.random.one_of([1, 1, 2, 2, 3, 4]) {
            let Some(call) = self.random.weighted(&calls) else { break };
            let Some(request) = self.draw_request(call) else { continue };
            let handlings = Handling::IN_SCRIPTS.map(|one| (one, weight_of_handling(one, request)));
            let Some(handling) = self.random.weighted(&handlings) else { continue };
            // A client can survive a fault once, but not again while it recovers.
            for _ in 0..self.random.one_of([1, 1, 1, 2, 3]) {
                let Some(index) = self.random.pick(&sites[&call]) else { continue };
                let skip = self.requests_to_skip(index, call, request);
                let fault = Step { skip, ..self.disruption(call, request, handling) };
                faults.extend(self.keep_work_pending(index, &fault));
                faults.push((index, fault));
            }
        }
        faults.sort_by_key(|(index, _)| *index);
        for (index, fault) in faults.into_iter().rev() {
            self.steps.insert(index, fault);
        }
    }

    fn requests_of(&self, call: Action) -> Vec<&'static RequestKind> {
        let requests = catalog::requests(self.swarm.broker).iter();
        requests
            .filter(|request| request.caused_by.contains(&call) && self.makes(request))
            .collect()
    }

    fn makes(&self, request: &RequestKind) -> bool {
        let world = &self.swarm.world;
        let is_member = !world.has(Mode::ShareGroup) && !world.has(Mode::ManualAssignment);
        let is_classic =
            self.swarm.options.get(Owner::Consumer, "group.protocol") != Some("consumer");
        match request.needs {
            Needs::Nothing => true,
            Needs::Transactions => world.has(Mode::Transactions),
            Needs::Offsets => !world.has(Mode::ShareGroup),
            Needs::ClassicGroup => is_member && is_classic,
            Needs::ConsumerGroup => is_member && !is_classic,
            Needs::ShareGroup => world.has(Mode::ShareGroup),
        }
    }

    fn draw_request(&mut self, call: Action) -> Option<&'static RequestKind> {
        let requests = self.requests_of(call).into_iter();
        let weights: Vec<_> =
            requests.map(|request| (request, 1 + u32::from(request.is_write))).collect();
        self.random.weighted(&weights)
    }

    /// A skipped request must be followed by another, or the fault would not fire.
    fn requests_to_skip(
        &mut self,
        index: usize,
        call: Action,
        request: &RequestKind,
    ) -> Option<u32> {
        let most = match call {
            Action::Send if request.is_write && self.steps[index].ms.is_some() => 6,
            _ if self.random.chance(12) => 2,
            _ => 0,
        };
        Some(self.random.between(0, most)).filter(|skip| *skip > 0)
    }

    /// Often holds up the step before one that finishes work, so that there is work to finish.
    fn keep_work_pending(&mut self, index: usize, fault: &Step) -> Option<(usize, Step)> {
        let percent = match self.steps[index].action {
            Action::CloseProducer | Action::CloseConsumer => 60,
            Action::Flush | Action::AbortTransaction | Action::CommitTransaction => 10,
            _ => return None,
        };
        let is_of_producer = self.steps[index].action.is_producer_call();
        let starts_work = |step: &Step| {
            if is_of_producer { step.action == Action::Send } else { step.action != Action::Wait }
        };
        let earlier = self.steps[..index].iter().rposition(starts_work)?;
        let request = self.draw_request(self.steps[earlier].action)?;
        let handling =
            self.random.one_of([Handling::Delay, Handling::NoResponse, Handling::Timeout]);
        let hold = Step {
            fault: Some(RequestFault {
                method: request.method.to_owned(),
                action: handling,
                error: None,
            }),
            ms: fault.ms.or(Some(500)),
            optional: true,
            ..Step::from(Action::Disrupt)
        };
        self.random.chance(percent).then_some((earlier, hold))
    }

    fn disruption(&mut self, call: Action, request: &RequestKind, handling: Handling) -> Step {
        let errors = request.errors.iter().map(|error| (error.name, weight_of_error(error)));
        let errors: Vec<(&str, u32)> = errors.collect();
        let has_error =
            matches!(handling, Handling::Error | Handling::LastingError) && self.random.chance(90);
        let error = self.random.weighted(&errors).filter(|_| has_error).map(str::to_owned);
        let is_overtaken = handling == Handling::DeliverLate && self.random.chance(75);
        let ms = handling.needs_duration().then(|| {
            if is_overtaken { OVERTAKING_MS } else { self.fault_length_ms(call, handling) }
        });
        Step {
            fault: Some(RequestFault {
                method: request.method.to_owned(),
                action: handling,
                error,
            }),
            ms,
            count: is_overtaken.then(|| self.random.one_of([1, 1, 1, 2, 3])),
            optional: true,
            ..Step::from(Action::Disrupt)
        }
    }

    /// Often just below, at or above one of the seed's timers, or longer than a timeout.
    fn fault_length_ms(&mut self, call: Action, handling: Handling) -> u32 {
        let owner = if call.is_producer_call() { Owner::Producer } else { Owner::Consumer };
        let percent_timed_out = match handling {
            Handling::NoResponse | Handling::Timeout
                if self.swarm.world.pattern == Pattern::Cycles =>
            {
                85
            }
            Handling::NoResponse | Handling::Timeout | Handling::Delay => 25,
            _ => 8,
        };
        let timeouts = self.swarm.timeouts_of(owner);
        let timeout = self.random.pick(&timeouts).filter(|_| self.random.chance(percent_timed_out));
        let timers = self.swarm.values_in(LimitUnit::Milliseconds);
        let timer =
            self.random.pick(&timers).filter(|ms| *ms <= MAX_WAIT_MS && self.random.chance(40));
        let ms = match (timeout, timer) {
            _ if self.faulty_ms > BUDGET_MS => self.random.between(20, 200),
            // Some clients check a timeout only once in its own length.
            (Some(ms), _) if ms <= BUDGET_MS => ms * self.random.between(1, 2) + 500,
            (Some(ms), _) => ms + 1000,
            (_, Some(ms)) => self.random.one_of([ms * 9 / 10, ms, ms + 100, ms + 500]).max(20),
            (None, None) => self.random.in_range(50, 1200),
        };
        self.faulty_ms += ms;
        ms
    }
}
