//! Builds the plan: a cell (a scenario on one broker and client) for each selected candidate, and
//! the units (single runs) that decide it: the scenario itself (the subject), its negative controls
//! and a baseline. Cells share units that have the same id.

use std::collections::{BTreeMap, BTreeSet};

use super::candidates::{self, Candidate, LoadedScenario, controls, uses_old_client};
use super::deviation::{self, ResolvedTarget};
use super::images::Images;
use super::rejected_options::rejected_options;
use super::request::{self, Request};
use super::selection::Selection;
use super::unit::{FixedParts, UnitTarget, build_unit};
use super::{
    ControlRef, PLAN_VERSION, Plan, RepeatedRuns, UnitRole, baseline, chaos, gap, ignored_options,
    optional_capabilities, reference, script, server_features, size,
};
use crate::evidence::hashing::sha256_of;
use crate::names::identity::{Suffix, TRY_PROPERTY, UnitId};
use crate::names::{BrokerKind, Role};
use crate::suite::LoadedFiles;
use crate::suite::definition::control_spec::ControlSpec;
use crate::suite::definition::effective_scenario::EffectiveScenario;
use crate::suite::definition::manifest::MissingCapability;
use crate::suite::definition::model::{Scenario, Topology};
use crate::suite::definition::repeat::RepeatSpec;
use crate::suite::definition::vocabulary::{OPTIONAL_CAPABILITIES, capability_applies_to};
use crate::suite::loading::problem::Problem;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::unsupported;

/// Like [`super::build()`] for valid files, with a warning for each option that is left out.
pub(crate) fn build_with_warnings(
    loaded: &LoadedFiles,
    request: &Request,
) -> Result<(Plan, BTreeSet<String>), Vec<Problem>> {
    let (images, request) = Images::read(loaded, request)?;
    let trusts_version = !request.asks_cluster_for_features;
    let (images, request) = (&images, &request);
    let selection = Selection::read(loaded, request)?;
    let scenarios = candidates::loaded_scenarios(loaded);
    let mut candidates = candidates::all_candidates(&scenarios, request, &selection)?;
    // Pin sets that differ only in the database are the same to a script.
    candidates.retain(|candidate| {
        candidate.scenario.spec.workload.script.is_none()
            || candidate.resolved.target.database_suffix.is_empty()
    });
    selection.check_candidates(&scenarios, &candidates, request)?;
    let (selected, left_out) = selection.select(candidates, request)?;
    size::check_units(&selected)?;

    let plan = Plan {
        version: PLAN_VERSION,
        suite_hash: loaded.hash(),
        seed: request.seed,
        profile: selection.profile.name.clone(),
        left_out,
        declared_clients: Default::default(),
        cells: Vec::new(),
        units: Vec::new(),
    };
    let mut builder =
        PlanBuilder { plan, trusts_version, unit_ids: BTreeSet::new(), problems: Vec::new() };
    for candidate in selected {
        builder.add_cell(candidate, request, images);
    }
    if !builder.problems.is_empty() {
        return Err(builder.problems);
    }
    let plan = reference::add_reference_units(builder.plan);
    let mut plan = images.attach(chaos::adapt_units(plan));
    let warnings = ignored_options::remove(&mut plan, &Vec::from_iter(request.all_manifests()));
    Ok((plan, warnings))
}

struct PlanBuilder {
    plan: Plan,
    /// Whether the broker's version decides which features it has.
    trusts_version: bool,
    unit_ids: BTreeSet<String>,
    problems: Vec<Problem>,
}

impl PlanBuilder {
    fn add_cell(&mut self, mut candidate: Candidate<'_>, request: &Request, images: &Images) {
        if candidate.cell.server_pin.is_empty() {
            return self.report(request::unpinned_broker(candidate.cell.broker));
        }
        if let Some(calls) = &candidate.scenario.spec.workload.script {
            script::describe_cell(&mut candidate.cell, calls);
        }
        let topology = &candidate.scenario.spec.topology;
        let missing_cluster = images.missing_cluster(&candidate.resolved.target, topology);
        match self.unsupported_reason(&candidate, request).or(missing_cluster) {
            Some(reason) => candidate.cell.unsupported = Some(reason),
            None => self.add_units(&mut candidate),
        }
        self.plan.cells.push(candidate.cell);
    }

