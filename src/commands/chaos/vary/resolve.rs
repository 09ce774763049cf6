//! Finds the worker and the versions that a search tests, and reports mistakes in them before
//! anything runs.

use std::path::{Path, PathBuf};

use super::client_config::ClientConfig;
use super::space::Space;
use super::target::{Side, Target};
use super::{VaryRequest, case, generate};
use crate::checks::spec::script::{Action, CAPABILITY, Script, Step};
use crate::commands::error::{Error, problem_in_option};
use crate::commands::generated::scenario::Scenario;
use crate::commands::generated::{Workspace, yaml};
use crate::commands::planning::generated::Planner;
use crate::commands::planning::pin::{self, broker_named};
use crate::commands::planning::worker_dirs::WorkerManifests;
use crate::commands::planning::{self, RunnablePlan, server_config};
use crate::commands::stderr;
use crate::names::{BrokerKind, Level};
use crate::plan::{Cell, Request};
use crate::suite::definition::manifest::{ClientManifest, WorkerManifest};
use crate::suite::definition::model::SubscriptionType;
use crate::suite::definition::server_pin;
use crate::suite::definition::version_range::{RangeCoverage, VersionRange};
use crate::suite::{self, LoadedFiles, Problem};

/// The worker that needs no toolchain.
const DEFAULT_WORKER: &str = "rust";
const SHARE_GROUP_VERSIONS: &str = ">=4.2";
const CONSUMER_PROTOCOL_VERSIONS: &str = ">=4.0";

/// Why no worker fits a search.
#[derive(Debug, thiserror::Error)]
pub(super) enum WorkerError {
    #[error(
        "--pin {pin} names a {other} client, but this search uses {broker}: remove the pin, or \
         use --broker {other}"
    )]
    OtherBroker { pin: String, other: BrokerKind, broker: BrokerKind },
    #[error(
        "--against {against} names nothing that this search uses: name one of {}, or change \
         --broker or --workers",
        .names.join(", ")
    )]
    UnusedReference { against: String, names: Vec<String> },
    #[error("--vary needs one worker with a {broker} client, but --workers has {count}")]
    NoSingleWorker { broker: BrokerKind, count: usize },
    #[error(
        "the worker for {library} does not support --vary: its manifest needs `vary` and the \
         capability `{}`; select another with --workers",
        CAPABILITY
    )]
    Unsupported { library: String },
}

fn name_of(pin: &str) -> &str {
    pin.split_once('=').map_or(pin, |(name, _)| name)
}

/// A broker's name always means the broker, even if a library has that name too.
fn pins_client(pin: &str, client: &ClientManifest) -> bool {
    broker_named(name_of(pin)).is_none() && client.is_named(name_of(pin))
}

/// The broker that `NAME=VERSION` names, or whose client library it names.
pub(crate) fn broker_of_pin(pin: &str, manifests: &WorkerManifests) -> Option<BrokerKind> {
    let name = name_of(pin);
    let client = manifests.iter().find_map(|(manifest, _)| manifest.client_named(name));
    broker_named(name).or(client.map(|(broker, _)| broker))
}

