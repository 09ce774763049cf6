//! `ackproof try`: reads its options, prompts for missing ones and prints its report.

mod against;
#[cfg(test)]
mod cluster_tests;
mod compose_options;
mod http_options;
mod input_options;
mod load_options;
mod loop_arguments;
#[cfg(test)]
mod message_tests;
mod network_options;
mod probe_options;
#[cfg(test)]
mod recording_tests;
mod request_options;
#[cfg(test)]
mod request_tests;
#[cfg(test)]
mod reuse_tests;
#[cfg(test)]
mod role_tests;
#[cfg(test)]
mod sample_tests;
mod server_options;
mod service_options;
#[cfg(test)]
mod tests;
mod values;
mod verdict_options;

use std::io::{BufRead, IsTerminal, Write, stdin};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};

use clap::{ArgMatches, Args, FromArgMatches};

pub(crate) use self::http_options::HttpOptionError;
pub(crate) use self::loop_arguments::LoopArguments;
pub(crate) use self::server_options::NO_UPGRADE;
pub(crate) use self::service_options::ServiceOptions;
use crate::commands::arguments::{IMAGES_VARIABLE, WORKERS_VARIABLE, path_or_built_in};
use crate::commands::error::Error;
use crate::commands::generated::{OUT_DIR, Workspace};
use crate::commands::option_error::OptionError;
use crate::commands::planning::{pin, worker_dirs};
use crate::commands::runner::options::{OnFailure, ProgressOutput, RunOptions};
use crate::commands::runner::server_keeper::ServerKeeper;
use crate::commands::try_command::ServiceTest;
use crate::commands::try_command::selection::Selection;
use crate::commands::{exit, output, stderr};
use crate::host::containers::image::ImageChoice;
use crate::names::BrokerKind;

pub(crate) const BROKER_QUESTION: &str = "Which broker does the consumer use (kafka or pulsar)?";

static MAY_PROMPT: AtomicBool = AtomicBool::new(true);

/// Options of `ackproof try`.
#[derive(Debug, Args)]
pub(crate) struct TryArguments {
    /// Use this broker: kafka or pulsar.
    #[arg(long, value_name = "BROKER")]
    pub broker: Option<String>,
    /// Create the tables from this SQL file, `pg_dump` file or migrations folder, or from several,
    /// separated by commas. Omit it if the service creates them.
    #[arg(long, value_name = "FILE")]
    pub schema: Option<String>,
    /// Judge only these tables, separated by commas. Differences in others are warnings.
    #[arg(long, value_name = "TABLE[.COLUMN]")]
    pub effects: Option<String>,
    /// Build messages from this template. `{event}` is the event id; use `{integer}` or
    /// `{uuid}` for a non-text column. `{key}`, `{amount}` and `{now}` are also available.
    #[arg(long, value_name = "TEXT")]
    pub message: Option<String>,
    /// Set an environment variable for the consumer (repeatable). Placeholders such as `{broker}`,
    /// `{topic}`, `{group}`, `{database}`, `{jdbc_url}` and `{port}` are substituted. `BROKER`,
    /// `TOPIC`, `GROUP` and `DATABASE_URL` are set by default.
    #[arg(long, value_name = "NAME=VALUE")]
    pub env: Vec<String>,
    /// Write the suite to this directory, and the results to its `out` subdirectory.
    #[arg(long, default_value = "ackproof-try")]
    pub dir: PathBuf,
    /// Use the worker in this directory as the producer.
    #[arg(long, env = WORKERS_VARIABLE, default_value = "fixtures/workers/rust")]
    #[arg(value_parser = path_or_built_in())]
    pub workers: PathBuf,
    /// Choose the source of server images.
    #[arg(long, value_enum, default_value = "auto")]
    #[arg(env = IMAGES_VARIABLE, hide_env_values = true)]
    pub(crate) images: ImageChoice,
    /// Print only the result, without progress.
    #[arg(long)]
    pub(crate) quiet: bool,
    /// Start the consumer with this command, in the current directory.
    #[arg(last = true, value_name = "COMMAND")]
    pub command: Vec<String>,
}

impl TryArguments {
    pub(crate) fn broker_kind(&self) -> Result<BrokerKind, OptionError> {
        let broker = self.broker.clone().or_else(|| prompt(BROKER_QUESTION));
        let broker = broker.ok_or(OptionError::MissingBroker)?;
        pin::broker_named(&broker.to_lowercase()).ok_or(OptionError::UnknownBroker(broker))
    }

