//! The Java classes that a test server gets from a configuration file. Any other class is left out
//! as a plugin, because the image may lack it.

/// Pulsar's own alternatives to a default, of those that decide how messages are delivered.
const CHOICES: [&str; 5] = [
    "org.apache.pulsar.broker.delayed.BucketDelayedDeliveryTrackerFactory",
    "org.apache.pulsar.broker.loadbalance.extensions.ExtensibleLoadManagerImpl",
    "org.apache.pulsar.broker.loadbalance.extensions.channel.\
     ServiceUnitStateMetadataStoreTableViewImpl",
    "org.apache.pulsar.broker.loadbalance.impl.SimpleLoadManagerImpl",
    "org.apache.pulsar.broker.service.persistent.DispatchRateLimiterFactoryClassic",
];

/// Classes that a server loads at its start, each with the first major version that lacks it.
const REMOVED: [(&str, u32); 1] = [
    // It is in the `bookkeeper.conf` of Pulsar 4.2, and of later releases of 4.0.
    ("org.apache.pulsar.metrics.prometheus.bookkeeper.PrometheusMetricsProvider", 5),
];

pub(super) fn is_choice(value: &str) -> bool {
    CHOICES.contains(&value)
}

pub(super) fn is_removed(value: &str, version: &str) -> bool {
    let major = version.split('.').next().and_then(|major| major.parse::<u32>().ok());
    REMOVED.iter().any(|(class, since)| *class == value && major.is_some_and(|own| own >= *since))
}

/// A standalone server has no load to manage, and runs without the system topics for it.
pub(super) fn needs_cluster(key: &str) -> bool {
    key.starts_with("loadManager") && key.ends_with("ClassName")
}
