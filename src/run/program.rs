//! Starts black-box programs, and infers their progress from outside.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use super::context::UnitContext;
use super::provision;
use super::staff::broker_url;
use crate::env::EnvError;
use crate::env::ports::Ports;
use crate::env::process::Program;
use crate::evidence::event::{Exit, Process};
use crate::evidence::secrets::resolve;
use crate::names::{Position, Role, TopicRole};
use crate::suite::model::WorkerSpec;
use crate::suite::program::{PLACEHOLDERS, ProgramSpec, filled};
use crate::wait::{self, Seen};

const IN_URL: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
const PUBLISH_TIMEOUT_S: u16 = 70;
const VARIABLES: [(&str, &str); 12] = [
    ("BROKER", "{broker}"),
    ("TOPIC", "{topic}"),
    ("GROUP", "{group}"),
    ("DLQ", "{dlq}"),
    ("DATABASE_URL", "{database}"),
    ("PGHOST", "{database_host}"),
    ("PGPORT", "{database_port}"),
    ("PGDATABASE", "{database_name}"),
    ("PGUSER", "{database_user}"),
    ("PGPASSWORD", "{database_password}"),
    // Go's lib/pq requires TLS by default. Not every driver accepts `sslmode` in the URL.
    ("PGSSLMODE", "disable"),
    // Stops Python's setproctitle from overwriting the environment, which has the process tag.
    ("SPT_NOENV", "1"),
];

/// The command and environment of one process, with a database login of its own.
pub(super) async fn command(
    stage: &UnitContext,
    spec: &WorkerSpec,
    program: &ProgramSpec,
    process: &Process,
) -> Result<Program, EnvError> {
    let unset = |e| EnvError::new("environment", e);
    let login = stage.ledger.login(process).await?;
    if let Some(user) = &program.database_user {
        let password = program.env.get("PGPASSWORD").map_or(login.password, String::as_str);
        stage.ledger.admit(user, &resolve(password).map_err(unset)?).await?;
    }
    let (link, name) = (stage.database.first().link.port(), stage.ledger.database());
    let address = format!("127.0.0.1:{link}/{}", utf8_percent_encode(name, IN_URL));
    let (user, password) = (utf8_percent_encode(&login.user, IN_URL), login.password);
    let group = match spec.role {
        Role::Redriver => Some(&stage.names.redriver),
        _ => spec.destination.as_ref().and_then(|own| stage.names.destinations.get(own)),
    };
    let output = stage.unit.programs().find_map(|own| own.outputs.first());
    let values: [String; PLACEHOLDERS.len()] = [
        broker_url(stage),
        String::from("127.0.0.1"),
        stage.server.first().link.port().to_string(),
        stage.names.source.clone(),
        group.or(stage.names.destinations.values().next()).cloned().unwrap_or_default(),
        stage.names.dead_letter.clone(),
        output.map(|own| provision::other_topic(stage, own).source).unwrap_or_default(),
        process.worker.clone(),
        Ports::new(None).free()?.to_string(),
        format!("postgresql://{user}:{password}@{address}"),
        format!("jdbc:postgresql://{address}?user={user}&password={password}"),
        String::from("127.0.0.1"),
        link.to_string(),
        name.to_owned(),
        login.user.clone(),
        password.to_owned(),
    ];
    let values: Vec<_> = PLACEHOLDERS.into_iter().zip(values.iter().map(String::as_str)).collect();
    let fill = |text: &String| resolve(&filled(text, &values)).map_err(unset);
    let mut env = BTreeMap::from(VARIABLES.map(|(name, value)| (name.into(), value.into())));
    env.extend(program.database_user.clone().map(|user| (String::from("PGUSER"), user)));
    env.extend(program.env.clone());
    for value in env.values_mut() {
        *value = fill(value)?;
    }
    // The shell also runs a script that has no `#!` line.
    let shell = ["sh", "-c", "exec \"$@\"", "sh"].into_iter().filter(|_| program.image.is_none());
    let command = shell.map(|word| Ok(word.to_owned())).chain(program.command.iter().map(fill));
    Ok(Program {
        command: command.collect::<Result<_, _>>()?,
        folder: std::env::current_dir()
            .map_err(|e| EnvError::new("cannot read the current directory", e))?,
        env,
        image: program.image.clone(),
    })
}

/// The workers that run a program in this role.
pub(super) fn in_role(stage: &UnitContext, role: Role) -> impl Iterator<Item = &String> {
    let workers = stage.unit.workers.iter();
    workers.filter(move |(_, spec)| spec.role == role && spec.program.is_some()).map(|own| own.0)
}

/// The workers that run a program as a consumer of this destination.
pub(super) fn consumers_of<'a>(
    stage: &'a UnitContext,
    destination: &'a str,
) -> impl Iterator<Item = &'a String> {
    in_role(stage, Role::Consumer)
        .filter(move |name| stage.unit.workers[*name].destination.as_deref() == Some(destination))
}

/// A program that should be running and has not connected yet.
pub(super) fn starting(stage: &UnitContext) -> Option<&String> {
    let alive = stage.running_processes();
    let programs = stage.unit.workers.iter().filter(|(_, spec)| spec.program.is_some());
    programs.map(|(name, _)| name).find(|name| {
        let mut own = alive.iter().filter(|own| own.process.is_of(name)).peekable();
        // A standby instance never fetches.
        stage.board.programs.is_restarting(name)
            || own.peek().is_some() && !own.any(|own| stage.board.is_ready(&own.process))
    })
}

/// Whether a worker has exited by itself with code 0.
pub(super) fn has_finished(stage: &UnitContext, worker: &str) -> bool {
    stage.started_processes().iter().map(|own| &own.process).any(|process| {
        process.is_of(worker)
            && stage.board.exit_status(process) == Some(Exit::Code(0))
            && stage.board.signal_sent(process).is_none()
    })
}

/// Whether a consumer has exited on a poison message, or has held it beyond its publish timeout.
pub(super) fn has_tried_dlq(stage: &UnitContext) -> bool {
    let poison = || stage.unit.workload.poison.iter().map(|n| super::workload::event_id(*n));
    let mut holders = stage.started_processes();
    holders.retain(|own| poison().any(|event| stage.board.has_received(&own.process, &event)));
    let timeout = stage.unit.programs().find_map(|own| own.publish_timeout_s);
    let timeout = Duration::from_secs(timeout.unwrap_or(PUBLISH_TIMEOUT_S).into());
    let is_late = stage.board.programs.idle_for() > timeout;
    holders.iter().any(|own| is_late || stage.board.exit_status(&own.process).is_some())
}

/// Where a delivered event stands. A program can receive it before the producer has reported that.
pub(super) async fn position(stage: &UnitContext, event: &str) -> Option<Position> {
    if in_role(stage, Role::Producer).next().is_some() {
        let log = stage.broker.read_log(&stage.names, TopicRole::Source).await.ok()?;
        return Some(log.into_iter().rfind(|own| own.event.as_deref() == Some(event))?.position);
    }
    let (deadline, every) = (Instant::now() + Duration::from_secs(10), Duration::from_millis(5));
    let confirmed = wait::until("the producer's result", deadline, every, || async {
        match stage.board.confirmations(event) {
            0 => Seen::NotYet(format!("the publish of {event} is not acknowledged")),
            _ => Seen::Done(stage.board.published_position(event)),
        }
    });
    confirmed.await.ok().flatten()
}
