//! The calls and options that seeds can draw: those that every tested version of the client has.

use std::collections::BTreeSet;

use crate::names::BrokerKind;
use crate::spec::script::{Action, CAPABILITY};
use crate::suite::manifest::ClientManifest;
use crate::suite::vary::VarySpec;

pub(super) struct Space {
    pub(super) broker: BrokerKind,
    pub(super) spec: VarySpec,
    pub(super) capabilities: BTreeSet<String>,
}

impl Space {
    /// The versions belong to one manifest, so they have the same `vary` section.
    pub(super) fn common_to(
        broker: BrokerKind,
        subject: &ClientManifest,
        reference: Option<&ClientManifest>,
    ) -> Result<Self, String> {
        let versions: Vec<&ClientManifest> = [subject].into_iter().chain(reference).collect();
        let mut capabilities: BTreeSet<String> = subject.capabilities.iter().cloned().collect();
        capabilities
            .retain(|name| versions.iter().all(|client| client.capabilities.contains(name)));
        let Some(mut spec) = subject.vary.clone().filter(|_| capabilities.contains(CAPABILITY))
        else {
            return Err(format!(
                "the worker for {} does not support --vary: its manifest needs `vary` and the \
                 capability `{CAPABILITY}`; select another with --workers",
                subject.library
            ));
        };
        let has_option =
            |name: &str| versions.iter().all(|client| client.missing_option(name).is_none());
        spec.producer.retain(|name, _| has_option(name));
        spec.consumer.retain(|name, _| has_option(name));
        spec.features.retain(|_, feature| {
            let mut options = feature.producer.keys().chain(feature.consumer.keys());
            options.all(|name| has_option(name))
                && feature.needs.iter().all(|name| capabilities.contains(name))
        });
        let can_resume = spec.calls.contains(&Action::Resume);
        spec.calls.retain(|call| match call {
            Action::Nack | Action::NackId => capabilities.contains("negative_ack"),
            Action::AckCumulative => capabilities.contains("cumulative_ack"),
            Action::Retry => capabilities.contains("retry_topic"),
            Action::Pause => can_resume,
            _ => true,
        });
        Ok(Self { broker, spec, capabilities })
    }
}
