//! Lists every cell that a plan could contain: scenario × broker × client × pin set × repetition,
//! in the order of the plan. `selection` then applies the profile, the filters and the shard.

use std::borrow::Cow;
use std::rc::Rc;

use super::build::scenario_variant;
use super::clients::{CellClient, WorkerClient};
use super::deviation::{self, ResolvedTarget};
use super::request::{PinSet, Request, SubjectMode};
use super::selection::Selection;
use super::server_features::missing_feature;
use super::size::{CellTotal, PlanTooLarge};
use super::unit::{FixedParts, UnitTarget};
use super::{Cell, ClientPin, KnownIssue};
use crate::checks::spec::FaultSpec;
use crate::checks::spec::script::Action;
use crate::names::identity::{CellId, Suffix, Trial};
use crate::names::{BrokerKind, Role, ServerKind, serialized_name};
use crate::suite::definition::control_spec::ControlSpec;
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::definition::model::{Scenario, SuiteFile};
use crate::suite::definition::server_pin;
use crate::suite::loading::problem::Problem;
use crate::suite::loading::source::{SourceFile, YamlPath};
use crate::suite::{LoadedFiles, scenario_id};

/// A scenario with its location and the data that all of its cells share.
pub(super) struct LoadedScenario<'a> {
    pub(super) source: &'a SourceFile,
    pub(super) suite: &'a SuiteFile,
    pub(super) spec: &'a Scenario,
    pub(super) yaml_path: YamlPath,
    pub(super) id: String,
    pub(super) fixed_parts: FixedParts,
    as_written: EffectiveScenario,
    /// For all versions.
    pub(super) known_issues: Vec<KnownIssue>,
}

/// A cell that may be selected, with the inputs for its units.
#[derive(Clone)]
pub(super) struct Candidate<'a> {
    pub(super) scenario: &'a LoadedScenario<'a>,
    pub(super) client: CellClient<'a>,
    pub(super) resolved: Rc<ResolvedTarget>,
    /// Controls run only on the first target with the same checks. They cannot be shared further,
    /// because a defect that one expectation catches may be allowed by another.
    pub(super) control_target: Rc<ResolvedTarget>,
    /// Problems with `expect_for`, which are reported only if the cell gets units.
    pub(super) problems: Rc<Vec<Problem>>,
    /// With `--only-controls`, the control that is the subject of this cell.
    pub(super) control: Option<&'a ControlSpec>,
    /// The first role of the scenario that no available worker supports.
    pub(super) unsupported_role: Option<Role>,
    /// For example `#2`. Empty for the first repetition.
    pub(super) repetition_suffix: String,
    /// Has no units yet.
    pub(super) cell: Cell,
}

impl Candidate<'_> {
    /// A copy of a first repetition.
    fn repetition(&self, number: u32) -> Self {
        let mut copy = self.clone();
        copy.repetition_suffix = Suffix::Repetition(number).to_string();
        copy.cell.id.push_str(&copy.repetition_suffix);
        copy
    }
}

/// Every scenario, in the order of the files.
pub(super) fn loaded_scenarios(loaded: &LoadedFiles) -> Vec<LoadedScenario<'_>> {
    let deviations = deviation::file_deviations(loaded);
    let mut scenarios = Vec::new();
    for (suite, index, spec) in loaded.scenarios() {
        let id = scenario_id(&suite.file, spec);
        scenarios.push(LoadedScenario {
            source: &suite.source,
            suite: &suite.file,
            spec,
            yaml_path: YamlPath::default().key("scenarios").item(index),
            known_issues: deviation::declared_issues(&deviations, spec, &id),
            id,
            as_written: EffectiveScenario::from_scenario(spec),
            fixed_parts: FixedParts {
                workload: spec.workload.clone(),
                phases: spec.phases.iter().map(|phase| phase.value.clone()).collect(),
                limits: spec.limits.clone(),
            },
        });
    }
    scenarios
}

pub(super) fn all_candidates<'a>(
    scenarios: &'a [LoadedScenario<'a>],
    request: &'a Request,
    selection: &Selection,
) -> Result<Vec<Candidate<'a>>, PlanTooLarge> {
    let mut total = CellTotal::default();
    let mut first_repetitions = Vec::new();
    for scenario in scenarios {
        for broker in &scenario.spec.brokers {
            for client in cell_clients(scenario.spec, *broker, request, selection) {
                let candidates =
                    client_candidates(scenario, *broker, client, request, selection, &mut total)?;
                first_repetitions.extend(candidates);
            }
        }
    }
    let mut candidates = Vec::new();
    for first in first_repetitions {
        let repetitions = 2..=selection.repetitions_of(&first.cell);
        let further = Vec::from_iter(repetitions.map(|number| first.repetition(number)));
        candidates.push(first);
        candidates.extend(further);
    }
    Ok(candidates)
}