pub(super) fn resolve(
    request: &VaryRequest,
    manifests: &WorkerManifests,
) -> Result<(Target, Space), Error> {
    let broker = request.broker;
    reject_clients_of_other_brokers(request, manifests).map_err(Error::usage)?;
    let (manifest, dir) = select_worker(request, manifests).map_err(Error::usage)?;
    let workspace = Workspace { workers: dir.clone(), ..request.workspace.clone() };
    let reference_pins = request
        .against
        .as_ref()
        .map(|against| replace_pin(&workspace.pins, against, &manifest.clients[&broker]));
    let subject_client = pinned_client(manifest, broker, &workspace.pins);
    let reference_client =
        reference_pins.as_ref().map(|pins| pinned_client(manifest, broker, pins));
    let mut space = Space::common_to(broker, &subject_client, reference_client.as_ref())
        .map_err(Error::usage)?;
    if let Some(file) = &request.client_config {
        let clients: Vec<_> = [&subject_client].into_iter().chain(&reference_client).collect();
        space.fix(&load_client_config(file, broker, &clients)?);
    }

    // Planning one scenario checks the pins, and gives the versions that they select.
    let sample = sample_suite(&space);
    let pins_text = workspace.pins_text()?;
    let loaded =
        suite::load_texts(&[("chaos.yaml", sample.as_str()), ("pins.yaml", pins_text.as_str())]);
    let subject_plan = planning::plan_loaded(&loaded, dir, workspace.request())?;
    let subject = side(subject_plan, &loaded, dir, workspace.request())?;
    let mut reference = None;
    if let Some((against, pins)) = request.against.as_ref().zip(reference_pins) {
        let server_configs = server_config::for_old_version(&workspace.server_configs);
        let reference_request = Request { overrides: pins, server_configs, ..Request::default() };
        let plan = planning::plan_validated(&loaded, dir, reference_request.clone())
            .map_err(|problems| attribute_to_against(against, &problems))?;
        reference = Some(side(plan, &loaded, dir, reference_request)?);
    }
    let plans = Vec::from_iter(reference.iter().chain([&subject]).map(|side| &side.sample.plan));
    server_config::check_used(&workspace.server_configs, &plans)?;
    let mut target = Target { workspace, subject, reference };
    target.subject.upgrade = upgrade_pins(&target, broker);
    fit_to_brokers(&mut space, &target);
    // A mistake in the manifest or in the user's options would be in every seed.
    target.subject.plan("seed-1", &generate::case(&space, 1))?;
    Ok((target, space))
}

/// A script that every version supports, which a seed's need not be.
fn sample_suite(space: &Space) -> String {
    let mut kinds = space.subscriptions().into_iter();
    let kind = kinds.find(|kind| *kind != SubscriptionType::ShareGroup);
    let kind = kind.unwrap_or(SubscriptionType::Shared);
    let mut scenario = Scenario::new("sample", space.broker, "app", kind, 1);
    scenario.title = Some(String::from("Sample script"));
    scenario.about = Some("Sends one event.");
    scenario.clauses = vec!["ACK-1"];
    scenario.level = Some(Level::Informational);
    scenario.workload.keys = 1;
    let steps = vec![Step::from(Action::Send)];
    scenario.workload.script = Some(Script { steps, ..Script::default() });
    yaml::suite(case::PROPERTY, &[scenario])
}

fn load_client_config(
    file: &Path,
    broker: BrokerKind,
    clients: &[&ClientManifest],
) -> Result<ClientConfig, Error> {
    let flag = format!("--client-config {}", file.display());
    let config = ClientConfig::load(file, broker, clients)
        .map_err(|error| Error::Usage(format!("{flag}: {error}")))?;
    if !config.ignored.is_empty() {
        let names: Vec<&str> = config.ignored.iter().map(String::as_str).collect();
        stderr::message(&format!("{flag}: leaving out {}", names.join(", ")));
    }
    Ok(config)
}

/// Leaves out what the broker of either side lacks.
fn fit_to_brokers(space: &mut Space, target: &Target) {
    let broker = space.broker;
    let are_all_in = |range: &str| {
        let mut sides = target.versions().iter().map(|version| target.side(*version));
        sides.all(|side| has_broker_in(side, broker, range))
    };
    space.servers.upgrades = target.subject.upgrade.is_some();
    match broker {
        BrokerKind::Kafka => {
            space.servers.has_share_groups = are_all_in(SHARE_GROUP_VERSIONS);
            if !are_all_in(CONSUMER_PROTOCOL_VERSIONS) {
                space.remove_capability("consumer_protocol");
            }
        }
        BrokerKind::Pulsar => {}
    }
}

fn has_broker_in(side: &Side, broker: BrokerKind, range: &str) -> bool {
    range.parse::<VersionRange>().is_ok_and(|range| {
        server_pin::coverage(&range, broker.into(), &side.server_pin) != RangeCoverage::Nothing
    })
}

/// A pins file with the path from the reference's broker to the subject's, if that is newer.
fn upgrade_pins(target: &Target, broker: BrokerKind) -> Option<String> {
    let from = &target.reference.as_ref()?.server_pin;
    let to = &target.subject.server_pin;
    let is_upgrade = from != to && has_broker_in(&target.subject, broker, &format!(">{from}"));
    let path = format!("{{server: {broker}, from: \"{from}\", to: \"{to}\"}}");
    is_upgrade.then(|| format!("kind: pins\npaths:\n  - {path}\n"))
}

