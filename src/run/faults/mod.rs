//! Injects faults, with one file for each kind.
//!
//! An injector only records what it did and saw. `verdict` decides from those records whether the
//! fault was confirmed. Phases and failpoints trigger an injector through [`Injector`], and chaos
//! steps call the same functions.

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
use crate::evidence::event::FailpointHit;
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
}

/// Stands for a fault that acts on none of those occasions.
struct TriggeredElsewhere;

impl Injector for TriggeredElsewhere {}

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
            Self::Restart(spec) => spec,
            Self::Swap(spec) => spec,
            Self::Terminate(spec) => spec,
            Self::Handover(spec) => spec,
            // `triggers::interaction` injects these at a request.
            Self::Frame(_) | Self::Outage(_) | Self::Http(_) | Self::Interaction(_)
            // A schedule has its own trigger, `triggers::chaos`.
            | Self::Chaos(_)
            // `run::service` injects these, because only the subject knows the end of its work, and
            // a rolling restart paces the workload.
            | Self::Republish(_) | Self::RollingRestart(_)
            // Not implemented. The planner marks its cells as unsupported, so they never run.
            | Self::Skew(_) => &TriggeredElsewhere,
        }
    }
}
