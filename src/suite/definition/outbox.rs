//! Outboxes of a scenario: each application has one of its own, and relays publish them.
//! Workers by name come in; the applications, and whose outbox a worker is at, come out.
//! It must never know a table: what an outbox is called in the database is for `env`.

use crate::names::Role;
use crate::suite::model::WorkerSpec;

/// The applications among the workers, in the order of their names.
pub fn applications<'a>(
    workers: impl IntoIterator<Item = (&'a String, &'a WorkerSpec)>,
) -> impl Iterator<Item = &'a str> {
    let workers = workers.into_iter().filter(|(_, spec)| spec.role == Role::Application);
    workers.map(|(name, _)| name.as_str())
}

/// Whose outbox a worker writes or publishes: that of the application which it names, else its own
/// or that of the only one.
pub fn outbox_of<'a>(
    name: &'a str,
    spec: &'a WorkerSpec,
    mut applications: impl Iterator<Item = &'a str>,
) -> Option<&'a str> {
    match (spec.role, &spec.outbox) {
        (Role::Application | Role::Relay, Some(named)) => Some(named),
        (Role::Application, None) => Some(name),
        (Role::Relay, None) => applications.next(),
        (Role::Consumer | Role::Producer | Role::Redriver | Role::Reconciler, _) => None,
    }
}
