//! Chooses the version with which a process of a rehearsed deployment starts.

use std::borrow::Cow;

use super::observed::Services;
use crate::evidence::event::Process;
use crate::host::env::EnvError;
use crate::suite::definition::program::ServiceSpec;

/// An instance that has only exited by itself keeps its version.
pub(super) fn runs_old(services: Services<'_>, process: &Process) -> bool {
    let program = services.worker_spec(process).and_then(|worker| worker.program.as_ref());
    let Some(deployment) = program.and_then(|program| program.deployment.as_ref()) else {
        return false;
    };
    let is_replacement = (1..process.incarnation).any(|incarnation| {
        let earlier = Process { incarnation, ..process.clone() };
        services.progress.signal_sent(&earlier).is_some()
    });
    deployment.runs_old(is_replacement)
}

pub(super) fn service_of<'a>(
    services: Services<'_>,
    program: &'a ServiceSpec,
    process: &Process,
) -> Result<Cow<'a, ServiceSpec>, EnvError> {
    let Some(deployment) = program.deployment.as_ref().filter(|_| runs_old(services, process))
    else {
        return Ok(Cow::Borrowed(program));
    };
    let old = deployment.old.as_deref().ok_or_else(|| {
        EnvError::new("the old version", "it is not saved: repeat `ackproof try --against`")
    })?;
    Ok(Cow::Owned(ServiceSpec {
        command: old.command.clone(),
        directory: old.directory.clone(),
        env: old.env.clone(),
        image: old.image.clone(),
        ..program.clone()
    }))
}
