//! The options of `try` and `chaos` that take the service from a Compose file.

use clap::Args;

use crate::commands::option_error::OptionError;
use crate::host::containers::compose::kind::ServiceKind;
use crate::host::containers::compose::stack;
use crate::names::BrokerKind;
use crate::suite::definition::compose::ComposeSpec;

#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct ComposeOptions {
    /// Take the service and its servers from this Compose file (repeatable). Without --service,
    /// COMMAND runs on the host.
    #[arg(long, value_name = "FILE", conflicts_with = "image")]
    pub(super) compose: Vec<String>,
    /// Test these services of the Compose file. Without --request, the first gets the messages.
    #[arg(long, value_name = "NAME", value_delimiter = ',', requires = "compose")]
    #[arg(conflicts_with_all = ["broker_port", "database_port"])]
    pub(super) service: Vec<String>,
}

impl ComposeOptions {
    /// The services under test. The first gets the workload: the one with this host name, if any.
    pub(super) fn services(&self, entry_host: Option<&str>) -> Result<Vec<String>, OptionError> {
        let mut names = self.service.clone();
        if names.len() < 2 {
            return Ok(names);
        }
        let project = stack::load_project(&self.compose)?;
        for (index, name) in self.service.iter().enumerate() {
            if self.service[..index].contains(name) {
                return Err(OptionError::DuplicateService(name.clone()));
            }
            let hosts = project.host_names(project.service(name)?);
            if entry_host.is_some_and(|host| hosts.contains(host)) {
                names[..=index].rotate_right(1);
            }
        }
        Ok(names)
    }

    pub(super) fn to_spec(&self, service: Option<&String>) -> Option<ComposeSpec> {
        if self.compose.is_empty() {
            return None;
        }
        let service = service.cloned().unwrap_or_default();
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
    pub(super) fn broker(&self) -> Result<Option<BrokerKind>, OptionError> {
        if self.compose.is_empty() {
            return Ok(None);
        }
        let kinds = stack::load_project(&self.compose)?.brokers();
        Ok(kinds.first().copied().filter(|_| kinds.len() == 1))
    }
}