    pub(crate) fn workspace(&self, service_options: &ServiceOptions) -> Workspace {
        let options = RunOptions {
            images: self.images,
            jobs: service_options.jobs.map(Into::into),
            progress: if self.quiet { ProgressOutput::Nothing } else { ProgressOutput::Everything },
            on_failure: if service_options.fail_fast {
                OnFailure::StartNoMore
            } else {
                OnFailure::GoOn
            },
            ..RunOptions::new(self.dir.join(OUT_DIR))
        };
        Workspace {
            dir: self.dir.clone(),
            workers: self.workers.clone(),
            repository_pins: None,
            pins: service_options.pins.clone(),
            server_configs: service_options.server_configs(),
            cluster: None,
            options,
        }
    }

    fn to_test(&self, service_options: &ServiceOptions) -> Result<ServiceTest, OptionError> {
        let broker = service_options.broker_kind(self)?;
        let mut message = self.message.clone();
        if message.is_none() && service_options.samples.is_none() {
            message =
                prompt("Message template, with {event} for the id (default: {\"event_id\": …}):");
        }
        let mut service = service_options.to_service(self, broker, message)?;
        service.state.witness = service.can_hold_back;
        Ok(ServiceTest {
            service,
            selection: Selection {
                only: service_options.only.clone(),
                skip: service_options.skip.clone(),
                is_thorough: service_options.thorough,
                is_quick: service_options.quick,
                ..Selection::default()
            },
            workspace: self
                .workspace(service_options)
                .with_cluster(service_options.cluster.as_deref(), broker)?
                .with_repository_pins()?,
        })
    }
}

/// Crash-tests a service, prints the results and returns the exit code.
pub(crate) async fn run(
    arguments: &TryArguments,
    service_options: &ServiceOptions,
    looping: &LoopArguments,
    keeper: Option<&ServerKeeper>,
) -> Result<u8, Error> {
    // An invalid `--workers` is reported before any file is written.
    worker_dirs::manifests(&arguments.workers, "--workers")?;
    let mut test = arguments.to_test(service_options)?;
    test.selection.is_last_failed = looping.last_failed;
    test.selection.shard = looping.shard;
    if looping.locked {
        let pins = test.workspace.repository_pins.as_ref();
        test.workspace.options.lock = Some(pins.ok_or(OptionError::LockedWithoutPins)?.lock_file());
    }
    test.service.old_version = against::old_version(looping, &test)?;
    looping.servers.apply_to(&mut test)?;
    test.check_server_configs()?;
    if service_options.list {
        let scenarios = test.list()?;
        if scenarios.is_empty() {
            stderr::message(
                "a typical service has no such scenario; a run finds the names of your tables, \
                 topics and routes",
            );
        }
        return Ok(output::print_result(&format_scenarios(&scenarios), exit::OK));
    }
    Ok(output::print_run(&test.run(keeper).await?))
}

/// Finds what `try` would refuse with these options, but writes and starts nothing.
pub(crate) fn check(matches: &ArgMatches) -> Result<(), Box<dyn std::error::Error>> {
    disable_prompts();
    let arguments = TryArguments::from_arg_matches(matches)?;
    let options = ServiceOptions::from_arg_matches(matches)?;
    // Such a file can still have the options of `chaos` for a reference worker.
    if !options.describes_service(&arguments) {
        return Ok(());
    }
    let mut test = arguments.to_test(&options)?;
    let looping = LoopArguments::from_arg_matches(matches)?;
    looping.servers.apply_to(&mut test)?;
    // The old version is not planned here, and can be the only user of a file.
    if looping.against.is_empty() {
        test.check_server_configs()?;
    }
    Ok(test.check()?)
}

fn format_scenarios(scenarios: &[(String, String)]) -> String {
    let width = scenarios.iter().map(|(id, _)| id.len()).max().unwrap_or(0);
    let lines: Vec<String> =
        scenarios.iter().map(|(id, title)| format!("{id:width$}  {title}")).collect();
    lines.join("\n")
}

/// A service file must behave the same in a terminal as in CI.
pub(crate) fn disable_prompts() {
    MAY_PROMPT.store(false, Ordering::Relaxed);
}

/// Asks on the terminal. `None` if there is no terminal or the answer is empty.
fn prompt(question: &str) -> Option<String> {
    if !stdin().is_terminal() || !MAY_PROMPT.load(Ordering::Relaxed) {
        return None;
    }
    let _ = write!(std::io::stderr(), "{question} ");
    let mut answer = String::new();
    stdin().lock().read_line(&mut answer).ok()?;
    let answer = answer.trim();
    (!answer.is_empty()).then(|| answer.to_owned())
}
