//! The `withhold` fault: leaves a topic or subscription uncreated, and proves that it is absent.

use async_trait::async_trait;

use super::Injector;
use super::injection::Injection;
use super::target::Target;
pub(crate) use crate::checks::spec::withhold::{WithheldResource, WithholdSpec};
use crate::evidence::event::FaultStage;
use crate::host::env::EnvError;
use crate::names::serialized_name;
use crate::servers::brokers::BrokerError;

#[async_trait]
impl Injector for WithholdSpec {
    async fn on_start(&self, unit: &dyn Target) -> Result<(), EnvError> {
        self.record_absence(unit).await
    }

    async fn before_phase(&self, phase: &str, unit: &dyn Target) -> Result<(), EnvError> {
        if self.heal_in.as_deref() != Some(phase) {
            return Ok(());
        }
        // The earlier phases prove nothing unless it stayed absent until now.
        self.record_absence(unit).await?;
        let broker = unit.broker();
        let creation =
            broker.create(unit.names(), unit.topology(), self.piece).await.map_err(failed)?;
        let absence = broker.absent(unit.names(), self.piece).await.map_err(failed)?;
        Injection::new(&self.id, unit).record(FaultStage::Healed {
            proof: format!("{}; then: {}", creation.text, absence.text),
            verified: creation.holds && !absence.holds,
        });
        Ok(())
    }

    async fn after_phase(&self, _phase: &str, unit: &dyn Target) -> Result<(), EnvError> {
        // Healing has its own check, and the first consumer creates a source subscription.
        if self.heal_in.is_some() || self.piece == WithheldResource::Subscription {
            return Ok(());
        }
        self.record_absence(unit).await
    }
}

impl WithholdSpec {
    async fn record_absence(&self, unit: &dyn Target) -> Result<(), EnvError> {
        let absence = unit.broker().absent(unit.names(), self.piece).await.map_err(failed)?;
        Injection::new(&self.id, unit).record(FaultStage::Withheld {
            piece: serialized_name(&self.piece),
            proof: absence.text,
            absent: absence.holds,
        });
        Ok(())
    }
}

fn failed(error: BrokerError) -> EnvError {
    EnvError::new("withhold", error)
}