/// The search would not test such a library.
fn reject_clients_of_other_brokers(
    request: &VaryRequest,
    manifests: &WorkerManifests,
) -> Result<(), WorkerError> {
    let pins = request.workspace.pins.iter();
    for pin in pins.filter(|pin| broker_named(name_of(pin)).is_none()) {
        let broker = request.broker;
        if let Some(other) = broker_of_pin(pin, manifests).filter(|other| *other != broker) {
            return Err(WorkerError::OtherBroker { pin: pin.clone(), other, broker });
        }
    }
    Ok(())
}

/// The worker with the library that `--against` or `--pin` names, or else the only or default one.
fn select_worker<'a>(
    request: &VaryRequest,
    manifests: &'a WorkerManifests,
) -> Result<&'a (WorkerManifest, PathBuf), WorkerError> {
    let broker = request.broker;
    let mut workers: Vec<&(WorkerManifest, PathBuf)> = manifests.iter().collect();
    workers.retain(|(manifest, _)| manifest.is_usual && manifest.clients.contains_key(&broker));
    let pinned_by = |pin: &String| {
        workers.iter().copied().find(|(manifest, _)| pins_client(pin, &manifest.clients[&broker]))
    };
    if let Some(against) = &request.against
        && broker_named(name_of(against)) != Some(broker)
    {
        return pinned_by(against).ok_or_else(|| {
            let mut names = vec![broker.to_string()];
            names.extend(workers.iter().map(|(worker, _)| pin_name(&worker.clients[&broker])));
            WorkerError::UnusedReference { against: against.clone(), names }
        });
    }
    let pinned = request.workspace.pins.iter().find_map(pinned_by);
    let only = workers.first().copied().filter(|_| workers.len() == 1);
    let default = workers.iter().copied().find(|(manifest, _)| manifest.name == DEFAULT_WORKER);
    pinned.or(only).or(default).ok_or(WorkerError::NoSingleWorker { broker, count: workers.len() })
}

fn pin_name(client: &ClientManifest) -> String {
    let alias = client.releases.as_ref().and_then(|releases| releases.alias.as_ref());
    alias.unwrap_or(&client.library).clone()
}

/// The subject's pins, with `against` in place of the pin for the same broker or library.
fn replace_pin(pins: &[String], against: &str, client: &ClientManifest) -> Vec<String> {
    let mut replaced = pins.to_vec();
    replaced.retain(|pin| {
        let is_same_client = pins_client(pin, client) && pins_client(against, client);
        name_of(pin) != name_of(against) && !is_same_client
    });
    replaced.push(against.to_owned());
    replaced
}

/// The client in its pinned version. The planner reports a version that is not available.
fn pinned_client(manifest: &WorkerManifest, broker: BrokerKind, pins: &[String]) -> ClientManifest {
    let client = &manifest.clients[&broker];
    let variant = pins.iter().find(|pin| pins_client(pin, client)).and_then(|pin| {
        let (_, version) = pin::split(pin)?;
        manifest.pinned_variant(&client.library, version, None)?.clients.remove(&broker)
    });
    variant.unwrap_or_else(|| client.clone())
}

fn side(
    sample: RunnablePlan,
    loaded: &LoadedFiles,
    workers: &Path,
    request: Request,
) -> Result<Side, Error> {
    let no_cell = || Error::Usage(String::from("these pins select no version: change --pin"));
    let Cell { client, broker, server_pin, worker, unsupported, .. } =
        sample.plan.cells.first().ok_or_else(no_cell)?;
    let label = format!("{} {} on {broker} {server_pin}", client.library, client.version);
    if let Some(missing) = unsupported {
        return Err(Error::Usage(format!("{label} cannot run scripts: {}", missing.reason)));
    }
    Ok(Side {
        label,
        request: request.clone(),
        server_pin: server_pin.clone(),
        worker: worker.clone(),
        planner: Planner::new(loaded, workers, request)?,
        upgrade: None,
        sample,
    })
}

/// The subject's plan was valid, so these problems come from the one pin that differs.
fn attribute_to_against(against: &str, problems: &[Problem]) -> Vec<Problem> {
    problems.iter().map(|problem| problem_in_option(problem, "--against", against)).collect()
}
