//! `ackproof images`: finds, pulls or builds the images of the pinned servers. It can also write
//! their hashes to `pins.lock`, or start each server once.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Instant;

use clap::Args;
use tokio::sync::mpsc;

use super::selection::{PlanArguments, SelectionArguments};
use super::{exit, output};
use crate::commands::error::Error;
use crate::commands::planning::{RunnablePlan, worker_dirs};
use crate::commands::runner::{interrupt, pins_lock};
use crate::host::containers::engine::DockerEngine;
use crate::host::containers::image::{self, ImageChoice, ResolvedImage};
use crate::host::containers::server_logs::ServerLogs;
use crate::host::env::ports::PortAllocator;
use crate::host::env::run_lock::{Keep, RunLock};
use crate::host::env::settings::ServerSettings;
use crate::plan::{LeaseKind, Plan, ServerKey, Unit};
use crate::servers::pool::{BootSetup, Lease, NO_ADDRESSES, ServerPool, server_spec};

/// What to do with the images once they are available.
#[derive(Debug, Args)]
pub(crate) struct ImageAction {
    /// Start all servers in parallel, report their startup times, then remove them.
    #[arg(long)]
    boot: bool,
    /// Write the hashes of image contents and worker lock files to `pins.lock`, next to
    /// `pins.yaml`, for use with `run --locked` and `try --locked`.
    #[arg(long, conflicts_with = "boot")]
    lock: bool,
}

pub(crate) async fn run(
    selection: SelectionArguments,
    choice: ImageChoice,
    action: &ImageAction,
) -> Result<u8, Error> {
    let settings = ServerSettings::from_environment().map_err(Error::Environment)?;
    let (runnable, lock_file) = selection.into_selection(PlanArguments::DEFAULT).load_and_plan()?;
    let code = if action.lock {
        if pins_lock::is_built_in(&lock_file) {
            let hint = pins_lock::relock_hint(&lock_file);
            return Err(Error::Usage(format!("the built-in pins.lock is read-only; {hint}")));
        }
        interrupt::unless_interrupted(write_lock(&runnable, choice, &lock_file)).await
    } else if action.boot {
        Some(boot(&runnable.plan, choice, settings).await?)
    } else {
        interrupt::unless_interrupted(resolve_all(&runnable.plan, choice)).await
    };
    code.ok_or(Error::Interrupted)
}

/// Finds, pulls or builds each image that the plan needs. Without Docker, it only lists them.
pub(crate) async fn resolve_all(plan: &Plan, choice: ImageChoice) -> u8 {
    let engine = match DockerEngine::connect().await {
        Ok(engine) => engine,
        Err(error) => {
            for key in server_keys(plan) {
                if let Ok(spec) = server_spec(&key, NO_ADDRESSES) {
                    let names = image::candidate_names(&spec, choice).join(" or ");
                    let line = format!("{} {}: needs {names}", key.kind, key.pin);
                    output::print_result(&line, exit::INCONCLUSIVE);
                }
            }
            return output::fail(exit::INCONCLUSIVE, error);
        }
    };
    let recipes = image::recipes_folder();
    let mut code = exit::OK;
    // Servers that differ only in their settings share an image.
    let mut seen = BTreeSet::new();
    for key in server_keys(plan).into_iter().filter(|key| seen.insert((key.kind, key.pin.clone())))
    {
        let resolved = match server_spec(&key, NO_ADDRESSES) {
            Ok(spec) => image::resolve(&engine, &spec, choice, recipes.as_deref()).await,
            Err(error) => Err(error),
        };
        code = match resolved {
            Ok(ResolvedImage { name, source, digest }) => {
                let line = format!("{} {}: {name} ({source}, {digest})", key.kind, key.pin);
                output::print_result(&line, code)
            }
            Err(error) => output::fail(exit::INCONCLUSIVE, error),
        };
    }
    code
}

/// Writes the hashes of the plan's images and workers to the `pins.lock` at `path`.
pub(crate) async fn write_lock(runnable: &RunnablePlan, choice: ImageChoice, path: &Path) -> u8 {
    match update_lock_file(runnable, choice, path).await {
        Ok(summary) => output::print_result(&summary, exit::OK),
        Err(error) => output::fail(exit::INCONCLUSIVE, error),
    }
}

async fn update_lock_file(
    runnable: &RunnablePlan,
    choice: ImageChoice,
    path: &Path,
) -> Result<String, Box<dyn std::error::Error + Send + Sync>> {
    let run_lock = RunLock::acquire(Keep::Nothing)?;
    let engine = DockerEngine::connect().await?;
    let mut workers = pins_lock::locked_workers(runnable);
    // `try` publishes with the default worker, whatever clients the pins select.
    let producer_dir = worker_dirs::default_dir();
    let all = runnable.manifests.iter();
    workers.extend(all.filter(|(manifest, dir)| manifest.is_usual && *dir == producer_dir));
    let labels = run_lock.labels();
    let (hashes, _) =
        pins_lock::inspect(&engine, &runnable.plan, &workers, choice, &labels).await?;
    let lines: String =
        hashes.servers.iter().map(|(pin, hash)| format!("{pin}: sha256 {hash}\n")).collect();
    hashes.merge_into(path)?;
    Ok(format!("{lines}written to {}", path.display()))
}

/// Starts the plan's shared servers in parallel, prints their startup times and removes them.
async fn boot(plan: &Plan, choice: ImageChoice, settings: ServerSettings) -> Result<u8, Error> {
    let run_lock = RunLock::acquire(Keep::Nothing).map_err(Error::inconclusive)?;
    let engine = DockerEngine::connect_for_servers().await.map_err(Error::inconclusive)?;
    let setup = BootSetup {
        engine: Ok(engine),
        images: choice,
        recipes: image::recipes_folder(),
        run: run_lock.id().to_owned(),
        labels: run_lock.labels(),
        keep: Keep::Nothing,
        ports: PortAllocator::new(settings.ports.clone()),
        settings,
        cancel: interrupt::on_signal("removing servers"),
    };
    let leases = plan.units.iter().flat_map(Unit::leases);
    let leases: BTreeSet<Lease> = leases.filter(|(_, kind)| *kind != LeaseKind::Own).collect();
    let total = leases.len();
    let started = Instant::now();
    let (sender, mut events) = mpsc::unbounded_channel();
    let servers = ServerPool::start(leases, &setup, &sender, ServerLogs::default());
    let ready = servers.booted_servers().await;
    let elapsed_ms = started.elapsed().as_millis();
    // Closes the channel. `servers` holds a sender too, for servers that start later for one unit.
    drop((servers, sender));
    let mut code = if ready.len() == total { exit::OK } else { exit::INCONCLUSIVE };
    if *setup.cancel.borrow() {
        code = exit::INTERRUPTED;
    }
    while let Some(event) = events.recv().await {
        code = output::print_result(&event.line(), code);
    }
    let summary = if ready.len() == total {
        format!("all ready after {elapsed_ms} ms")
    } else {
        format!("{} of {total} ready after {elapsed_ms} ms", ready.len())
    };
    code = output::print_result(&summary, code);
    for server in &ready {
        server.remove().await;
    }
    Ok(code)
}

fn server_keys(plan: &Plan) -> BTreeSet<ServerKey> {
    let servers = plan.units.iter().flat_map(crate::plan::Unit::used_servers);
    servers.flat_map(ServerKey::versions).collect()
}
