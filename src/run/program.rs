//! Ordinary programs as workers: their tables, the addresses that they are told, their start.
//! A worker of the scenario comes in; tables that are watched and a command with values come out.
//! It must never hand a program an address that is not a link, nor a word of this project.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::staff::broker_url;
use super::stage::Stage;
use crate::env::EnvError;
use crate::env::ledger::programs::ProgramTables;
use crate::env::process::Program;
use crate::evidence::event::Process;
use crate::names::Position;
use crate::suite::model::WorkerSpec;
use crate::suite::program::{ProgramSpec, filled};
use crate::wait::{self, Seen};

/// It begins when it is told to: the runner has to know its process before it can connect.
const WAITS: [&str; 4] = ["sh", "-c", "read -r go && exec \"$@\"", "sh"];

/// Makes the tables of the unit's programs; what several of them write to is made once.
///
/// # Errors
/// When a script cannot be read, or the database refuses it.
pub(super) async fn make_tables(stage: &Stage) -> Result<(), EnvError> {
    let mut programs = Vec::new();
    for (worker, spec) in &stage.unit.workers {
        let Some(program) = &spec.program else { continue };
        let script = std::fs::read_to_string(&program.schema)
            .map_err(|e| EnvError::new(format!("cannot read {}", program.schema), e))?;
        let destination = spec.destination.as_deref().unwrap_or_default();
        programs.push(ProgramTables { worker, script, effects: &program.effects, destination });
    }
    stage.ledger.watch_all(&programs).await
}

/// What starts one process of a program.
///
/// # Errors
/// When the database gives it no login.
pub(super) async fn command(
    stage: &Stage,
    spec: &WorkerSpec,
    program: &ProgramSpec,
    process: &Process,
) -> Result<Program, EnvError> {
    let login = stage.ledger.login(process).await?;
    let link = stage.database.first().link.port();
    let destination = spec.destination.as_deref().unwrap_or_default();
    let group = stage.names.destinations.get(destination).cloned().unwrap_or_default();
    let (broker, database, port) = (broker_url(stage), login.url(link), link.to_string());
    let worker = process.worker.clone();
    let values = [
        ("broker", broker.as_str()),
        ("topic", &stage.names.source),
        ("group", &group),
        ("worker", &worker),
        ("database", &database),
        ("database_host", "127.0.0.1"),
        ("database_port", &port),
        ("database_name", login.database),
        ("database_user", &login.user),
        ("database_password", login.password),
    ];
    let usual = [
        ("BROKER", "{broker}"),
        ("TOPIC", "{topic}"),
        ("GROUP", "{group}"),
        ("DATABASE_URL", "{database}"),
        ("PGHOST", "{database_host}"),
        ("PGPORT", "{database_port}"),
        ("PGDATABASE", "{database_name}"),
        ("PGUSER", "{database_user}"),
        ("PGPASSWORD", "{database_password}"),
    ];
    let usual = usual.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let mut env: BTreeMap<String, String> = usual.into();
    env.extend(program.env.clone());
    for value in env.values_mut() {
        *value = filled(value, &values);
    }
    let own = program.command.iter().map(|word| filled(word, &values));
    Ok(Program {
        command: WAITS.map(String::from).into_iter().chain(own).collect(),
        folder: std::env::current_dir()
            .map_err(|e| EnvError::new("cannot read the current directory", e))?,
        env,
        image: None,
    })
}

/// Where a delivered event stands. A program can receive it before the producer has reported that.
pub(super) async fn position(stage: &Stage, event: &str) -> Option<Position> {
    let (deadline, every) = (Instant::now() + Duration::from_secs(10), Duration::from_millis(5));
    let confirmed = wait::until("the producer's result", deadline, every, || async {
        match stage.board.confirmations(event) {
            0 => Seen::NotYet(format!("the publish of {event} is not acknowledged")),
            _ => Seen::Done(stage.board.place(event)),
        }
    });
    confirmed.await.ok().flatten()
}
