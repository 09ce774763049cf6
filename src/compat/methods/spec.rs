//! Released names of the methods in `spec`.

use std::collections::BTreeMap;

use crate::names::ServerKind;
use crate::spec::barrier::BarrierSpec;
use crate::spec::cut::ServerRole;
use crate::spec::duration::DurationSpec;
use crate::spec::frame::{FrameAction, FrameSpec, FrameTrigger};
use crate::spec::swap::{ServerUpgradePath, SwapSpec, UpgradeOutcome};
use crate::spec::{FailpointTrigger, FaultSpec, frame};

impl FaultSpec {
    pub fn exchanges(&self, kind: ServerKind) -> bool {
        self.changes_version(kind)
    }

    pub fn changes_for_good(&self, kind: ServerKind) -> bool {
        self.changes_permanently(kind)
    }

    pub fn goes_down(&self) -> Option<(&str, Option<&FrameTrigger>)> {
        self.outage_trigger()
    }

    pub fn trigger(&self) -> Option<&FailpointTrigger> {
        self.failpoint()
    }

    pub fn names_events(&self) -> bool {
        self.lists_affected_events()
    }

    pub fn awaited(&self) -> Option<&str> {
        self.triggering_worker()
    }

    pub fn starts_again(&self) -> Option<&str> {
        self.restarted_worker()
    }

    pub fn awaited_frame(&self) -> Option<(&BTreeMap<ServerKind, String>, frame::FrameSelector)> {
        self.triggering_frame()
    }

    pub fn hold_of(&self, worker: &str) -> Option<FailpointTrigger> {
        self.pause_for(worker)
    }

    pub fn trigger_mut(&mut self) -> Option<&mut FailpointTrigger> {
        self.failpoint_mut()
    }

    pub fn strikes(self) -> Vec<Self> {
        self.into_injections()
    }
}

impl BarrierSpec {
    pub fn wants(&self, worker: &str) -> bool {
        self.includes(worker)
    }
}

impl ServerRole {
    pub fn is(self, kind: ServerKind) -> bool {
        self.matches(kind)
    }
}

impl DurationSpec {
    pub fn ms(self, ack_timeout_ms: Option<u64>) -> Option<u64> {
        self.to_millis(ack_timeout_ms)
    }
}

impl FrameAction {
    pub fn parts(self) -> bool {
        self.disconnects()
    }

    pub fn holds(self) -> bool {
        self.holds_until_kill()
    }
}

impl FrameSpec {
    pub fn hold(&self) -> Option<FailpointTrigger> {
        self.pause_before_kill()
    }
}

impl FrameTrigger {
    pub fn severed(&self, fault: &str) -> FrameSpec {
        self.as_sever_fault(fault)
    }
}

impl ServerUpgradePath {
    pub fn ending(&self, swap: &SwapSpec) -> UpgradeOutcome {
        self.expected_outcome(swap)
    }
}
