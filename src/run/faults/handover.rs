//! The `handover` fault: moves a consumer's work to another instance between two phases.

use async_trait::async_trait;

use super::Injector;
use super::injection::Injection;
use super::target::Target;
use crate::checks::spec::handover::HandoverSpec;
use crate::host::env::EnvError;

#[async_trait]
impl Injector for HandoverSpec {
    async fn after_phase(&self, phase: &str, unit: &dyn Target) -> Result<(), EnvError> {
        if self.after != phase {
            return Ok(());
        }
        let injection = Injection::new(&self.id, unit);
        injection.record_trigger(None);
        injection.record_action("handover", unit.switch_instance(&self.worker).await?);
        Ok(())
    }
}
