//! Connects a run to an existing cluster, checks its permissions, and removes what the run created.

mod certificates;
mod client_properties;
pub(crate) mod cluster_file;
mod cluster_spelling;
pub(crate) mod commands;
pub(crate) mod error;
pub(crate) mod fence;
pub(crate) mod gateway;
mod jks;
pub(super) mod kafka;
mod kafka_addresses;
mod kafka_error_codes;
mod kafka_fetches;
mod kafka_topic_creation;
#[cfg(test)]
mod properties_tests;
mod pulsar;
mod scram;
#[cfg(test)]
mod tests;
pub(super) mod transport;
mod truststore;

use std::io::{Error, Result};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use self::cluster_file::Cluster;
use self::fence::{RefusalHandler, Scope};
use self::gateway::{Gateway, Route, Traffic};
use self::transport::Address;
use super::adapters::with_timeouts;
use super::kafka::KafkaObserver;
use super::kafka::external::GroupResets;
use super::pulsar::PulsarObserver;
use super::{Attestation, Broker};
use crate::host::env::ports::PortAllocator;
use crate::host::process::spawner;
use crate::names::{BrokerKind, EvidenceSource};
use crate::servers::proxy::TcpProxy;

/// A run's access to a cluster. Dropping it closes the gateway.
pub(crate) struct ClusterSession {
    pub(crate) gateway: Arc<Gateway>,
    /// Starts the name of every topic, group and namespace of the run. It ends with a hyphen.
    pub(crate) prefix: String,
    pub(super) bootstrap: Address,
    needs_start: AtomicBool,
    pub(super) group_resets: GroupResets,
}

impl ClusterSession {
    /// Authenticates with the first bootstrap broker that accepts the connection.
    pub(crate) async fn open(cluster: Cluster, run: &str, ports: PortAllocator) -> Result<Self> {
        cluster.secret.as_deref().into_iter().for_each(spawner::withhold);
        // A run id is unique only on one machine.
        let nonce = u32::from_be_bytes(random_bytes()?);
        let prefix = format!("{}{run}-{nonce:08x}-", cluster.file.prefix());
        if let Ok(admin) = cluster.file.parse_admin_address() {
            transport::connect(cluster.tls.as_ref(), &admin).await?;
        }
        let mut errors = Vec::new();
        for bootstrap in cluster.bootstrap.clone() {
            let connected = match cluster.file.broker {
                BrokerKind::Kafka => kafka::list_brokers(&cluster, &bootstrap).await.map(drop),
                BrokerKind::Pulsar => pulsar::check_login(&cluster, &bootstrap).await,
            };
            match connected {
                Ok(()) => return Ok(Self::new(Gateway::new(cluster, ports), prefix, bootstrap)),
                Err(error) => errors.push(error.to_string()),
            }
        }
        Err(Error::other(errors.join("; ")))
    }

    fn new(gateway: Arc<Gateway>, prefix: String, bootstrap: Address) -> Self {
        Self { gateway, prefix, bootstrap, needs_start: false.into(), group_resets: Arc::default() }
    }

    /// `None` for Pulsar, whose clients learn of a broker only when it owns their topic.
    pub(crate) async fn count_nodes(&self) -> Option<usize> {
        let cluster =
            Some(&self.gateway.cluster).filter(|one| one.file.broker == BrokerKind::Kafka)?;
        Some(kafka::list_brokers(cluster, &self.bootstrap).await.ok()?.len())
    }

    /// Opens the proxy that workers bootstrap from.
    pub(crate) fn open_proxy(&self) -> Result<TcpProxy> {
        self.gateway.open_proxy(Route::new(Traffic::Workers, self.bootstrap.clone()))
    }

    /// What the topics of the run start with, and on Kafka also its groups.
    fn run_scope(&self) -> String {
        let file = &self.gateway.cluster.file;
        match file.broker {
            BrokerKind::Kafka => self.prefix.clone(),
            BrokerKind::Pulsar => format!("{}/{}", file.tenant(), self.prefix),
        }
    }

    /// The same for one unit. It ends with a separator, because a short id can start another.
    pub(crate) fn unit_scope(&self, short_id: &str) -> String {
        let separator = match self.gateway.cluster.file.broker {
            BrokerKind::Kafka => '-',
            BrokerKind::Pulsar => '/',
        };
        format!("{}{short_id}{separator}", self.run_scope())
    }

