//! Explains the names under a worker's `options`: client options and worker options.

use std::collections::BTreeSet;

use crate::names::{BrokerKind, Role};
use crate::suite::definition::client_libraries::ClientLibraries;
use crate::suite::definition::options::{self, ClientOptions};

const USED_AT: &str = "  used at:
    suite: scenarios[].workers.NAME.options.BROKER
    suite: scenarios[].workers.NAME.client_options.LIBRARY
";

/// Descriptions of [`options::WORKER_OPTIONS`].
const WORKER_OPTIONS: &[(&str, &str)] = &[
    ("attempt_backoff_ms", "Delay after each failed attempt. The last value of a list repeats."),
    ("dead_letter_owner", "Value of the `dl_owner` property on DLQ messages."),
    ("dead_letter_recovery_s", "Time from a DLQ publish to its `dl_recovery_deadline`."),
    ("inbox_keep_ms", "Retention time of inbox rows. By default they never expire."),
    ("pilot_deadline_ms", "Time that a redriver waits for the effects of its canary batch."),
    ("publish_every_ms", "Delay after each publish."),
    ("stock", "Number of items available per key, for patterns such as `limited-issue`."),
    ("lease_ms", "Duration of a consumer's lease on an event, for patterns such as `lease`."),
    ("batch_events", "Maximum number of events per batch, for patterns such as `batch`."),
    ("outbox_batch", "Number of outbox rows that a relay reads at a time."),
    ("outbox_poll_ms", "Delay before a relay polls an empty outbox again."),
    ("outbox_retries", "Number of retries before an outbox row becomes `dead`."),
    ("publish_partition", "Partition to publish to, or `key` to let the client route by key."),
];

/// Every option name, for suggestions.
pub(super) fn names(libraries: &ClientLibraries) -> Vec<&str> {
    let mut names: Vec<&str> = WORKER_OPTIONS.iter().map(|(name, _)| *name).collect();
    for (_, _, options) in clients(libraries) {
        for side in [&options.either, &options.consumer, &options.producer] {
            names.extend(side.keys().map(String::as_str));
        }
    }
    names
}

pub(super) fn explain(name: &str, libraries: &ClientLibraries) -> Option<String> {
    let known = names(libraries).into_iter().find(|known| known.eq_ignore_ascii_case(name));
    let name = known.unwrap_or(name);
    worker_option(name).or_else(|| client_option(name, libraries))
}

fn worker_option(name: &str) -> Option<String> {
    let (_, about) = WORKER_OPTIONS.iter().find(|(known, _)| *known == name)?;
    let (values, roles) = options::find_worker_option(name)?;
    let roles: Vec<String> = roles.iter().map(ToString::to_string).collect();
    let details = format!("  values: {}\n  roles: {}\n", values.describe(), roles.join(", "));
    Some(format!("{name}  (worker option)\n  {about}\n{details}{USED_AT}"))
}

fn client_option(name: &str, libraries: &ClientLibraries) -> Option<String> {
    let mut lines = BTreeSet::new();
    for (library, broker, options) in clients(libraries) {
        for role in [Role::Consumer, Role::Producer] {
            if let Some(values) = options.allowed_values(broker, role, name) {
                lines.insert(format!("    {library} ({broker} {role}): {}\n", values.describe()));
            }
        }
    }
    let lines: String = lines.into_iter().collect();
    (!lines.is_empty())
        .then(|| format!("{name}  (client option)\n  accepted by:\n{lines}{USED_AT}"))
}

fn clients(libraries: &ClientLibraries) -> Vec<(&str, BrokerKind, &ClientOptions)> {
    let mut clients = Vec::new();
    for name in libraries.names() {
        let Some(library) = libraries.get(name) else { continue };
        for options in library.declared_options().unwrap_or_default() {
            clients.push((name, library.broker, options));
        }
    }
    clients
}
