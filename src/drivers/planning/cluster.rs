//! The cluster that `--cluster` names, as far as planning needs it.

use std::path::Path;

use crate::brokers::external::cluster_file::ClusterFile;
use crate::drivers::stderr;
use crate::names::BrokerKind;
use crate::plan::Plan;
use crate::plan::external::{self, BrokerSettings};

#[derive(Debug, Clone)]
pub(crate) struct ExistingCluster {
    /// Of the cluster file, as it was given.
    pub(crate) path: String,
    pub(crate) broker: BrokerKind,
    version: String,
    settings: BrokerSettings,
}

impl ExistingCluster {
    pub(crate) fn read(path: &str) -> Result<Self, String> {
        let file = ClusterFile::read(Path::new(path))
            .map_err(|problem| error_in(path, &problem.to_string()))?;
        let ClusterFile { broker, version, settings, is_assumed, .. } = file;
        if is_assumed {
            stderr::warn_once(&format!(
                "{path} does not give the cluster's version, so Kafka {version} is assumed; to \
                 declare it, pass a YAML file with `broker`, `vendor`, `version` and \
                 `properties_file` as --cluster"
            ));
        }
        Ok(Self { path: path.to_owned(), broker, version, settings })
    }

    pub(crate) fn error(&self, problem: &str) -> String {
        error_in(&self.path, problem)
    }

    /// The declared version, as a value of `--pin`.
    pub(crate) fn pin(&self) -> String {
        format!("{}={}", self.broker, self.version)
    }

    pub(crate) fn check_pins(&self, pins: &[String]) -> Result<(), String> {
        let prefix = format!("{}=", self.broker);
        match pins.iter().find(|pin| pin.starts_with(&prefix)) {
            Some(pin) => {
                Err(self.error(&format!("the file declares the version; remove --pin {pin}")))
            }
            None => Ok(()),
        }
    }

    /// Moves the plan's units to the cluster, and marks the cells that it cannot run.
    pub(crate) fn restrict(&self, plan: Plan) -> Plan {
        external::restrict(plan, &self.path, self.broker, &self.settings)
    }
}

fn error_in(path: &str, problem: &str) -> String {
    format!("--cluster {path}: {problem}")
}