    /// Refuses the requests of a unit's processes for any name outside its scope.
    pub(crate) fn confine(&self, short_id: &str, tag: &str, on_refusal: RefusalHandler) {
        let scope = Scope { prefix: self.unit_scope(short_id), on_refusal };
        self.gateway.confine(tag, scope, self.run_scope());
    }

    /// Checks the permissions and the version, and returns the cluster's observer.
    pub(crate) async fn observer(&self) -> Result<(Arc<dyn Broker>, Attestation)> {
        let file = &self.gateway.cluster.file;
        // Permissions are granted on the prefix. The name of the probe differs in each run.
        let name_prefix = |error: Error| {
            let probe = format!("{}probe", self.prefix);
            let pattern = format!("{}*", file.prefix());
            Error::new(error.kind(), error.to_string().replace(&probe, &pattern))
        };
        let (broker, reported) = match file.broker {
            // The Kafka protocol has no request for the release.
            BrokerKind::Kafka => {
                let observer = KafkaObserver::connect_external(self).await.map_err(name_prefix)?;
                (with_timeouts(file.broker, observer), None)
            }
            BrokerKind::Pulsar => {
                let observer = PulsarObserver::external(self)?;
                observer.check_permissions(&self.prefix).await.map_err(name_prefix)?;
                let reported = observer.reported_version().await.map_err(Error::other)?;
                (with_timeouts(file.broker, observer), reported)
            }
        };
        let version = file.version.clone();
        let grade = match reported {
            None => EvidenceSource::Claimed,
            Some(reported) if reported == version => EvidenceSource::Broker,
            Some(reported) => {
                return Err(Error::other(format!(
                    "the broker reports version {reported}, not {version}; correct `version`"
                )));
            }
        };
        Ok((broker, Attestation { version, grade, artifact: None, plausibility: None }))
    }

    /// A denial is no error, because most scenarios need no transaction.
    pub(crate) async fn transaction_warning(&self) -> Option<String> {
        let file = &self.gateway.cluster.file;
        let is_denied = file.broker == BrokerKind::Kafka
            && matches!(super::kafka::external::denies_transactions(self).await, Ok(true));
        is_denied.then(|| {
            format!(
                "the user lacks Write on transactional ids that start with `{}`, so scenarios with \
                 transactions, such as traffic-log, will be inconclusive; grant it, or set \
                 `prefix` in the cluster file",
                file.prefix()
            )
        })
    }

    /// Removes everything that has the run's prefix, including what interrupted units left.
    pub(crate) async fn clean_up(&self) {
        if let Err(error) = self.remove_all().await {
            tracing::warn!(
                %error,
                "cannot confirm the clean-up; delete any topic, group or namespace named {}*",
                self.prefix
            );
        }
    }

    async fn remove_all(&self) -> Result<()> {
        match self.gateway.cluster.file.broker {
            BrokerKind::Kafka => super::kafka::external::remove_all(self).await,
            BrokerKind::Pulsar => {
                let observer = PulsarObserver::external(self)?;
                observer.remove_all(&self.prefix).await.map_err(Error::other)
            }
        }
    }
}

#[cfg(test)]
impl ClusterSession {
    /// A session with a mock of Pulsar's admin API, which skips the login.
    pub(super) fn with_mock_pulsar(address: &str, token: &str) -> Self {
        let text = format!(
            "broker: pulsar\nvendor: mock\nversion: 3.0.7\ntls: false\naddress: {address}\n\
             admin_address: {address}"
        );
        let file = cluster_file::ClusterFile::parse(&text).expect("a valid cluster file");
        let mut cluster = file.load(std::path::Path::new("")).expect("no file to read");
        cluster.secret = Some(token.to_owned());
        let bootstrap = cluster.bootstrap[0].clone();
        let gateway = Gateway::new(cluster, PortAllocator::new(None));
        Self::new(gateway, String::from("ap-test-"), bootstrap)
    }
}

impl Drop for ClusterSession {
    fn drop(&mut self) {
        self.gateway.close();
    }
}

fn random_bytes<const N: usize>() -> Result<[u8; N]> {
    let mut bytes = [0; N];
    ring::rand::SecureRandom::fill(&ring::rand::SystemRandom::new(), &mut bytes)
        .map_err(|_| Error::other("the system's random number generator failed"))?;
    Ok(bytes)
}
