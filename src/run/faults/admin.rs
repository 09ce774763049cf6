//! The `admin` fault: runs an administrative action on one of the unit's topics.

use async_trait::async_trait;

use super::Injector;
use super::injection::Injection;
use super::target::Target;
pub(crate) use crate::checks::spec::admin::{AdminAction, AdminSpec};
use crate::host::env::EnvError;
use crate::names::{TopicRole, serialized_name};
use crate::servers::brokers::BrokerError;

/// Runs the action, and records the broker's response as the receipt.
pub(crate) async fn inject(
    injection: Injection<'_>,
    action: AdminAction,
    topic: TopicRole,
) -> Result<(), BrokerError> {
    let unit = injection.unit;
    let response = unit.broker().administer(unit.names(), topic, action).await?;
    let outcome = if response.holds { Ok(response.text) } else { Err(response.text) };
    injection.record_action(&label(action, topic), outcome);
    Ok(())
}

pub(crate) fn label(action: AdminAction, topic: TopicRole) -> String {
    match action {
        AdminAction::RaiseFeatures => serialized_name(&action),
        _ => format!("{} of {topic}", serialized_name(&action)),
    }
}

#[async_trait]
impl Injector for AdminSpec {
    async fn after_phase(&self, phase: &str, unit: &dyn Target) -> Result<(), EnvError> {
        if self.after != phase {
            return Ok(());
        }
        let injection = Injection::new(&self.id, unit);
        injection.record_trigger(None);
        inject(injection, self.action, self.topic).await.map_err(|error| injection.error(error))
    }
}
