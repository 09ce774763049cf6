//! The types and signatures that 0.2.0 added to `spec` and `faults`.

use std::collections::BTreeMap;

use ackproof::faults::Fault;
use ackproof::names::ServerKind;
use ackproof::spec::admin::AdminAction;
use ackproof::spec::barrier::BarrierSpec;
use ackproof::spec::cut::ServerRole;
use ackproof::spec::duration::DurationSpec;
use ackproof::spec::frame::{FrameAction, FrameSelector, FrameSpec, FrameTrigger};
use ackproof::spec::swap::{ServerUpgradePath, SwapSpec, UpgradeOutcome};
use ackproof::spec::{FailpointTrigger, FaultSpec};
use ackproof::wire::SqlError;
use ackproof::{faults, spec};

open_enums! {
    FaultSpec { Outage(_), Handover(_), Http(_) }
    AdminAction { Rewind }
    FrameAction { SqlError(SqlError), Refuse }
}

functions! {
    Fault::built_in(&dyn Fault) -> Option<_>;
    FaultSpec::changes_version(&FaultSpec, ServerKind) -> bool;
    FaultSpec::changes_permanently(&FaultSpec, ServerKind) -> bool;
    FaultSpec::outage_trigger(&FaultSpec) -> Option<(&str, Option<&FrameTrigger>)>;
    FaultSpec::failpoint(&FaultSpec) -> Option<&FailpointTrigger>;
    FaultSpec::lists_affected_events(&FaultSpec) -> bool;
    FaultSpec::triggering_worker(&FaultSpec) -> Option<&str>;
    FaultSpec::restarted_worker(&FaultSpec) -> Option<&str>;
    FaultSpec::triggering_frame(
        &FaultSpec
    ) -> Option<(&BTreeMap<ServerKind, String>, FrameSelector)>;
    FaultSpec::pause_for(&FaultSpec, &str) -> Option<FailpointTrigger>;
    FaultSpec::failpoint_mut(&mut FaultSpec) -> Option<&mut FailpointTrigger>;
    FaultSpec::into_injections(FaultSpec) -> Vec<FaultSpec>;
    BarrierSpec::includes(&BarrierSpec, &str) -> bool;
    ServerRole::matches(ServerRole, ServerKind) -> bool;
    DurationSpec::to_millis(DurationSpec, Option<u64>) -> Option<u64>;
    FrameAction::disconnects(FrameAction) -> bool;
    FrameAction::holds_until_kill(FrameAction) -> bool;
    FrameSpec::pause_before_kill(&FrameSpec) -> Option<FailpointTrigger>;
    FrameTrigger::as_sever_fault(&FrameTrigger, &str) -> FrameSpec;
    ServerUpgradePath::expected_outcome(&ServerUpgradePath, &SwapSpec) -> UpgradeOutcome;
    faults::unbuilt::reason(&FaultSpec) -> Option<&'static str>;
    spec::skew::unsupported_reason(&FaultSpec) -> Option<&'static str>;
}
