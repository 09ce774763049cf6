//! Reads the output of a container, or of a command that runs in one.

use bollard::Docker;
use bollard::container::LogOutput;
use bollard::errors::Error;
use bollard::exec::StartExecResults;
use bollard::models::ExecConfig;
use bollard::query_parameters::LogsOptionsBuilder;
use futures_util::{StreamExt, TryStreamExt};

/// Returns the command's output and its exit code, which a broken stream does not hide.
pub(super) async fn exec(
    docker: &Docker,
    container: &str,
    config: ExecConfig,
) -> Result<(Result<Vec<LogOutput>, Error>, Option<i64>), Error> {
    let config = ExecConfig { attach_stdout: Some(true), attach_stderr: Some(true), ..config };
    let id = docker.create_exec(container, config).await?.id;
    let chunks = match docker.start_exec(&id, None).await? {
        StartExecResults::Attached { output, .. } => output.try_collect::<Vec<_>>().await,
        StartExecResults::Detached => Ok(Vec::new()),
    };
    Ok((chunks, docker.inspect_exec(&id).await?.exit_code))
}

/// The last lines of the log, as far as they can be read. They are not redacted.
pub(super) async fn log_tail(docker: &Docker, container: &str, line_count: usize) -> String {
    let tail = line_count.to_string();
    let options = LogsOptionsBuilder::new().stdout(true).stderr(true).tail(&tail).build();
    let mut chunks = docker.logs(container, Some(options));
    let mut log = String::new();
    while let Some(Ok(chunk)) = chunks.next().await {
        log.push_str(&chunk.to_string());
    }
    log
}