/// The cells that the brokers without a client would have, with an empty client. They never run,
/// but tell a selection that needs another worker from a misspelt one.
pub(super) fn cells_without_client<'a>(
    scenarios: &'a [LoadedScenario<'a>],
    request: &Request,
    selection: &Selection,
) -> Vec<(&'a LoadedScenario<'a>, Cell)> {
    let mut cells = Vec::new();
    for scenario in scenarios {
        for broker in scenario.spec.brokers.iter().copied() {
            if request.has_client_for(broker) {
                continue;
            }
            for set in &selection.pin_sets {
                let resolved = ResolvedTarget {
                    target: server_target(set, broker),
                    checks: Vec::new(),
                    expectations: Vec::new(),
                };
                cells.push((scenario, cell_without_units(scenario, &resolved, None)));
            }
        }
    }
    cells
}

fn cell_clients<'a>(
    spec: &Scenario,
    broker: BrokerKind,
    request: &'a Request,
    selection: &Selection,
) -> Vec<CellClient<'a>> {
    let mut clients = if uses_old_client(spec) {
        selection.client_sets.selected_upgrades(request, broker, &selection.client_paths)
    } else {
        selection.client_sets.selected(request, broker)
    };
    // With an unmodified consumer, the client only publishes, and one client is enough for that.
    let mut workers = spec.workers.values().map(|worker| &worker.value);
    if workers.any(|worker| worker.role == Role::Consumer && worker.program.is_some()) {
        clients.truncate(1);
    }
    clients
}

/// Lists only the first repetitions, but adds all of them to `total`.
fn client_candidates<'a>(
    scenario: &'a LoadedScenario<'a>,
    broker: BrokerKind,
    client: CellClient<'a>,
    request: &'a Request,
    selection: &Selection,
    total: &mut CellTotal,
) -> Result<Vec<Candidate<'a>>, PlanTooLarge> {
    let spec = scenario.spec;
    let roles: Vec<Role> = spec.workers.values().map(|worker| worker.value.role).collect();
    let producer = selection.client_sets.producer(request, broker, client.current.manifest, &roles);
    let publisher = producer.unwrap_or(client.current).manifest;
    let unsupported_role = roles.iter().copied().find(|role| !publisher.supports_role(*role));

    let mut problems = Vec::new();
    let targets: Vec<Rc<ResolvedTarget>> = unit_targets(spec, broker, client, producer, selection)
        .into_iter()
        .map(|target| Rc::new(deviation::resolve_expectations(target, scenario, &mut problems)))
        .collect();
    let problems = Rc::new(problems);

    // The first upgrade path may start from a version that lacks a feature of the scenario.
    let has_features = |resolved: &ResolvedTarget| {
        let variant = std::iter::once_with(|| scenario_variant(spec, resolved, None));
        targets.len() == 1 || missing_feature(&resolved.target, variant).is_none()
    };
    let mut candidates = Vec::new();
    for (index, resolved) in targets.iter().enumerate() {
        let can_run_control =
            |other: &Rc<ResolvedTarget>| other.checks == resolved.checks && has_features(other);
        let control_index = targets.iter().position(can_run_control).unwrap_or(index);
        let subject_controls: Vec<Option<&ControlSpec>> = match request.subjects {
            SubjectMode::Scenarios => vec![None],
            SubjectMode::OnlyControls if control_index != index => continue,
            SubjectMode::OnlyControls => {
                controls(spec, broker).chain(super::script::control(spec)).map(Some).collect()
            }
        };
        for control in subject_controls {
            let cell = cell_without_units(scenario, resolved, control);
            total.add(&cell, selection.repetitions_of(&cell))?;
            candidates.push(Candidate {
                scenario,
                client,
                resolved: Rc::clone(resolved),
                control_target: Rc::clone(&targets[control_index]),
                problems: Rc::clone(&problems),
                control,
                unsupported_role,
                cell,
                repetition_suffix: String::new(),
            });
        }
    }
    Ok(candidates)
}

pub(super) fn uses_old_client(spec: &Scenario) -> bool {
    spec.workers.values().any(|worker| !worker.value.client.is_new())
}

/// The server that the scenario's faults upgrade, if any.
pub(super) fn upgraded_server(spec: &Scenario, broker: BrokerKind) -> Option<ServerKind> {
    let mut servers = [broker.into(), ServerKind::Postgres].into_iter();
    servers.find(|server| spec.faults.iter().any(|fault| fault.value.changes_version(*server)))
}

/// The broker that a script upgrades. Without a path, `roll_brokers` only restarts it.
fn rolled_server(spec: &Scenario, broker: BrokerKind, selection: &Selection) -> Option<ServerKind> {
    let script = spec.workload.script.as_ref()?;
    let server = ServerKind::from(broker);
    let has_path = selection.server_paths.iter().any(|path| path.server == server);
    (has_path && script.uses(Action::RollBrokers)).then_some(server)
}

