//! Lists the released versions of a server.

use tokio::process::Command;

use crate::host::env::EnvError;
use crate::host::process::tool;
use crate::names::ServerKind;

/// Oldest first, without pre-releases.
pub(crate) async fn list_releases(kind: ServerKind) -> Result<Vec<String>, EnvError> {
    let failed = |reason: &str| EnvError::new(format!("{kind} releases"), reason.trim());
    let folder = super::recipes_folder()
        .ok_or_else(|| failed("ci/images was not found; set ACKPROOF_ROOT to a checkout"))?;
    let mut command = Command::new(folder.join("releases"));
    command.arg(kind.to_string());
    let output = tool::output(super::unique_tag("releases"), command).await;
    let output = output.map_err(|e| failed(&e.to_string()))?;
    if !output.status.success() {
        return Err(failed(&String::from_utf8_lossy(&output.stderr)));
    }
    Ok(String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect())
}

/// The newest release of a broker's release line, such as `4.3`. `None` for any other pin.
pub(super) async fn newest_of_line(
    kind: ServerKind,
    pin: &str,
) -> Result<Option<String>, EnvError> {
    let is_release_line = !pin.contains('-') && pin.split('.').count() <= 2;
    if kind == ServerKind::Postgres || !is_release_line {
        return Ok(None);
    }
    let prefix = format!("{pin}.");
    Ok(list_releases(kind).await?.into_iter().rfind(|release| release.starts_with(&prefix)))
}
