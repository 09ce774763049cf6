//! Scenarios at the service's HTTP calls: crashes around a call, lost responses and errors.

use super::builders::{FAULT_ID, HANG_DURATION, Step, steps};
use super::{Planned, Scenarios, require};
use crate::drivers::generated::scenario::Scenario;
use crate::drivers::service::traffic::http::CallTarget;
use crate::spec::FaultSpec;
use crate::spec::duration::DurationSpec;
use crate::spec::http::HttpAction::{
    self, DropRequest, DropResponse, KillAfter, KillBefore, RateLimit, ServerError, Timeout,
};
use crate::spec::http::HttpFaultSpec;

/// Faults are injected at no more than this many calls of one event to one endpoint.
pub(super) const MAX_CALLS: u32 = 8;

impl Scenarios<'_> {
    pub(super) fn http_faults(&self) -> Planned {
        let endpoints = &self.service.consumer.http;
        let mut scenarios = Vec::new();
        for endpoint in endpoints {
            let calls = self.calls_to(&endpoint.name);
            let steps = steps("call", calls.len() as u32, MAX_CALLS);
            for (call, step) in calls.iter().zip(&steps) {
                scenarios.extend(self.faults_at_call(call, step));
            }
            if let Some(call) = calls.iter().find(|call| call.is_write).or(calls.first()) {
                scenarios.extend(self.other_call_errors(call));
            }
        }
        require(endpoints.is_empty() || !scenarios.is_empty(), "no event led to a call")?;
        Ok(scenarios)
    }

    /// The calls that the service makes to an endpoint for one event.
    pub(super) fn calls_to(&self, endpoint: &str) -> Vec<CallTarget> {
        match &self.traffic.http_calls {
            Some(calls) => calls.iter().filter(|call| call.endpoint == endpoint).cloned().collect(),
            None => vec![CallTarget::typical(endpoint, self.service.target_event())],
        }
    }

    /// A read has no effect, so a crash around it is like one around the next write.
    fn faults_at_call(&self, call: &CallTarget, step: &Step) -> Vec<Scenario> {
        let article = if step.suffix.is_empty() { "the " } else { "" };
        let name = format!("{article}{} to {}", step.name, call.endpoint);
        // One long hang is enough to find offsets that are committed in the background.
        let hang = (step.nth == 1).then_some(HANG_DURATION);
        let mut faults = vec![("fails", format!("Status 503 for {name}"), ServerError, None)];
        if call.is_write {
            faults.extend([
                ("killed-before", format!("Killed before {name} takes effect"), KillBefore, hang),
                ("killed-after", format!("Killed after {name} takes effect"), KillAfter, None),
                ("response-lost", format!("The response to {name} is lost"), DropResponse, None),
            ]);
        }
        let mut scenarios = Vec::new();
        for (id, title, action, lasts) in faults {
            let id = format!("{id}{}", step.suffix);
            scenarios.push(self.at_call(call, &id, &title, (action, lasts)));
        }
        scenarios
    }

    /// As with SQL errors, each call and each error occurs, but not every combination.
    fn other_call_errors(&self, call: &CallTarget) -> [Scenario; 4] {
        let endpoint = &call.endpoint;
        let seconds = self.service.outage_s;
        let lasts = Some(self.outage_duration());
        let faults = [
            ("request-lost", format!("A request to {endpoint} is lost"), DropRequest, None),
            ("timeout", format!("A call to {endpoint} times out"), Timeout, lasts),
            ("rate-limited", format!("A call to {endpoint} gets status 429"), RateLimit, None),
            ("outage", format!("Calls to {endpoint} fail for {seconds} s"), ServerError, lasts),
        ];
        faults.map(|(id, title, action, lasts)| self.at_call(call, id, &title, (action, lasts)))
    }

    fn at_call(
        &self,
        call: &CallTarget,
        id: &str,
        title: &str,
        (action, lasts): (HttpAction, Option<DurationSpec>),
    ) -> Scenario {
        let fault = FaultSpec::Http(HttpFaultSpec {
            id: FAULT_ID.to_owned(),
            worker: call.worker.clone(),
            endpoint: call.endpoint.clone(),
            event: call.event,
            nth: Some(call.nth).filter(|nth| *nth > 1),
            action,
            lasts,
        });
        self.with_fault(&format!("http-{}-{id}", call.endpoint), title, fault)
    }
}
