//! The released trait `Fault`, which `faults::Injector` has replaced.

use async_trait::async_trait;

use super::ground::{Ground, GroundTarget};
use crate::env::EnvError;
use crate::evidence::event::{At, Process};
use crate::faults::Injector;
use crate::spec::{self, FaultSpec};

/// The injector of a built-in fault.
pub struct BuiltIn<'a>(&'a dyn Injector);

/// The occasions on which a fault can act. By default, a fault ignores each of them.
#[async_trait]
pub trait Fault: Send + Sync {
    #[doc(hidden)]
    fn built_in(&self) -> Option<BuiltIn<'_>> {
        None
    }

    async fn strike(&self, held: &At, ground: &dyn Ground) -> Result<(), EnvError> {
        let Some(BuiltIn(injector)) = self.built_in() else { return Ok(()) };
        injector.on_failpoint(held, &GroundTarget(ground)).await
    }

    async fn stand(&self, ground: &dyn Ground) -> Result<(), EnvError> {
        let Some(BuiltIn(injector)) = self.built_in() else { return Ok(()) };
        injector.on_start(&GroundTarget(ground)).await
    }

    async fn phase_begins(&self, phase: &str, ground: &dyn Ground) -> Result<(), EnvError> {
        let Some(BuiltIn(injector)) = self.built_in() else { return Ok(()) };
        injector.before_phase(phase, &GroundTarget(ground)).await
    }

    async fn phase_runs(&self, phase: &str, ground: &dyn Ground) -> Result<(), EnvError> {
        let Some(BuiltIn(injector)) = self.built_in() else { return Ok(()) };
        injector.during_phase(phase, &GroundTarget(ground)).await
    }

    async fn frame_held(
        &self,
        process: &Process,
        events: &[String],
        ground: &dyn Ground,
    ) -> Result<(), EnvError> {
        let Some(BuiltIn(injector)) = self.built_in() else { return Ok(()) };
        injector.on_frame_held(process, events, &GroundTarget(ground)).await
    }

    async fn frame_struck(
        &self,
        process: &Process,
        events: &[String],
        ground: &dyn Ground,
    ) -> Result<(), EnvError> {
        let Some(BuiltIn(injector)) = self.built_in() else { return Ok(()) };
        injector.after_frame(process, events, &GroundTarget(ground)).await
    }

    async fn phase_ended(&self, phase: &str, ground: &dyn Ground) -> Result<(), EnvError> {
        let Some(BuiltIn(injector)) = self.built_in() else { return Ok(()) };
        injector.after_phase(phase, &GroundTarget(ground)).await
    }
}

/// Forwards to the injector of any kind, including those that were added later.
impl Fault for FaultSpec {
    fn built_in(&self) -> Option<BuiltIn<'_>> {
        Some(BuiltIn(self.injector()))
    }
}

impl FaultSpec {
    pub fn action(&self) -> &dyn Fault {
        self
    }
}

impl Fault for spec::kill::KillSpec {
    fn built_in(&self) -> Option<BuiltIn<'_>> {
        Some(BuiltIn(self))
    }
}

impl Fault for spec::stall::StallSpec {
    fn built_in(&self) -> Option<BuiltIn<'_>> {
        Some(BuiltIn(self))
    }
}

impl Fault for spec::freeze::FreezeSpec {
    fn built_in(&self) -> Option<BuiltIn<'_>> {
        Some(BuiltIn(self))
    }
}

impl Fault for spec::barrier::BarrierSpec {
    fn built_in(&self) -> Option<BuiltIn<'_>> {
        Some(BuiltIn(self))
    }
}

impl Fault for spec::withhold::WithholdSpec {
    fn built_in(&self) -> Option<BuiltIn<'_>> {
        Some(BuiltIn(self))
    }
}

impl Fault for spec::admin::AdminSpec {
    fn built_in(&self) -> Option<BuiltIn<'_>> {
        Some(BuiltIn(self))
    }
}

impl Fault for spec::cut::CutSpec {
    fn built_in(&self) -> Option<BuiltIn<'_>> {
        Some(BuiltIn(self))
    }
}

impl Fault for spec::frame::FrameSpec {
    fn built_in(&self) -> Option<BuiltIn<'_>> {
        Some(BuiltIn(self))
    }
}

impl Fault for spec::restart::RestartSpec {
    fn built_in(&self) -> Option<BuiltIn<'_>> {
        Some(BuiltIn(self))
    }
}

impl Fault for spec::unbuilt::SkewSpec {
    fn built_in(&self) -> Option<BuiltIn<'_>> {
        Some(BuiltIn(self))
    }
}

impl Fault for spec::swap::SwapSpec {
    fn built_in(&self) -> Option<BuiltIn<'_>> {
        Some(BuiltIn(self))
    }
}

impl Fault for spec::terminate::TerminateSpec {
    fn built_in(&self) -> Option<BuiltIn<'_>> {
        Some(BuiltIn(self))
    }
}

impl Fault for spec::chaos::ChaosSpec {
    fn built_in(&self) -> Option<BuiltIn<'_>> {
        Some(BuiltIn(self))
    }
}
