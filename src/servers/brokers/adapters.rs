//! Selects the Kafka or Pulsar implementation for a [`BrokerKind`]. Anything specific to one broker
//! belongs in that broker's module.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::timeouts::{CALL_TIMEOUT, TimeoutBroker};
use super::{Broker, BrokerError, kafka, pulsar};
use crate::host::containers::spec::{ServerAddresses, ServerSpec};
use crate::names::{BrokerKind, ServerKind};

/// Describes the container of a broker version. `settings` use the broker's configuration keys.
pub fn server_spec(
    kind: BrokerKind,
    pin: &str,
    settings: &BTreeMap<String, String>,
    addresses: ServerAddresses,
) -> Result<ServerSpec, InvalidSetting> {
    match kind {
        BrokerKind::Kafka => kafka::server_spec(pin, settings, addresses),
        BrokerKind::Pulsar => pulsar::server_spec(pin, settings, addresses),
    }
}

/// Creates a broker's observer. It connects lazily, so the server may still be starting.
pub fn connect(
    kind: BrokerKind,
    addresses: &ServerAddresses,
) -> Result<Arc<dyn Broker>, BrokerError> {
    let address = format!("127.0.0.1:{}", addresses.observer);
    match kind {
        BrokerKind::Kafka => {
            let observer = kafka::KafkaObserver::new(&address, addresses.cluster_size());
            Ok(with_timeouts(kind, observer))
        }
        BrokerKind::Pulsar => {
            let observer = pulsar::PulsarObserver::new(&format!("http://{address}"))?;
            Ok(with_timeouts(kind, observer.with_service_port(addresses.behind_link)))
        }
    }
}

pub(super) fn with_timeouts(kind: BrokerKind, inner: impl Broker + 'static) -> Arc<dyn Broker> {
    Arc::new(TimeoutBroker { kind, inner, timeout: CALL_TIMEOUT })
}

/// A server setting that is reserved, or that cannot be passed to the container unchanged.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
#[error("invalid {server} setting '{name}': {why}")]
pub struct InvalidSetting {
    pub server: ServerKind,
    pub name: String,
    pub why: String,
}

impl InvalidSetting {
    pub(super) fn new(server: ServerKind, name: &str, why: &str) -> Self {
        let name = name.chars().take(80).collect();
        Self { server, name, why: why.to_owned() }
    }
}