    /// Skips duplicates, because every cell of a scenario finds the same problems.
    fn report(&mut self, problem: Problem) {
        if !self.problems.contains(&problem) {
            self.problems.push(problem);
        }
    }

    /// The first feature that the scenario needs and the runner, worker, client or broker lacks.
    fn unsupported_reason(
        &self,
        candidate: &Candidate<'_>,
        request: &Request,
    ) -> Option<MissingCapability> {
        let Candidate { scenario, client, resolved, .. } = candidate;
        let spec = scenario.spec;
        let target = &resolved.target;
        let current = client.current;
        let variant = |control| {
            let variant = scenario_variant(spec, resolved, control);
            script::with_clients_as_workers(variant, spec, target.broker)
        };
        let all_variants = controls(spec, target.broker).map(Some).chain([None]).map(variant);
        let lacks_old_client = uses_old_client(spec) && client.old.is_none();
        unsupported::first_unsupported_feature(spec, candidate.unsupported_role)
            .or_else(|| current.manifest.missing_pattern(all_patterns(spec)))
            .or_else(|| {
                optional_capabilities::missing_capability(spec, target, current.client, request)
            })
            .or_else(|| script::missing_call(spec, target, current.client))
            .or_else(|| client.missing_option(&variant(None), target, request))
            .or_else(|| missing_client_capability(candidate))
            .or_else(|| {
                server_features::missing_feature(target, all_variants)
                    .filter(|_| self.trusts_version)
            })
            .or_else(|| {
                lacks_old_client
                    .then(|| unsupported::no_client_upgrade_path(&current.client.library))
            })
    }

    fn add_units(&mut self, candidate: &mut Candidate<'_>) {
        for problem in candidate.problems.iter() {
            self.report(problem.clone());
        }
        self.check_options(candidate);
        let scenario = candidate.scenario;
        let resolved = &candidate.resolved;
        let target = &resolved.target;
        let suffix = &candidate.repetition_suffix;
        let variant = scenario_variant(scenario.spec, resolved, None);
        let cell = &mut candidate.cell;
        cell.expectations.clone_from(&resolved.expectations);
        if let Some(control) = candidate.control {
            // A check that the control replaces no longer comes from `expect_for`.
            cell.expectations.retain(|expectation| {
                control.change.checks.iter().all(|check| check.name() != expectation.check)
            });
            let topology = variant.with_overrides(&control.change).topology;
            cell.baseline = self.add_baseline(scenario.spec, target, &topology);
            cell.subject = self.add_control(scenario, control, resolved, suffix);
            return;
        }
        cell.known = deviation::applicable_issues(&scenario.known_issues, target, &variant.checks);
        script::drop_inapplicable_issues(cell, scenario.spec);
        let mut fault_free = variant.topology.clone();
        // Only its fault needs a cluster, so it can share the references of the other scenarios.
        if scenario.suite.property.value == TRY_PROPERTY {
            fault_free.nodes = 1;
        }
        cell.baseline = self.add_baseline(scenario.spec, target, &fault_free);
        cell.subject = format!("{}{suffix}", base_unit_id(scenario, target));
        cell.rate = self.add_subjects(scenario, target, &cell.subject, &variant);
        let script_control = script::control(scenario.spec);
        // The control of scripts is so small that it can run on every server.
        let control_target =
            if script_control.is_some() { resolved } else { &candidate.control_target };
        for control in controls(scenario.spec, target.broker).chain(script_control) {
            cell.controls.push(ControlRef {
                id: control.id.clone(),
                defect: control.defect,
                unit: self.add_control(scenario, control, control_target, ""),
                caught_by: control.caught_by.clone(),
                fails_on: control.fails_on,
            });
        }
    }

    /// Reports the options that a worker would refuse to start with, before anything runs.
    fn check_options(&mut self, candidate: &Candidate<'_>) {
        let Candidate { scenario, resolved, client, .. } = candidate;
        let broker = resolved.target.broker;
        let mut sources = vec![(scenario.yaml_path.clone(), None)];
        for (index, control) in scenario.spec.controls.iter().enumerate() {
            if control.value.applies_to(broker) {
                let yaml_path = scenario.yaml_path.key("controls").item(index).key("change");
                sources.push((yaml_path, Some(&control.value)));
            }
        }
        let is_script = scenario.spec.workload.script.is_some();
        // An option that a control inherits is reported only for the scenario.
        let mut seen = BTreeSet::new();
        for (yaml_path, control) in sources {
            let variant = scenario_variant(scenario.spec, resolved, control);
            let variant = script::with_clients_as_workers(variant, scenario.spec, broker);
            let rejected =
                rejected_options(&variant, &resolved.target, client.current.client, is_script);
            for (option, diagnostic) in rejected {
                let options_path = if is_script {
                    yaml_path.key("workload").key("script").key(&option.worker)
                } else {
                    let worker_path = yaml_path.key("workers").key(&option.worker);
                    worker_path.key("options").key(&broker.to_string())
                };
                let option_path = options_path.key(&option.name);
                if seen.insert(option) {
                    self.report(scenario.source.problem_with_details(
                        Rule::OptionValue,
                        &option_path,
                        diagnostic,
                    ));
                }
            }
        }
    }

