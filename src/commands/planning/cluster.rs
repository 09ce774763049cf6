//! The cluster that `--cluster` names, as far as planning needs it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use super::pin::is_of_broker;
use crate::commands::error::Error;
use crate::commands::stderr;
use crate::host::env::ports::PortAllocator;
use crate::host::env::settings::ServerSettings;
use crate::names::BrokerKind;
use crate::plan::Plan;
use crate::plan::external::groups::{GroupNeeds, mark_lacks};
use crate::plan::external::{self, BrokerSettings};
use crate::servers::brokers::external::ClusterSession;
use crate::servers::brokers::external::cluster_file::ClusterFile;
use crate::servers::brokers::external::error::ClusterError;
use crate::servers::brokers::kafka::offered::find_lack;
use crate::suite::loading::problem::{Problem, ProblemDetails};
use crate::suite::validation::rule::Rule;

/// Why nothing can run on the cluster of a file.
#[derive(Debug, thiserror::Error)]
#[error("--cluster {path}: {reason}")]
pub(crate) struct ClusterRefusal {
    path: String,
    reason: Reason,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum Reason {
    #[error(transparent)]
    File(Box<ClusterError>),
    #[error("the file declares the version; remove --pin {0}")]
    Pinned(String),
    #[error("its broker is {declared}; remove --broker {given}")]
    OtherBroker { declared: BrokerKind, given: BrokerKind },
    #[error("no selected cell uses {0}; change the selection")]
    NoCell(BrokerKind),
    #[error("no scenario can run: {0}")]
    Unsupported(String),
    #[error(
        "the fixed topic {0} could be a real one on this cluster: let the service read its topics \
         from $TOPIC and $DLQ, and name further ones like `{{topic}}.out`"
    )]
    FixedTopic(String),
    #[error(
        "the fixed group {0} could be a real one on this cluster: let the service read it from \
         $GROUP, and pass no --group"
    )]
    FixedGroup(String),
}

impl From<ClusterRefusal> for Vec<Problem> {
    fn from(refusal: ClusterRefusal) -> Self {
        let rule = match refusal.reason {
            Reason::Pinned(_) => Rule::BadPin,
            Reason::NoCell(_) => Rule::NoCell,
            _ => Rule::BadOption,
        };
        vec![Problem::in_request(rule, ProblemDetails::new(refusal.to_string()))]
    }
}

#[derive(Debug, Clone)]
pub(crate) struct ExistingCluster {
    /// Of the cluster file, as it was given.
    pub(crate) path: String,
    pub(crate) broker: BrokerKind,
    version: String,
    settings: BrokerSettings,
}

impl ExistingCluster {
    pub(crate) fn read(path: &str) -> Result<Self, ClusterRefusal> {
        let file = ClusterFile::read(Path::new(path)).map_err(|error| ClusterRefusal {
            path: path.to_owned(),
            reason: Reason::File(Box::new(error)),
        })?;
        if file.has_vendors_number() {
            stderr::warn_once(&format!(
                "{path}: {} is no release of Apache {}; set `version` to the release that the \
                 server is compatible with, and `vendor_version` to its own",
                file.version, file.broker
            ));
        }
        let ClusterFile { broker, version, mut settings, is_assumed, commands, .. } = file;
        settings.can_restart = commands.is_some();
        if is_assumed {
            stderr::warn_once(&format!(
                "{path} does not give the cluster's version, so Kafka {version} is assumed; to \
                 declare it, pass a YAML file with `broker`, `vendor`, `version` and \
                 `properties_file` as --cluster"
            ));
        }
        Ok(Self { path: path.to_owned(), broker, version, settings })
    }

    pub(crate) fn refuse(&self, reason: Reason) -> ClusterRefusal {
        ClusterRefusal { path: self.path.clone(), reason }
    }

    /// The declared version, as a value of `--pin`.
    pub(crate) fn pin(&self) -> String {
        format!("{}={}", self.broker, self.version)
    }

    pub(crate) fn check_pins(&self, pins: &[String]) -> Result<(), ClusterRefusal> {
        match pins.iter().find(|pin| is_of_broker(pin, self.broker)) {
            Some(pin) => Err(self.refuse(Reason::Pinned(pin.clone()))),
            None => Ok(()),
        }
    }

    /// Marks the cells that need a kind of group or a group config that the cluster does not offer.
    /// It connects only if some cell has such a need.
    pub(super) async fn mark_missing_features(&self, plan: Plan) -> Result<Plan, Error> {
        let units = plan.units.iter().filter(|unit| unit.broker == BrokerKind::Kafka);
        let all_needs = BTreeSet::from_iter(units.filter_map(GroupNeeds::of));
        if all_needs.is_empty() || self.broker != BrokerKind::Kafka {
            return Ok(plan);
        }
        let settings = ServerSettings::from_environment().map_err(Error::Environment)?;
        let session = self.connect(PortAllocator::new(settings.ports)).await.map_err(|error| {
            let path = &self.path;
            Error::Inconclusive(format!(
                "cannot use the cluster in {path}: {error}; nothing was run"
            ))
        })?;
        let mut lacks = BTreeMap::new();
        for needs in all_needs {
            if let Some(lack) = find_lack(&session, &needs).await {
                lacks.insert(needs, lack);
            }
        }
        Ok(mark_lacks(plan, &lacks))
    }

    async fn connect(&self, ports: PortAllocator) -> io::Result<ClusterSession> {
        let path = Path::new(&self.path);
        let file = ClusterFile::read(path).map_err(io::Error::other)?;
        let cluster = file.load(path.parent().unwrap_or(path)).map_err(io::Error::other)?;
        ClusterSession::open(cluster, "features", ports).await
    }

    /// Moves the plan's units to the cluster, and marks the cells that it cannot run.
    pub(crate) fn restrict(&self, plan: Plan) -> Plan {
        external::restrict(plan, &self.path, self.broker, &self.settings)
    }
}
