//! The options of `try` and `chaos` that take the service from a Compose file.

use clap::Args;

use crate::containers::compose::kind::ServiceKind;
use crate::containers::compose::stack;
use crate::names::BrokerKind;
use crate::suite::compose::ComposeSpec;

#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct ComposeOptions {
    /// Take the service's image, environment and dependencies from this Compose file (repeatable).
    #[arg(long, value_name = "FILE", requires = "service")]
    #[arg(conflicts_with_all = ["image", "broker_port", "database_port"])]
    compose: Vec<String>,
    /// Test this service of the Compose file.
    #[arg(long, value_name = "NAME", requires = "compose")]
    service: Option<String>,
}

impl ComposeOptions {
    pub(super) fn to_spec(&self) -> Option<ComposeSpec> {
        let service = self.service.clone()?;
        // A file that cannot be read is reported before the run starts.
        let without_postgres = stack::load_project(&self.compose).is_ok_and(|project| {
            project.services.values().all(|other| other.kind() != ServiceKind::Postgres)
        });
        Some(ComposeSpec { files: self.compose.clone(), service, without_postgres })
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
