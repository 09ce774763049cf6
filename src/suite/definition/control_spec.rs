//! The YAML types of a negative control: its defect, the check that must catch it, and its
//! overrides of the scenario. `EffectiveScenario` applies the overrides.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;

use crate::checks::CheckSpec;
use crate::checks::spec::EventRef;
use crate::checks::spec::cut::NetworkFault;
use crate::checks::spec::duration::DurationSpec;
use crate::checks::spec::frame::{FrameAction, FrameSpec};
use crate::checks::spec::stall::StallEnd;
use crate::names::{BrokerKind, EventSet, Failpoint, ServerKind};
use crate::suite::definition::handler::HandlerRule;
use crate::suite::definition::model::{
    DeadLetterMode, DeadLetterTopology, OnDeadLetterFailure, SubscriptionType,
};
use crate::suite::definition::program::ServiceSpec;
use crate::suite::reference::schema::{
    CheckName, Id, Keyed, OptionOverride, PatternName, SafeName, Scalar,
};

/// A negative control: a deliberate defect that a named check must catch.
#[derive(Debug, Clone, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ControlSpec {
    /// Name of the negative control, unique within its scenario.
    #[schemars(with = "Id")]
    pub id: String,
    /// The kind of defect.
    pub defect: Defect,
    /// Name of the check that must fail, for example `effects`.
    #[schemars(with = "CheckName")]
    pub caught_by: String,
    /// The events that the check must fail on.
    #[serde(rename = "strikes", default = "affected_events")]
    pub fails_on: EventSet,
    /// The overrides that introduce the defect into the scenario.
    pub change: ControlOverrides,
    /// Brokers to run this negative control on. Defaults to all of the scenario's brokers.
    #[serde(default)]
    pub brokers: Vec<BrokerKind>,
}

impl ControlSpec {
    pub(crate) fn applies_to(&self, broker: BrokerKind) -> bool {
        self.brokers.is_empty() || self.brokers.contains(&broker)
    }
}

fn affected_events() -> EventSet {
    EventSet::Affected
}

/// The kind of defect in a negative control.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Defect {
    /// A deliberately faulty worker.
    WrongWorker,
    /// A topology or fault setting that violates the guarantee.
    WrongSetting,
    /// The same scenario with a deliberately incorrect expectation, so the check must fail.
    WrongExpectation,
    /// A server that violates its guarantee, simulated by the TCP proxy as set in `lies`.
    WrongServer,
}

/// The overrides of a negative control.
#[derive(Debug, Clone, Default, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Change")]
pub struct ControlOverrides {
    /// Worker overrides, by worker name.
    #[serde(default)]
    #[schemars(with = "BTreeMap<Id, WorkerOverrides>")]
    pub workers: BTreeMap<String, WorkerOverrides>,
    /// Overrides of a fault's trigger, action or end condition, by fault id.
    #[serde(default)]
    #[schemars(with = "BTreeMap<Id, FaultOverrides>")]
    pub faults: BTreeMap<String, FaultOverrides>,
    /// Frame faults that the proxy injects only in this control, to simulate a faulty server.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) lies: Vec<FrameSpec>,
    /// Overrides of the unit's topic or namespace settings, by broker. Other settings are kept.
    #[serde(default)]
    #[schemars(with = "Keyed<BrokerKind, BTreeMap<String, Scalar>>")]
    pub settings: BTreeMap<BrokerKind, BTreeMap<String, String>>,
    /// Overrides of the broker's own settings, by broker. The control gets another server.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "Keyed<BrokerKind, BTreeMap<String, Scalar>>")]
    pub(crate) server: BTreeMap<BrokerKind, BTreeMap<String, String>>,
    /// Overrides of database settings. Other settings are kept.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<String, Scalar>")]
    pub database: BTreeMap<String, String>,
    /// Subscription type overrides, by name in `destinations`.
    #[serde(default)]
    #[schemars(with = "BTreeMap<Id, SubscriptionType>")]
    pub subscriptions: BTreeMap<String, SubscriptionType>,
    /// Replaces the DLQ topology. A `withhold` fault on a resource created here is skipped.
    pub dead_letter: Option<DeadLetterTopology>,
    /// Checks that replace the scenario's checks of the same kind.
    #[serde(default)]
    pub checks: Vec<CheckSpec>,
    /// Runs the service without faults and without this event (1-based). The `state` check must
    /// notice that it is missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 9_999_999))]
    pub withhold_event: Option<u32>,
}

/// Overrides for one worker.
#[derive(Debug, Clone, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "WorkerChange")]
pub struct WorkerOverrides {
    /// Replaces the worker's processing pattern.
    #[schemars(with = "Option<PatternName>")]
    pub(crate) pattern: Option<String>,
    /// Replaces the worker with a black-box consumer. Use `pattern` for a reference worker.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<ServiceSpec>,
    /// Replaces all of the worker's handler rules.
    pub(crate) handler: Option<Vec<HandlerRule>>,
    /// Overrides how DLQ messages are published.
    pub(crate) dead_letter_mode: Option<DeadLetterMode>,
    /// Overrides the number of deliveries before a message goes to the DLQ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 1000))]
    pub(crate) max_deliveries: Option<u32>,
    /// Uses the outbox of another application.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<Id>")]
    pub outbox: Option<String>,
    /// Overrides the action taken when a DLQ publish fails.
    pub(crate) on_dead_letter_failure: Option<OnDeadLetterFailure>,
    /// Client option overrides, by broker. Other options are kept.
    #[serde(default)]
    #[schemars(with = "Keyed<BrokerKind, BTreeMap<String, Scalar>>")]
    pub options: BTreeMap<BrokerKind, BTreeMap<String, String>>,
    /// Client option overrides, by client library.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(with = "BTreeMap<SafeName, BTreeMap<String, OptionOverride>>")]
    pub(crate) client_options: BTreeMap<String, BTreeMap<String, Option<String>>>,
    /// Overrides the number of processes.
    #[schemars(range(min = 1, max = 64))]
    pub count: Option<u32>,
}

/// Overrides for one fault.
#[derive(Debug, Clone, Deserialize, serde::Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "FaultChange")]
pub struct FaultOverrides {
    /// Overrides the failpoint that triggers the fault.
    pub at: Option<Failpoint>,
    /// Overrides the event that triggers the fault.
    pub event: Option<EventRef>,
    /// Overrides the end condition of a stall.
    pub until: Option<StallEnd>,
    /// Overrides the protocol frame that a `frame` fault targets, by server.
    #[schemars(with = "Option<BTreeMap<ServerKind, String>>")]
    pub frame: Option<BTreeMap<ServerKind, String>>,
    /// Overrides the action applied to the frame.
    pub action: Option<FrameAction>,
    /// Overrides the kind of network fault.
    pub how: Option<NetworkFault>,
    /// Overrides the duration of the network fault.
    pub(crate) lasts: Option<DurationSpec>,
}
