//! The options of `try` that upgrade a server, or make the broker a cluster.

use clap::Args;

use super::load_options::LoadOptions;
use crate::commands::option_error::OptionError;
use crate::commands::try_command::ServiceTest;
use crate::names::{BrokerKind, ServerKind};

/// Overrides the key of a service file.
pub(crate) const NO_UPGRADE: &str = "none";

#[derive(Debug, Default, Args)]
pub(crate) struct ServerOptions {
    /// Start on this old version, such as `kafka=4.1.2` or `postgres=15`, and upgrade to the pinned
    /// one under traffic. Only the upgrade and its rollback run. `none` runs the usual scenarios.
    #[arg(long, value_name = "SERVER=OLD")]
    upgrade: Option<String>,
    /// Use a cluster of N brokers. An upgrade is then rolling; otherwise a leader and a coordinator
    /// are also lost. Kafka needs 3 to 5, and Pulsar 2 to 5.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=5))]
    nodes: Option<u32>,
    #[command(flatten)]
    load: LoadOptions,
}

impl ServerOptions {
    pub(super) fn apply_to(&self, test: &mut ServiceTest) -> Result<(), OptionError> {
        let broker = test.service.broker;
        let nodes = self.nodes.unwrap_or(1);
        let upgrade = self.upgrade.as_deref().filter(|value| *value != NO_UPGRADE);
        if test.workspace.cluster.is_some() && (nodes > 1 || upgrade.is_some()) {
            return Err(OptionError::RestartOnCluster);
        }
        if broker == BrokerKind::Kafka && nodes == 2 {
            return Err(OptionError::TwoKafkaNodes);
        }
        if let Some(option) = self.load.first_given().filter(|_| self.upgrade.is_none()) {
            return Err(OptionError::LoadWithoutUpgrade(option));
        }
        test.service.nodes = nodes;
        let Some(value) = upgrade else { return Ok(()) };
        if test.service.old_version.is_some() {
            return Err(OptionError::AgainstWithUpgrade);
        }
        if !test.service.is_template {
            return Err(OptionError::UpgradeWithFixedSamples);
        }
        test.service.load = self.load.to_load();
        let servers = [broker.into(), ServerKind::Postgres].into_iter();
        let mut named = servers.filter_map(|server| {
            let old = value.strip_prefix(&format!("{server}="))?;
            (!old.is_empty()).then_some((server, old))
        });
        let Some((server, old)) = named.next() else {
            return Err(OptionError::MalformedUpgrade { value: value.to_owned(), broker });
        };
        test.start_on(server, old)
            .map_err(|problem| OptionError::InvalidUpgrade { value: value.to_owned(), problem })
    }
}
