//! Resolves which application's outbox a worker writes to or relays.

use crate::names::Role;
use crate::suite::definition::model::WorkerSpec;

/// The names of the workers in the application role. Each has its own outbox.
pub(crate) fn applications<'a>(
    workers: impl IntoIterator<Item = (&'a String, &'a WorkerSpec)>,
) -> impl Iterator<Item = &'a str> {
    let workers = workers.into_iter().filter(|(_, spec)| spec.role == Role::Application);
    workers.map(|(name, _)| name.as_str())
}

/// The application whose outbox the worker uses. The default is the worker itself if it is an
/// application, and the only application if it is a relay.
pub(crate) fn outbox_owner<'a>(
    name: &'a str,
    spec: &'a WorkerSpec,
    mut applications: impl Iterator<Item = &'a str>,
) -> Option<&'a str> {
    match (spec.role, &spec.outbox) {
        (Role::Application | Role::Relay, Some(application)) => Some(application),
        (Role::Application, None) => Some(name),
        (Role::Relay, None) => applications.next(),
        (Role::Consumer | Role::Producer | Role::Redriver | Role::Reconciler, _) => None,
    }
}