/// One target for each pin set and, if a server is upgraded, for each of its upgrade paths.
fn unit_targets(
    spec: &Scenario,
    broker: BrokerKind,
    client: CellClient<'_>,
    producer: Option<WorkerClient<'_>>,
    selection: &Selection,
) -> Vec<UnitTarget> {
    let current = client.current;
    let producer = producer.filter(|producer| producer.client.library != current.client.library);
    let upgraded = upgraded_server(spec, broker).or_else(|| rolled_server(spec, broker, selection));
    let mut targets = Vec::new();
    for set in &selection.pin_sets {
        let pinned = UnitTarget {
            client: ClientPin::from_manifest(current.client),
            manifest: current.manifest.name.clone(),
            is_default_version: current.manifest.is_usual,
            producer: producer.map(WorkerClient::to_other_client),
            old_client: client.old.map(WorkerClient::to_other_client),
            ..server_target(set, broker)
        };
        let Some(server) = upgraded else {
            add_unique_target(&mut targets, pinned);
            continue;
        };
        for path in selection.server_paths.iter().filter(|path| path.server == server) {
            let mut target = UnitTarget { upgrade_path: Some(path.clone()), ..pinned.clone() };
            match server {
                ServerKind::Postgres => target.database_pin.clone_from(&path.from),
                _ => target.server_pin.clone_from(&path.from),
            }
            add_unique_target(&mut targets, target);
        }
    }
    targets
}

/// The servers of a pin set, without a client.
fn server_target(set: &PinSet, broker: BrokerKind) -> UnitTarget {
    UnitTarget {
        broker,
        server_pin: server_pin::version(set.broker(broker)).to_owned(),
        database_pin: server_pin::version(set.database()).to_owned(),
        database_suffix: String::new(),
        client: ClientPin { library: String::new(), version: String::new() },
        manifest: String::new(),
        is_default_version: true,
        producer: None,
        old_client: None,
        upgrade_path: None,
    }
}

/// Skips a duplicate, and gives a suffix to a target that differs only in the database.
fn add_unique_target(targets: &mut Vec<UnitTarget>, mut target: UnitTarget) {
    for earlier in targets.iter() {
        if earlier.server_pin == target.server_pin && earlier.upgrade_path == target.upgrade_path {
            if earlier.database_pin == target.database_pin {
                return;
            }
            target.database_suffix = format!("+postgres-{}", target.database_pin);
        }
    }
    targets.push(target);
}

/// The scenario's controls that apply to this broker.
pub(super) fn controls(spec: &Scenario, broker: BrokerKind) -> impl Iterator<Item = &ControlSpec> {
    let controls = spec.controls.iter().map(|control| &control.value);
    controls.filter(move |control| control.applies_to(broker))
}

fn cell_without_units(
    scenario: &LoadedScenario<'_>,
    resolved: &ResolvedTarget,
    control: Option<&ControlSpec>,
) -> Cell {
    let spec = scenario.spec;
    let target = &resolved.target;
    let mut variant = Cow::Borrowed(&scenario.as_written);
    let mut control_suffix = String::new();
    if let Some(control) = control {
        variant = Cow::Owned(scenario.as_written.clone().with_overrides(&control.change));
        control_suffix = Suffix::Control(&control.id).to_string();
    }
    let versions = target.cell_id_part();
    let dead_letter = variant.workers.values().find_map(|worker| worker.dead_letter.as_ref());
    Cell {
        id: CellId { scenario: &scenario.id, target: &versions, variant: &control_suffix }
            .to_string(),
        scenario: scenario.id.clone(),
        title: spec.title.clone(),
        about: spec.about.trim().to_owned(),
        property: scenario.suite.property.value.clone(),
        values: spec.combination.as_ref().map(|matrix| matrix.values.clone()).unwrap_or_default(),
        clauses: spec.clauses.iter().map(|clause| clause.value.clone()).collect(),
        level: spec.level,
        hazard: spec.hazard,
        prevented_by: Vec::new(),
        broker: target.broker,
        server_pin: target.server_pin.clone(),
        database_pin: target.database_pin.clone(),
        client: target.client.clone(),
        producer: target.producer.as_ref().map(|producer| producer.client.clone()),
        worker: target.manifest.clone(),
        pattern: pattern_under_test(&variant),
        dead_letter_mode: dead_letter.map(|policy| serialized_name(&policy.mode)),
        subject: String::new(),
        rate: None,
        controls: Vec::new(),
        baseline: String::new(),
        reference_kind: None,
        unsupported: None,
        only_control: control.is_some(),
        known: Vec::new(),
        expectations: Vec::new(),
        crash_point: None,
        trial: Trial::New,
        compares_findings: false,
        on_new_version: None,
    }
}

/// The pattern of a worker that triggers a fault, or else of the first worker that has a pattern.
fn pattern_under_test(variant: &EffectiveScenario) -> String {
    let names = variant.faults.iter().filter_map(FaultSpec::triggering_worker);
    let triggering = names.filter_map(|name| variant.workers.get(name));
    let mut workers = triggering.chain(variant.workers.values());
    workers.find_map(|worker| worker.pattern.clone()).unwrap_or_default()
}
