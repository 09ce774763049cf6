//! The options of `try` and `chaos` that take the service from a Compose file.

use clap::Args;

use crate::containers::compose::kind::ServiceKind;
use crate::containers::compose::stack;
use crate::names::BrokerKind;
use crate::suite::compose::ComposeSpec;

#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct ComposeOptions {
    /// Take the service and its servers from this Compose file (repeatable). Without --service,
    /// COMMAND runs on the host.
    #[arg(long, value_name = "FILE", conflicts_with = "image")]
    pub(super) compose: Vec<String>,
    /// Test this service of the Compose file.
    #[arg(long, value_name = "NAME", requires = "compose")]
    #[arg(conflicts_with_all = ["broker_port", "database_port"])]
    pub(super) service: Option<String>,
}

impl ComposeOptions {
    pub(super) fn to_spec(&self) -> Option<ComposeSpec> {
        if self.compose.is_empty() {
            return None;
        }
        let service = self.service.clone().unwrap_or_default();
        // A file that cannot be read is reported before the run starts.
        let without_postgres = stack::load_project(&self.compose).is_ok_and(|project| {
            project.services.values().all(|other| other.kind() != ServiceKind::Postgres)
        });
        Some(ComposeSpec {
            files: self.compose.clone(),
            service,
            without_postgres,
            ..ComposeSpec::default()
        })
    }

    /// The kind of the project's brokers, if it has exactly one kind.
    pub(super) fn broker(&self) -> Result<Option<BrokerKind>, String> {
        if self.compose.is_empty() {
            return Ok(None);
        }
        let kinds = stack::load_project(&self.compose)?.brokers();
        Ok(kinds.first().copied().filter(|_| kinds.len() == 1))
    }
}
