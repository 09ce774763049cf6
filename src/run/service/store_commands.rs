//! Runs a service's probes and its reset command, with the service's variables and placeholders.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::time::Duration;

use async_trait::async_trait;
use tokio::sync::Mutex;

use super::{command, launches};
use crate::checks::completion::limits::STORE_TIMEOUT;
use crate::evidence::event::{Exit, Process};
use crate::evidence::secrets::redact_log;
use crate::host::env::EnvError;
use crate::host::process::spawner::{ProcessSpec, SpawnedProcess, Spawner};
use crate::host::process::tree::{KillTreeOnDrop, TAG_VARIABLE};
use crate::names::Cause;
use crate::run::faults::triggers::http::Endpoints;
use crate::run::service::log_lines::last_lines;
use crate::run::unit::context::{UnitContext, abort};
use crate::servers::effects::EffectSource;
use crate::servers::effects::probes::{CommandError, ERROR_PLACE, StoreCommands};
use crate::suite::definition::program::ServiceSpec;

const MAX_OUTPUT_MIB: usize = 64;
const MAX_OUTPUT_BYTES: usize = MAX_OUTPUT_MIB << 20;
/// How much of a failed command's stderr an error shows.
const ERROR_LINES: usize = 5;

/// The commands that a unit has built, by worker and command line.
#[derive(Debug, Default)]
pub(crate) struct BuiltCommands(Mutex<BTreeMap<(String, Vec<String>), ProcessSpec>>);

#[async_trait]
impl StoreCommands for UnitContext {
    async fn run_store_command(
        &self,
        worker: &str,
        words: &[String],
    ) -> Result<Vec<u8>, CommandError> {
        let process = Process { worker: format!("{worker}-store"), incarnation: 1 };
        let built = build_once(self, worker, words, &process).await;
        let built =
            built.map_err(|error| CommandError::Failed(format!("cannot start: {error}")))?;
        let tag = format!("{}/{process}", self.tag);
        let outcome = run_to_end(&self.spawner, built.clone(), tag.clone(), STORE_TIMEOUT).await;
        if launches::take_tls_failure(&launches::of(self.supervisor(), &self.tag, &process))
            && outcome.is_err()
        {
            return run_to_end(&self.spawner, built, tag, STORE_TIMEOUT).await;
        }
        outcome
    }

    fn abort_for_store(&self, error: &EnvError) {
        abort(self, Cause::Environment, ERROR_PLACE, error.detail.clone());
    }

    fn is_aborted_for_store(&self) -> bool {
        self.progress().is_aborted_at(ERROR_PLACE)
    }
}

/// Building needs PostgreSQL, which a fault can stop. Each command first runs while the unit is
/// provisioned, before any fault.
async fn build_once(
    context: &UnitContext,
    worker: &str,
    words: &[String],
    process: &Process,
) -> Result<ProcessSpec, EnvError> {
    let mut commands = context.supervisor().store_commands.0.lock().await;
    let key = (worker.to_owned(), words.to_vec());
    if let Some(built) = commands.get(&key) {
        return Ok(built.clone());
    }
    // The command can contain the URLs of endpoints, which would be provisioned after the probes.
    Endpoints(&context.progress().http).provision().await?;
    let spec = &context.unit.workers[worker];
    let service = spec.program.clone().unwrap_or_default();
    // The command runs on the host, because the image of a service has no client for its stores.
    let program = ServiceSpec {
        command: words.to_vec(),
        directory: None,
        image: None,
        compose: None,
        ..service
    };
    let built = command::build(context, spec, &program, process).await?;
    commands.insert(key, built.clone());
    Ok(built)
}

/// Returns the command's standard output, and kills any process that it leaves behind.
async fn run_to_end(
    spawner: &Spawner,
    mut command: ProcessSpec,
    tag: String,
    timeout: Duration,
) -> Result<Vec<u8>, CommandError> {
    command.env.insert(TAG_VARIABLE.to_owned(), tag.clone());
    let SpawnedProcess { process, stdin, stdout, stderr } = match spawner.spawn(command).await {
        Ok(spawned) => spawned,
        Err(error) => {
            return Err(CommandError::Unusable(format!("cannot start: {}", error.detail)));
        }
    };
    let _guard = KillTreeOnDrop(tag);
    drop(stdin);
    let ending = async { tokio::try_join!(process.wait(), read_pipe(stdout), read_pipe(stderr)) };
    let Ok(ended) = tokio::time::timeout(timeout, ending).await else {
        return Err(CommandError::Unusable(format!("did not end within {} s", timeout.as_secs())));
    };
    let (exit, output, errors) =
        ended.map_err(|error| CommandError::Unusable(format!("cannot be read: {error}")))?;
    if exit == Exit::Code(0) {
        return Ok(output);
    }
    Err(CommandError::Failed(format!("exited with {exit}{}", describe_stderr(&errors))))
}

async fn read_pipe(pipe: Box<dyn Read + Send>) -> io::Result<Vec<u8>> {
    let read = move || -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        pipe.take(MAX_OUTPUT_BYTES as u64 + 1).read_to_end(&mut bytes)?;
        if bytes.len() > MAX_OUTPUT_BYTES {
            return Err(io::Error::other(format!("it printed more than {MAX_OUTPUT_MIB} MiB")));
        }
        Ok(bytes)
    };
    tokio::task::spawn_blocking(read).await.map_err(io::Error::other)?
}

/// Standard output is not shown, because it has the rows of the store.
fn describe_stderr(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    // Redacting comes before shortening, which could leave half of a secret.
    let lines = text.lines().filter(|line| !line.trim().is_empty()).map(redact_log);
    match last_lines(lines, ERROR_LINES) {
        Some(tail) => format!("; its stderr ends with: {tail}"),
        None => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::process::tree;

    async fn run(name: &str, script: &str, timeout: Duration) -> Result<Vec<u8>, CommandError> {
        let command = ProcessSpec {
            command: ["sh", "-c", script].map(String::from).into(),
            folder: std::env::temp_dir(),
            env: BTreeMap::new(),
            image: None,
            network: None,
        };
        let tag = format!("test-{}-{name}", std::process::id());
        let spawner = Spawner::start().expect("a spawner");
        let outcome = run_to_end(&spawner, command, tag.clone(), timeout).await;
        assert!(tree::members(&tag).is_empty(), "{script}");
        outcome
    }

    #[tokio::test]
    async fn only_the_output_of_a_command_that_succeeds_is_returned() {
        let output = run("succeeds", "cat; echo {}; echo note >&2", STORE_TIMEOUT).await;
        assert_eq!(output.expect("output"), b"{}\n");
        let failed = run("fails", "echo PRIVATE; echo locked >&2; exit 3", STORE_TIMEOUT).await;
        let Err(CommandError::Failed(problem)) = failed else { panic!("{failed:?}") };
        assert!(problem.ends_with("3; its stderr ends with: locked"), "{problem}");
        assert!(!problem.contains("PRIVATE"), "{problem}");
    }

    #[tokio::test]
    async fn a_command_that_hangs_or_floods_is_killed() {
        for (script, timeout, expected) in [
            ("sleep 1000 & wait", Duration::from_secs(1), "did not end within 1 s"),
            ("yes", STORE_TIMEOUT, "cannot be read: it printed more than 64 MiB"),
        ] {
            let outcome = run("unusable", script, timeout).await;
            let Err(CommandError::Unusable(problem)) = outcome else { panic!("{script}") };
            assert_eq!(problem, expected);
        }
    }
}
