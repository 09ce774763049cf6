//! Gives the share group of a service the configs that its scenario needs. They are not in the
//! suite, because they depend on Kafka's version, and each would cost further fault-free runs.

use super::Unit;
use super::server_features::{SHARE_DLQ_SINCE, SHARE_LIMITS_SINCE, predates};
use crate::checks::spec::FaultSpec;
use crate::checks::spec::interaction::Action;
use crate::names::ServerKind;
use crate::names::interaction::Dependency;
use crate::names::semantics::Semantics;
use crate::suite::definition::share_group::{
    DELIVERY_LIMIT, DLQ_COPIES_RECORDS, DLQ_PREFIX, DLQ_TOPIC, OWN_DLQ,
};
use crate::suite::definition::vocabulary::RECORD_LOCK_SETTING;

/// The record lock of the scenarios that wait for it to expire.
pub(crate) const SHORT_LOCK_MS: u32 = 3000;
/// Kafka allows no more.
pub(crate) const HIGHEST_DELIVERY_LIMIT: &str = "25";

impl Unit {
    /// The semantics of its broker, unless a share group changes them.
    pub(crate) fn semantics(&self) -> Semantics {
        self.broker.semantics().with_share_group(self.topology.has_share_group())
    }

    pub(crate) fn waits_for_lock_expiry(&self) -> bool {
        let mut faults = self.faults.iter().filter_map(FaultSpec::as_interaction);
        self.topology.has_share_group()
            && faults.any(|fault| matches!(fault.action, Action::Outlast | Action::TakeOver))
    }

    /// A config that the suite sets keeps its value.
    pub(super) fn configure_share_groups(&mut self) {
        if !self.topology.has_share_group() {
            return;
        }
        let has = |release_line| !predates(ServerKind::Kafka, &self.server.pin, release_line);
        let mut configs = Vec::new();
        if self.waits_for_lock_expiry() {
            configs.push((RECORD_LOCK_SETTING.0, SHORT_LOCK_MS.to_string()));
        }
        if self.faults.iter().any(costs_deliveries) && has(SHARE_LIMITS_SINCE) {
            configs.push((DELIVERY_LIMIT, HIGHEST_DELIVERY_LIMIT.to_owned()));
        }
        if self.source_dlq().is_some_and(|dlq| dlq.starts_with(DLQ_PREFIX)) && has(SHARE_DLQ_SINCE)
        {
            configs.push((DLQ_TOPIC, OWN_DLQ.to_owned()));
            configs.push((DLQ_COPIES_RECORDS, String::from("true")));
        }
        for destination in
            self.topology.destinations.values_mut().filter(|one| one.is_share_group())
        {
            for (name, value) in &configs {
                destination.group.entry((*name).to_owned()).or_insert_with(|| value.clone());
            }
        }
    }
}

/// Each kill, lost connection or expired lock counts as a delivery of every record that the member
/// has acquired. After an error of a store, only the service decides whether a record comes again.
fn costs_deliveries(fault: &FaultSpec) -> bool {
    let Some(fault) = fault.as_interaction() else {
        return !matches!(fault, FaultSpec::Withhold(_) | FaultSpec::Admin(_));
    };
    !fault.action.fails_request()
        || fault.then.is_some()
        || fault.at.dependency == Dependency::Broker
}