    /// Adds the subject's unit and, for a scenario with `repeat`, one unit for each further run.
    fn add_subjects(
        &mut self,
        scenario: &LoadedScenario<'_>,
        target: &UnitTarget,
        subject_id: &str,
        variant: &EffectiveScenario,
    ) -> Option<RepeatedRuns> {
        let repeat = scenario.spec.repeat;
        let seed = repeat.and_then(|repeat| repeat.seed).unwrap_or(self.plan.seed);
        let fixed = &scenario.fixed_parts;
        self.add_unit(subject_id, UnitRole::Subject, target, seed, variant.clone(), fixed);
        let RepeatSpec { runs, at_least, .. } = repeat?;
        let others: Vec<String> =
            (2..=runs).map(|run| Suffix::Run(run.into()).after(subject_id)).collect();
        for id in &others {
            self.add_unit(id, UnitRole::Subject, target, seed, variant.clone(), fixed);
        }
        Some(RepeatedRuns { others, at_least })
    }

    /// Returns the unit's id.
    fn add_control(
        &mut self,
        scenario: &LoadedScenario<'_>,
        control: &ControlSpec,
        resolved: &ResolvedTarget,
        repetition_suffix: &str,
    ) -> String {
        let target = &resolved.target;
        let spec = scenario.spec;
        let suffix = Suffix::Control(&control.id).to_string() + repetition_suffix;
        let role = UnitRole::Control(control.id.clone());
        if spec.workload.script.is_some() {
            let target = &target.without_upgrades();
            let id = baseline_id(spec, target, &spec.topology) + &suffix;
            let (variant, fixed) = script::control_unit(&spec.topology);
            self.add_unit(&id, role, target, self.plan.seed, variant, &fixed);
            return id;
        }
        let id = base_unit_id(scenario, target) + &suffix;
        let variant = scenario_variant(spec, resolved, Some(control));
        self.add_unit(&id, role, target, self.plan.seed, variant, &scenario.fixed_parts);
        id
    }

    /// Returns the unit's id.
    fn add_baseline(
        &mut self,
        spec: &Scenario,
        target: &UnitTarget,
        topology: &Topology,
    ) -> String {
        let target = target.without_upgrades();
        let id = baseline_id(spec, &target, topology);
        let (variant, fixed) = match spec.workload.script {
            Some(_) => script::baseline_unit(topology),
            None => (baseline::scenario(topology), baseline::fixed_parts()),
        };
        self.add_unit(&id, UnitRole::Baseline, &target, self.plan.seed, variant, &fixed);
        id
    }

    fn add_unit(
        &mut self,
        id: &str,
        role: UnitRole,
        target: &UnitTarget,
        seed: u64,
        variant: EffectiveScenario,
        fixed: &FixedParts,
    ) {
        if self.unit_ids.insert(id.to_owned()) {
            self.plan.units.push(build_unit(id.to_owned(), role, target, seed, variant, fixed));
        }
    }
}

/// The capabilities that the scenario needs from a client of this broker.
pub(super) fn needed_capabilities<'a>(
    scenario: &LoadedScenario<'a>,
    broker: BrokerKind,
) -> BTreeSet<&'a str> {
    let mut names: BTreeSet<&'a str> =
        required_capabilities(scenario, broker).into_iter().collect();
    for rule in &scenario.spec.workload.attributes {
        if let Some(name) = rule.has.required_capability() {
            names.insert(name);
        }
    }
    names.retain(|name| capability_applies_to(name, broker));
    names
}

