//! Scenarios at the service's ACKs and offset commits, and at the broker itself.

use super::builders::{FAULT_ID, frame_fault, kill_while_hanging, withhold};
use super::{Planned, Scenarios};
use crate::drivers::generated::scenario::{CONSUMER, FLOW, Scenario};
use crate::names::{ACK, STATEMENT};
use crate::spec::FaultSpec;
use crate::spec::cut::ServerRole;
use crate::spec::duration::DurationSpec;
use crate::spec::frame::FrameAction::{DieAfter, DieBefore, Refuse, Sever, Swallow};
use crate::spec::frame::FrameSelector;
use crate::spec::restart::{RestartSpec, ShutdownMode};
use crate::spec::withhold::WithheldResource;

impl Scenarios<'_> {
    pub(super) fn ack_faults(&self) -> Planned {
        self.require_acks()?;
        let target = FrameSelector::Event(self.service.target_event());
        let before = frame_fault(self.at_broker(CONSUMER, ACK, target), Swallow);
        let after = self.kill_after_ack(target);
        let ack = self.ack_name();
        let mut scenarios = vec![
            self.with_fault("killed-before-ack", &format!("Killed before the {ack}"), before),
            self.with_fault("killed-after-ack", &format!("Killed after the {ack}"), after),
        ];
        if self.service.events > 1 {
            scenarios.push(self.ack_refused());
        }
        Ok(scenarios)
    }

    pub(super) fn kill_after_ack(&self, which: FrameSelector) -> FaultSpec {
        match &self.traffic.ack_response {
            Some(response) => frame_fault(self.at_broker(CONSUMER, response, which), DieBefore),
            None => frame_fault(self.at_broker(CONSUMER, ACK, which), DieAfter),
        }
    }

    /// Only a plain offset commit can get an error. Any other ACK fails with its connection.
    fn ack_refused(&self) -> Scenario {
        let at =
            |frame| self.at_broker(CONSUMER, frame, FrameSelector::Event(self.undelayed_event()));
        let (title, fault) = match self.traffic.ack_response.as_deref() {
            Some("OffsetCommitResponse") => {
                ("An offset commit is refused", frame_fault(at("OffsetCommitRequest"), Refuse))
            }
            _ => ("The broker closes the connection at an ACK", frame_fault(at(ACK), Sever)),
        };
        self.delay_last_event(self.with_fault("ack-refused", title, fault))
    }

    pub(super) fn broker_restart(&self) -> Scenario {
        let frame = match (self.traffic.acknowledges, self.is_kafka()) {
            (true, _) => ACK,
            (false, true) => "FetchResponse",
            (false, false) => "Message",
        };
        let restart = FaultSpec::Restart(RestartSpec {
            id: FAULT_ID.to_owned(),
            target: ServerRole::Broker,
            how: ShutdownMode::Killed,
            in_phase: FLOW.to_owned(),
            at: Some(self.at_broker(CONSUMER, frame, FrameSelector::Event(self.undelayed_event()))),
            down_for: DurationSpec::Ms(1000),
            alone_for: None,
        });
        let title = "The broker is killed and restarted";
        self.delay_last_event(self.with_fault("broker-restart", title, restart))
    }

    /// The kill comes before any write: a batch may be complete by the time of its offset commit.
    pub(super) fn new_group(&self) -> Planned {
        let first_work = if self.traffic.commits > 0 {
            self.at_first(STATEMENT, 1)
        } else {
            self.require_acks()?;
            self.at_broker(CONSUMER, ACK, FrameSelector::Event(1))
        };
        let mut scenario = self.without_fault("new-group", "Killed at a new group's first event");
        if self.traffic.acknowledges {
            scenario.faults.push(withhold("no-offsets", WithheldResource::Subscription, None));
        }
        // The hang lets the backlog be complete before the service starts again.
        scenario.faults.push(kill_while_hanging(first_work, DurationSpec::Ms(2000)));
        Ok(vec![self.delay_last_event(scenario)])
    }
}
