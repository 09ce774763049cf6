//! Lists the released versions of a server.

use tokio::process::Command;

use crate::env::{EnvError, tool};
use crate::names::ServerKind;

/// Oldest first, without pre-releases.
pub(crate) async fn releases(kind: ServerKind) -> Result<Vec<String>, EnvError> {
    let error = |why: &str| EnvError::new(format!("{kind} releases"), why.trim());
    let folder = super::recipes_folder()
        .ok_or_else(|| error("ci/images was not found; set ACKPROOF_ROOT to a checkout"))?;
    let mut command = Command::new(folder.join("releases"));
    command.arg(kind.to_string());
    let output = tool::output(super::mark("releases"), command).await;
    let output = output.map_err(|e| error(&e.to_string()))?;
    if !output.status.success() {
        return Err(error(&String::from_utf8_lossy(&output.stderr)));
    }
    Ok(String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect())
}

/// The newest release of a broker's release line, such as `4.3`. Nothing for any other pin.
pub(super) async fn newest_of_line(
    kind: ServerKind,
    pin: &str,
) -> Result<Option<String>, EnvError> {
    if kind == ServerKind::Postgres || pin.contains('-') || pin.split('.').count() > 2 {
        return Ok(None);
    }
    let line = format!("{pin}.");
    Ok(releases(kind).await?.into_iter().rfind(|release| release.starts_with(&line)))
}