/// The scenario with the target's client options and expectations, and with a control's defect.
pub(super) fn scenario_variant(
    spec: &Scenario,
    resolved: &ResolvedTarget,
    control: Option<&ControlSpec>,
) -> EffectiveScenario {
    let UnitTarget { broker, client, producer, .. } = &resolved.target;
    let publisher = producer.as_ref().map_or(client, |producer| &producer.client);
    let library = |role: Role| if role.publishes() { &publisher.library } else { &client.library };
    let variant = EffectiveScenario::from_scenario(spec)
        .with_client_options(*broker, library)
        .with_checks(&resolved.checks);
    match control {
        None => variant,
        Some(control) => {
            variant.with_overrides(&control.change).with_client_options(*broker, library)
        }
    }
}

/// Every pattern that a worker has in the scenario or in one of its controls.
pub(super) fn all_patterns(spec: &Scenario) -> impl Iterator<Item = &String> {
    let patterns = spec.workers.values().filter_map(|worker| worker.value.pattern.as_ref());
    let changes = spec.controls.iter().flat_map(|control| control.value.change.workers.values());
    patterns.chain(changes.filter_map(|worker| worker.pattern.as_ref()))
}

/// A required capability that the worker does not offer. One that the library lacks comes first,
/// because no worker could then run the scenario.
fn missing_client_capability(candidate: &Candidate<'_>) -> Option<MissingCapability> {
    let broker = candidate.cell.broker;
    let mut missing = Vec::new();
    for name in required_capabilities(candidate.scenario, broker) {
        let is_for_producer = OPTIONAL_CAPABILITIES.contains(&name)
            && !optional_capabilities::CONSUMER_CAPABILITIES.contains(&name);
        if capability_applies_to(name, broker) && !is_for_producer {
            let versions = candidate.client.versions();
            missing.extend(versions.filter_map(|client| gap::missing_in(client, name)));
        }
    }
    missing.into_iter().min_by_key(MissingCapability::gap)
}

/// The client capabilities that the scenario uses or lists in `needs`.
fn required_capabilities<'a>(scenario: &LoadedScenario<'a>, broker: BrokerKind) -> Vec<&'a str> {
    let spec = scenario.spec;
    let mut required: Vec<&'a str> = script::implied_capabilities(spec);
    for (name, worker) in &spec.workers {
        let is_in_share_group = spec.topology.uses_share_group(&worker.value);
        let mut changes = spec.controls.iter().filter_map(|one| one.value.change.workers.get(name));
        let is_reference_worker =
            worker.value.program.is_none() || changes.any(|change| change.pattern.is_some());
        if is_reference_worker && is_in_share_group {
            required.push("share_groups");
        }
        let is_redriver = worker.value.role == Role::Redriver;
        if is_reference_worker && is_redriver && spec.topology.has_broker_dlq() {
            required.push("broker_dead_letters");
        }
        for rule in &worker.value.handler {
            let Some(capability) = rule.does.required_capability(broker) else { continue };
            // Every member of a share group can release a single record.
            if !(is_in_share_group && capability == "negative_ack") {
                required.push(capability);
            }
        }
    }
    required.extend(spec.needs.iter().map(|need| need.value.as_str()));
    required
}

/// Scenarios of one kind with the same server settings share a baseline.
fn baseline_id(spec: &Scenario, target: &UnitTarget, topology: &Topology) -> String {
    let all_settings = topology.server.get(&target.broker).into_iter().chain([&topology.database]);
    let mut suffix: String = all_settings
        .filter(|settings| !settings.is_empty())
        .map(|settings| format!("+{}", settings_hash(settings)))
        .collect();
    if topology.nodes > 1 {
        suffix = format!("{suffix}+{}-nodes", topology.nodes);
    }
    let name = if spec.workload.script.is_some() { "script-baseline" } else { "baseline" };
    UnitId::new(name, &(target.unit_id_part() + &suffix)).to_string()
}

fn settings_hash(settings: &BTreeMap<String, String>) -> String {
    let text: String = settings.iter().map(|(name, value)| format!("{name}={value}\n")).collect();
    sha256_of(text.as_bytes())[..8].to_owned()
}

/// `property.scenario@kafka-4.3.1+rdkafka`. It has no slash, because unit ids are file names.
fn base_unit_id(scenario: &LoadedScenario<'_>, target: &UnitTarget) -> String {
    let family = format!("{}.{}", scenario.suite.property.value, scenario.spec.id.value);
    UnitId::new(&family, &target.unit_id_part()).to_string()
}
