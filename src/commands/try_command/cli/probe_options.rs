//! The options of `try` and `chaos` for a service's stores outside PostgreSQL.

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;

use super::values::split_command;
use crate::commands::option_error::OptionError;
use crate::evidence::secrets::externalize;
use crate::suite::definition::program::ServiceSpec;

#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct ProbeOptions {
    /// Compare another store, whose state this command prints as JSON Lines (repeatable).
    #[arg(long, value_name = "NAME=COMMAND")]
    probe: Vec<String>,
    /// Empty the service's other stores with this command before each scenario.
    #[arg(long, value_name = "COMMAND")]
    reset: Option<String>,
}

impl ProbeOptions {
    /// Adds the commands to a program, and the variables that their secrets need to `secrets`.
    pub(super) fn attach_to(
        &self,
        service: &mut ServiceSpec,
        secrets: &mut BTreeSet<String>,
    ) -> Result<(), OptionError> {
        for probe in &self.probe {
            // A command without a name may have a `=` and a secret, so neither part is quoted.
            let pair = probe.split_once('=').filter(|(name, _)| !name.contains(' '));
            let (name, command) = pair.ok_or(OptionError::UnnamedProbe)?;
            let command = split_command("--probe", Some(command))?;
            if service.probes.insert(name.to_owned(), command).is_some() {
                return Err(OptionError::DuplicateProbe(name.to_owned()));
            }
        }
        service.reset = split_command("--reset", self.reset.as_deref())?;
        for command in service.store_commands_mut() {
            secrets.extend(externalize(command, &mut BTreeMap::new()));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn attach(probes: &[&str]) -> Result<ServiceSpec, OptionError> {
        let probe = probes.iter().copied().map(String::from).collect();
        let options = ProbeOptions { probe, reset: Some(String::from("rm -f totals.db")) };
        let mut service = ServiceSpec::default();
        options.attach_to(&mut service, &mut BTreeSet::new())?;
        Ok(service)
    }

    #[test]
    fn commands_are_split_into_words() {
        let program = attach(&["totals=dump --where 'a = 1'"]).expect("valid");
        assert_eq!(program.probes["totals"], ["dump", "--where", "a = 1"]);
        assert_eq!(program.reset, ["rm", "-f", "totals.db"]);
    }

    #[test]
    fn a_probe_needs_a_command_and_a_name_of_its_own() {
        for (probes, expected) in [
            (&["dump"][..], "expected NAME=COMMAND"),
            (&["dump --host=cache"][..], "expected NAME=COMMAND"),
            (&["totals="][..], "the command is empty"),
            (&["totals=a", "totals=b"][..], "two probes are named `totals`"),
        ] {
            let error = attach(probes).expect_err("invalid").to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
