//! Connects to an existing Kafka or Pulsar cluster, and presents it as a server without containers.

use std::io::{self, Error};
use std::path::Path;
use std::time::Instant;

use super::node::Node;
use super::{BootSetup, Server};
use crate::checks::format_count;
use crate::host::containers::image::ResolvedImage;
use crate::host::env::EnvError;
use crate::host::wait::millis;
use crate::names::{EvidenceSource, ServerKind};
use crate::plan::external::{EXTERNAL_SOURCE, ReservedSetting, reject_reserved_setting};
use crate::plan::{Plan, ServerKey};
use crate::servers::brokers::external::ClusterSession;
use crate::servers::brokers::external::cluster_file::ClusterFile;

#[derive(Debug, thiserror::Error)]
pub(crate) enum AccessError {
    #[error(transparent)]
    Reserved(#[from] ReservedSetting),
    #[error("{0}; nothing was run")]
    Connect(#[from] EnvError),
}

/// Tests access to the plan's cluster, if it has one, so that errors do not wait for any build.
/// Returns a warning if only some scenarios lack a permission.
pub(crate) async fn check_access(
    plan: &Plan,
    setup: &BootSetup,
) -> Result<Option<String>, AccessError> {
    reject_reserved_setting(plan)?;
    let cluster = plan
        .units
        .iter()
        .find_map(|unit| Some((&unit.server, unit.server.cluster_file.as_deref()?)));
    let Some((key, file)) = cluster else { return Ok(None) };
    let server = connect(key, file, setup).await?;
    if let Some(session) = server.first_node().session() {
        return Ok(session.transaction_warning().await);
    }
    Ok(None)
}

pub(super) async fn connect(
    key: &ServerKey,
    file: &str,
    setup: &BootSetup,
) -> Result<Server, EnvError> {
    let opened = open(key, Path::new(file), setup).await;
    opened.map_err(|error| EnvError::new(format!("cannot use the cluster in {file}"), error))
}

async fn open(key: &ServerKey, path: &Path, setup: &BootSetup) -> io::Result<Server> {
    let started = Instant::now();
    let file = ClusterFile::read(path).map_err(Error::other)?;
    if key.kind != ServerKind::from(file.broker) || key.pin != file.version {
        let detail = format!("the plan is for {} {}; start a new run", key.kind, key.pin);
        return Err(Error::other(detail));
    }
    let vendor = file.product();
    let facts = [("storage", &file.storage), ("started with", &file.started_with)];
    let declared =
        facts.iter().filter_map(|(name, text)| Some(format!(", {name}: {}", text.as_ref()?)));
    let mut declared: String = declared.collect();
    declared.extend(file.commands.as_ref().map(|commands| format!(", {}", commands.describe())));
    let origin = if file.is_assumed { "assumed" } else { "declared" };
    let settings = serde_json::to_string(&file.settings)?;
    let cluster = file.load(path.parent().unwrap_or(path)).map_err(Error::other)?;
    let session = ClusterSession::open(cluster, &setup.run, setup.ports.clone()).await?;
    let (broker, attested) = match session.observer().await {
        Ok(observer) => observer,
        Err(error) => {
            session.clean_up().await;
            return Err(error);
        }
    };
    let basis = if attested.grade == EvidenceSource::Claimed { origin } else { "attested" };
    let nodes = session
        .count_nodes()
        .await
        .map(|count| format!(", {}", format_count(count as u64, "node")));
    let digest = format!(
        "{origin} vendor, {basis} version {}{}, declared settings {settings}{declared}",
        key.pin,
        nodes.unwrap_or_default()
    );
    Ok(Server {
        key: key.clone(),
        nodes: vec![Node::external(key, session, broker, setup)?],
        image: ResolvedImage { name: vendor, digest, source: EXTERNAL_SOURCE },
        attested,
        boot_ms: millis(started.elapsed()),
    })
}

impl Server {
    /// The prefix of a unit's topics and groups, if this is an existing cluster.
    pub(crate) fn external_prefix(&self, short_id: &str) -> Option<String> {
        self.first_node().session().map(|session| format!("{}{short_id}", session.prefix))
    }

    /// Stops a scenario if the gateway fails, which must not count against the client under test.
    pub(crate) async fn run_until_gateway_fails<T>(
        &self,
        scenario: impl Future<Output = T>,
    ) -> Result<T, EnvError> {
        let failure = async {
            match self.first_node().session() {
                Some(session) => session.gateway.next_failure().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            reason = failure => Err(EnvError::new("cluster connection", reason)),
            output = scenario => Ok(output),
        }
    }
}
