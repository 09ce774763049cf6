//! Starts a `java -jar` service from its prepared jar, if it has `fast_start`. After any failure,
//! the service starts as written, and the user is told why.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use super::jvm_options::{Starts, keys};
use crate::evidence::event::Process;
use crate::evidence::secrets::resolve_references;
use crate::host::env::checkout::cache_folder;
use crate::host::env::private_files;
use crate::host::env::round::PerRound;
use crate::host::process::jvm::{FastStartError, JarCommand, PreparedJar};
use crate::host::process::spawner::ProcessSpec;
use crate::names::Role;
use crate::run::unit::context::UnitContext;
use crate::run::unit::supervisor_state::SupervisorState;
use crate::suite::definition::program::ServiceSpec;

static STATE: PerRound<State> = PerRound::new(State {
    jars: Vec::new(),
    forms: BTreeMap::new(),
    starts: Starts::new(),
    listing: Vec::new(),
    warnings: BTreeSet::new(),
});

#[derive(Default)]
struct State {
    /// `None` if the preparation has failed. A later entry replaces an earlier one.
    jars: Vec<(JarCommand, Option<Arc<PreparedJar>>)>,
    /// By instance, its program and whether its latest start was to have the archive. `starts`
    /// takes that for the program, because a start without the archive proves nothing about it.
    forms: BTreeMap<String, String>,
    starts: Starts,
    /// The tags of the processes that list their classes.
    listing: Vec<(String, Arc<PreparedJar>)>,
    warnings: BTreeSet<String>,
}

impl State {
    fn find(&self, command: &JarCommand) -> Option<Option<Arc<PreparedJar>>> {
        self.jars.iter().rfind(|(known, _)| known == command).map(|(_, jar)| jar.clone())
    }
}

/// Of the placeholders, only `{env:NAME}` is the same for every process.
pub(super) fn jar_command(program: &ServiceSpec) -> Result<JarCommand, FastStartError> {
    if !program.runs_on_host() {
        return Err(FastStartError::InContainer);
    }
    let resolve = |text: &String| resolve_references(text).unwrap_or_else(|_| text.clone());
    let words = Vec::from_iter(program.command.iter().map(resolve));
    let directory = Path::new(program.directory.as_deref().unwrap_or("."));
    let folder = std::path::absolute(directory).map_err(FastStartError::at(directory))?;
    let variable =
        |name: &str| program.env.get(name).map(resolve).or_else(|| std::env::var(name).ok());
    JarCommand::parse(&words, &folder, &variable)
}

/// Prepares the unit's jars before its first start. A restart never waits for that.
pub(super) async fn prepare(context: &UnitContext) {
    // All other units wait for the fault-free runs, so those do not stop to write an archive.
    let is_due =
        |command: &JarCommand| !context.unit.is_reference() || STATE.lock().find(command).is_none();
    advance_jars(context, is_due).await;
}

/// For a unit whose long wait leaves the CPU idle.
pub(super) async fn write_archives(context: &UnitContext) {
    advance_jars(context, |_| true).await;
}

/// Prepares the jars that are due, as far as is possible by now.
async fn advance_jars(context: &UnitContext, is_due: impl Fn(&JarCommand) -> bool) {
    for worker in context.unit.workers.values() {
        let Some(program) = worker.program.as_ref().filter(|program| program.fast_start) else {
            continue;
        };
        let outcome = match jar_command(program) {
            Ok(command) if is_due(&command) => advance_in_time(context, command).await,
            Ok(_) => Ok(()),
            // `try` gives the key to every command, and a JVM service can have a script beside it.
            Err(FastStartError::NoJarCommand) if worker.role != Role::Consumer => Ok(()),
            Err(error) => Err(error),
        };
        if let Err(error) = outcome {
            warn_once(format!(
                "fast-start is not used, and the service starts as written: {error}"
            ));
        }
    }
}

