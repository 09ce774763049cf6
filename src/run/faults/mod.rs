//! Injects faults, with one file for each kind.
//!
//! An injector only records what it did and saw. `verdict` decides from those records whether the
//! fault was confirmed. Suites trigger an injector through [`Injector`], and chaos steps call the
//! same functions.

pub(crate) mod admin;
pub(crate) mod barrier;
pub(crate) mod cluster;
mod cluster_control;
pub(crate) mod cut;
pub(crate) mod downtime;
mod external_control;
#[cfg(test)]
pub(crate) mod fake;
mod fault_target;
pub(crate) mod frame;
pub(crate) mod freeze;
mod handover;
pub(crate) mod http;
pub(crate) mod injection;
pub(crate) mod interaction;
pub(crate) mod kill;
mod outage;
pub(crate) mod restart;
mod server_control;
pub(crate) mod stall;
pub(crate) mod swap;
pub(crate) mod target;
pub(crate) mod terminate;
pub(crate) mod triggers;
pub(crate) mod withhold;

use async_trait::async_trait;

use self::target::Target;
pub(crate) use crate::checks::spec::FaultSpec;
use crate::checks::spec::chaos::ChaosSpec;
use crate::checks::spec::http::HttpFaultSpec;
use crate::checks::spec::interaction::InteractionFault;
use crate::checks::spec::skew::SkewSpec;
use crate::evidence::event::{FailpointHit, Process};
use crate::host::env::EnvError;

/// The occasions on which a fault can act. A fault implements those that concern it.
///
/// An error means that the runner could not find out whether the fault took effect.
#[async_trait]
pub(crate) trait Injector: Send + Sync {
    /// The topics exist, and no worker has started.
    async fn on_start(&self, _unit: &dyn Target) -> Result<(), EnvError> {
        Ok(())
    }

    /// A phase is about to start its workers.
    async fn before_phase(&self, _phase: &str, _unit: &dyn Target) -> Result<(), EnvError> {
        Ok(())
    }

    /// The workers of a phase are running. The phase does not end before this returns.
    async fn during_phase(&self, _phase: &str, _unit: &dyn Target) -> Result<(), EnvError> {
        Ok(())
    }

    /// A phase has met its condition and stopped its workers.
    async fn after_phase(&self, _phase: &str, _unit: &dyn Target) -> Result<(), EnvError> {
        Ok(())
    }

    /// A worker is paused at the fault's failpoint. The fault must resume it or end it.
    async fn on_failpoint(
        &self,
        _paused: &FailpointHit,
        _unit: &dyn Target,
    ) -> Result<(), EnvError> {
        Ok(())
    }

    /// The proxy holds the fault's frame, which refers to `events`, until this returns.
    async fn on_frame_held(
        &self,
        _process: &Process,
        _events: &[String],
        _unit: &dyn Target,
    ) -> Result<(), EnvError> {
        Ok(())
    }

    /// The proxy has applied the fault's action to its frame.
    async fn after_frame(
        &self,
        _process: &Process,
        _events: &[String],
        _unit: &dyn Target,
    ) -> Result<(), EnvError> {
        Ok(())
    }
}

/// A schedule has its own trigger, `run::faults::triggers::chaos`.
impl Injector for ChaosSpec {}

/// `run::faults::triggers::interaction` calls its `on_call` with the request.
impl Injector for HttpFaultSpec {}

/// `run::faults::triggers::interaction` calls `interaction::inject`.
impl Injector for InteractionFault {}

/// Not implemented. The planner marks its cells as unsupported, so they never run.
impl Injector for SkewSpec {}

/// Only the subject knows the end of its work, so `run::service` injects this fault.
impl Injector for crate::checks::spec::republish::RepublishSpec {}

/// A rolling restart paces the workload, so `run::service` injects it too.
impl Injector for crate::checks::spec::rolling_restart::RollingRestartSpec {}

impl FaultSpec {
    pub(crate) fn injector(&self) -> &dyn Injector {
        match self {
            Self::Kill(spec) => spec,
            Self::Stall(spec) => spec,
            Self::Freeze(spec) => spec,
            Self::Barrier(spec) => spec,
            Self::Withhold(spec) => spec,
            Self::Admin(spec) => spec,
            Self::Cut(spec) => spec,
            Self::Frame(spec) => spec,
            Self::Restart(spec) => spec,
            Self::Skew(spec) => spec,
            Self::Swap(spec) => spec,
            Self::Terminate(spec) => spec,
            Self::Chaos(spec) => spec,
            Self::Outage(spec) => spec,
            Self::Handover(spec) => spec,
            Self::Republish(spec) => spec,
            Self::RollingRestart(spec) => spec,
            Self::Http(spec) => spec,
            Self::Interaction(spec) => spec,
        }
    }
}
