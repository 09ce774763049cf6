//! Admin: an administrative action on a topic after a phase, with the broker's answer as receipt.
//! An ended phase comes in; the action is done once, and the broker's own words are recorded.
//! It must never act on a topic that the unit does not own.

use async_trait::async_trait;

use super::ground::Ground;
use super::{Fault, record};
use crate::env::EnvError;
use crate::evidence::event::FaultStage;
use crate::names::wire_name;
pub use crate::spec::admin::{AdminAction, AdminSpec};

#[async_trait]
impl Fault for AdminSpec {
    async fn phase_ended(&self, phase: &str, ground: &dyn Ground) -> Result<(), EnvError> {
        if self.after != phase {
            return Ok(());
        }
        record(ground, &self.id, FaultStage::Triggered { process: None, point: None, event: None });
        let answer = ground
            .broker()
            .administer(ground.names(), self.topic, self.action)
            .await
            .map_err(|e| EnvError::new(format!("fault {}", self.id), e))?;
        let stage = FaultStage::Administered {
            action: match self.action {
                AdminAction::UnloadAndTrim
                | AdminAction::Compact
                | AdminAction::AddPartition
                | AdminAction::DeleteRecords
                | AdminAction::TerminateTopic => {
                    format!("{} of {}", wire_name(&self.action), self.topic)
                }
                AdminAction::RaiseFeatures => wire_name(&self.action),
            },
            answer: answer.text,
            took_effect: answer.holds,
        };
        record(ground, &self.id, stage);
        Ok(())
    }
}