async fn advance_in_time(context: &UnitContext, command: JarCommand) -> Result<(), FastStartError> {
    static TURN: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
    let began = Instant::now();
    let limit = context.deadline.at().saturating_duration_since(began) / 2;
    let preparation = async {
        let _turn = TURN.lock().await;
        let outcome = advance(&command, &context.tag).await;
        // Within the turn, or the next unit would repeat the attempt.
        outcome.inspect_err(|_| STATE.lock().jars.push((command.clone(), None)))
    };
    let outcome = tokio::time::timeout(limit, preparation).await;
    context.deadline.postpone(began.elapsed());
    outcome.unwrap_or_else(|_| {
        STATE.lock().jars.push((command, None));
        Err(FastStartError::TimedOut)
    })
}

async fn advance(command: &JarCommand, writer: &str) -> Result<(), FastStartError> {
    let known = STATE.lock().find(command);
    let jar = match known {
        Some(None) => return Ok(()),
        Some(Some(jar)) => jar,
        None => {
            let cache = cache_folder().join("fast-start");
            // The extracted jar has the settings of the service.
            private_files::create_folder(&cache).map_err(FastStartError::at(&cache))?;
            let jar = Arc::new(PreparedJar::open(command.clone(), cache, writer).await?);
            STATE.lock().jars.push((command.clone(), Some(Arc::clone(&jar))));
            jar
        }
    };
    jar.provide_archive(writer).await
}

/// A jar that was built again since [`prepare`] is not found, and so starts as written.
pub(super) fn apply(
    context: &UnitContext,
    process: &Process,
    program: &ServiceSpec,
    built: &mut ProcessSpec,
) {
    if !program.fast_start {
        return;
    }
    let (program_key, instance) = keys(context.supervisor(), &context.tag, process);
    let command = jar_command(program);
    let mut state = STATE.lock();
    state.forms.remove(&instance);
    let Some(jar) = command.ok().and_then(|command| state.find(&command)?) else { return };
    let has_archive = jar.has_archive();
    let form = format!("{program_key} {has_archive}");
    let is_allowed = state.starts.gives_options(&form, &instance);
    state.forms.insert(instance, form);
    if !is_allowed {
        return;
    }
    let mut options = Vec::new();
    if has_archive {
        options = jar.archive_options();
    } else if context.unit.faults.is_empty() {
        let tag = format!("{}/{process}", context.tag);
        options = jar.listing_options(&tag);
        state.listing.push((tag, Arc::clone(&jar)));
    }
    // The user's words follow those of a launcher.
    let words = built.command.split_off(built.command.len() - program.command.len());
    built.command.extend(jar.rewrite(words, options));
}

/// Lets the successors of a process that has failed to start run as written.
pub(crate) fn try_without(supervisor: &SupervisorState, unit_tag: &str, failed: &Process) {
    let (_, instance) = keys(supervisor, unit_tag, failed);
    let State { forms, starts, .. } = &mut *STATE.lock();
    if let Some(form) = forms.get(&instance) {
        starts.begin_trial(form, &instance);
    }
}

pub(super) fn note_started(supervisor: &SupervisorState, unit_tag: &str, process: &Process) {
    let (_, instance) = keys(supervisor, unit_tag, process);
    let form = STATE.lock().forms.get(&instance).cloned();
    if form.is_some_and(|form| STATE.lock().starts.note_success(&form, &instance)) {
        warn_once(format!(
            "`{}` failed to start from its prepared jar, so it now starts as written; see its \
             first log for the error, and remove fast-start to skip the failed starts",
            process.worker
        ));
    }
}

/// Takes the class lists of a unit whose processes have ended.
pub(super) fn learn(context: &UnitContext) {
    for worker in context.started_processes() {
        let tag = format!("{}/{}", context.tag, worker.process);
        let listing = STATE.lock().listing.extract_if(.., |(known, _)| *known == tag).next();
        if let Some((_, jar)) = listing {
            jar.finish_class_list(&tag, context.progress().is_ready(&worker.process));
        }
    }
}

fn warn_once(text: String) {
    if STATE.lock().warnings.insert(text.clone()) {
        tracing::warn!("{text}");
    }
}
