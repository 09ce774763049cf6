//! Reads the version of a bookie from a jar's name in its container. Its protocol reports none.

use crate::names::EvidenceSource;
use crate::servers::brokers::pulsar::admin::broker_error;
use crate::servers::brokers::{Attestation, BrokerError};

/// Upstream's jars have their group in front of this name.
const ARTIFACT: &str = "pulsar-broker-";

pub(crate) fn listing_command() -> Vec<String> {
    ["sh", "-c", &format!("ls lib/*{ARTIFACT}[0-9]*.jar")].map(String::from).into()
}

/// `listing` is the output of [`listing_command`].
pub(crate) fn attest(listing: &str) -> Result<Attestation, BrokerError> {
    let path = listing.trim();
    let name = path.strip_suffix(".jar").filter(|_| !path.contains('\n'));
    let (_, version) = name.and_then(|name| name.rsplit_once(ARTIFACT)).ok_or_else(|| {
        broker_error("read the version", &format!("expected one jar of the broker, found `{path}`"))
    })?;
    let artifact = Some(path.to_owned());
    Ok(Attestation { artifact, ..Attestation::new(version, EvidenceSource::Artifact) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exactly_one_jar_gives_the_version() {
        let version = |listing| attest(listing).ok().map(|attested| attested.version);
        assert_eq!(version("lib/pulsar-broker-4.2.4.jar\n").as_deref(), Some("4.2.4"));
        let upstream = "lib/org.apache.pulsar-pulsar-broker-5.0.0-M2.jar\n";
        assert_eq!(version(upstream).as_deref(), Some("5.0.0-M2"));
        assert_eq!(version("lib/pulsar-broker-4.0.7.jar\nlib/pulsar-broker-4.2.4.jar\n"), None);
        assert_eq!(version(""), None);
    }
}
