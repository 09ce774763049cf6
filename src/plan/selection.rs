//! Validates the options of a request, and selects the plan's cells from all candidates by profile,
//! `--filter`, `--shard` and `--without`.

use std::collections::{BTreeMap, BTreeSet};

use super::candidates::{Candidate, LoadedScenario, cells_without_client, upgraded_server};
use super::clients::ClientSets;
use super::filter::Filter;
use super::request::{self, Exclusions, PinOverrides, PinSet, Profile, Request};
use super::shard::{self, Shard};
use super::{Cell, ExcludedCells, client_choice};
use crate::checks::spec::swap::ServerUpgradePath;
use crate::names::BrokerKind;
use crate::suite::LoadedFiles;
use crate::suite::definition::manifest::ClientManifest;
use crate::suite::definition::pins::ClientUpgradePath;
use crate::suite::loading::problem::{Problem, ProblemDetails};
use crate::suite::validation::rule::Rule;

/// The parsed and validated options of a request.
pub(super) struct Selection {
    pub(super) pin_sets: Vec<PinSet>,
    pub(super) server_paths: Vec<ServerUpgradePath>,
    pub(super) client_paths: Vec<ClientUpgradePath>,
    pub(super) client_sets: ClientSets,
    pub(super) profile: Profile,
    filter: Filter,
    exclusions: Exclusions,
    shard: Option<Shard>,
    repetitions: u32,
}

impl Selection {
    pub(super) fn read(loaded: &LoadedFiles, request: &Request) -> Result<Self, Vec<Problem>> {
        let mut problems = Vec::new();
        let overrides = PinOverrides::read(request, &mut problems);
        let server_paths = loaded.pins.iter().flat_map(|pins| &pins.file.paths);
        let client_paths = loaded.pins.iter().flat_map(|pins| &pins.file.client_paths);
        let selection = Self {
            pin_sets: request::read_pin_sets(loaded, request, &overrides, &mut problems),
            server_paths: server_paths.map(|path| path.value.clone()).collect(),
            client_paths: client_paths.map(|path| path.value.clone()).collect(),
            client_sets: ClientSets::read(loaded, request, &overrides.clients, &mut problems),
            profile: Profile::read(loaded, request.profile.as_deref(), &mut problems),
            filter: Filter::parse(&request.filters, &mut problems),
            exclusions: Exclusions::read(request, &mut problems),
            shard: request::read_shard(request, &mut problems),
            repetitions: request.repeat.get(),
        };
        check_unique_clients(request, &mut problems);
        if problems.is_empty() { Ok(selection) } else { Err(problems) }
    }

    /// Fails if an upgrade path is missing, a predicate matches no cell, or the selection needs
    /// only brokers without a client. In any other selection, such a broker just gets no cells.
    pub(super) fn check_candidates<'a>(
        &self,
        scenarios: &'a [LoadedScenario<'a>],
        candidates: &[Candidate<'_>],
        request: &Request,
    ) -> Result<(), Vec<Problem>> {
        let mut problems = Vec::new();
        for scenario in scenarios {
            self.check_upgrade_paths(scenario, request, &mut problems);
        }
        let without_client = cells_without_client(scenarios, request, self);
        let mut cells: Vec<&Cell> = candidates.iter().map(|candidate| &candidate.cell).collect();
        let selects_any = cells.iter().any(|cell| self.selects(cell));
        cells.extend(without_client.iter().map(|(_, cell)| cell));
        problems.extend(self.filter.unmatched_predicates(cells.iter().copied()));
        if !selects_any {
            let first_selected = without_client.iter().find(|(_, cell)| self.selects(cell));
            problems
                .extend(first_selected.map(|(scenario, cell)| no_client(scenario, cell.broker)));
        }
        if problems.is_empty() { Ok(()) } else { Err(problems) }
    }

    /// How many repetitions of a cell can be selected, including this first one.
    pub(super) fn repetitions_of(&self, first: &Cell) -> u32 {
        let is_repeated =
            self.repetitions > 1 && (self.selects(first) || self.filter.names_repetition());
        if is_repeated { self.repetitions } else { 1 }
    }

    fn selects(&self, cell: &Cell) -> bool {
        self.is_in_profile(cell) && self.filter.matches(cell)
    }

    fn is_in_profile(&self, cell: &Cell) -> bool {
        self.profile.includes(&cell.scenario, cell.broker)
    }

    fn check_upgrade_paths(
        &self,
        scenario: &LoadedScenario<'_>,
        request: &Request,
        problems: &mut Vec<Problem>,
    ) {
        for broker in &scenario.spec.brokers {
            let is_planned = self.profile.includes(&scenario.id, *broker)
                && request.has_client_for(*broker)
                && !request.excludes(*broker);
            if !is_planned {
                continue;
            }
            let Some(server) = upgraded_server(scenario.spec, *broker) else { continue };
            if !self.server_paths.iter().any(|path| path.server == server) {
                let diagnostic =
                    ProblemDetails::new(format!("no upgrade path is defined for {server}"))
                        .help("add a `kind: pins` file that defines `paths`".to_owned());
                let yaml_path = scenario.yaml_path.key("brokers");
                problems.push(scenario.source.problem_with_details(
                    Rule::NoPins,
                    &yaml_path,
                    diagnostic,
                ));
            }
        }
    }

    /// Returns the selected candidates, and the excluded cells. Fails if no candidate remains.
    pub(super) fn select<'a>(
        &self,
        candidates: Vec<Candidate<'a>>,
        request: &Request,
    ) -> Result<(Vec<Candidate<'a>>, Vec<ExcludedCells>), Vec<Problem>> {
        let mut selected = self.apply_profile_and_filter(candidates)?;
        // Before sharding, so that all shards make the same choice.
        if self.profile.tests_broker() {
            client_choice::keep_best_clients(&mut selected, request, &self.exclusions);
        }
        if let Some((shard, text)) = self.shard.zip(request.shard.as_deref()) {
            let total = selected.len();
            selected.retain(|candidate| shard.contains(&candidate.cell.id));
            if selected.is_empty() {
                let message = format!("this shard contains none of the {total} selected cells");
                let help = "use fewer shards: an empty run tests nothing".to_owned();
                let diagnostic = ProblemDetails::new(message).help(help);
                let span = 0..text.len();
                return Err(vec![Problem::at(Rule::NoCell, shard::FLAG, text, span, diagnostic)]);
            }
        }
        let mut excluded: BTreeMap<String, Vec<String>> = BTreeMap::new();
        selected.retain(|candidate| {
            let Some(name) = self.exclusion(candidate, request) else { return true };
            excluded.entry(name).or_default().push(candidate.cell.id.clone());
            false
        });
        if selected.is_empty() {
            let names: Vec<String> = excluded.into_keys().collect();
            let message = format!("no cells remain after excluding {}", names.join(" and "));
            return Err(no_cells(message, "remove a --without value".to_owned()));
        }
        let left_out = excluded.into_iter().map(|(word, cells)| ExcludedCells { word, cells });
        Ok((selected, left_out.collect()))
    }

    /// What the run does without, if that excludes this candidate.
    fn exclusion(&self, candidate: &Candidate<'_>, request: &Request) -> Option<String> {
        let worker = candidate.client.current.manifest;
        if let Some(name) = self.exclusions.matching(worker, candidate.cell.broker) {
            return Some(name.to_owned());
        }
        if !self.profile.tests_broker() {
            return None;
        }
        // An unsupported cell would attribute the client's gap to the broker.
        let capability = client_choice::missing_in_client(candidate, request)?;
        Some(format!("a client with {capability}"))
    }

    fn apply_profile_and_filter<'a>(
        &self,
        mut candidates: Vec<Candidate<'a>>,
    ) -> Result<Vec<Candidate<'a>>, Vec<Problem>> {
        let scenario_ids: BTreeSet<String> =
            candidates.iter().map(|candidate| candidate.scenario.id.clone()).collect();
        candidates.retain(|candidate| self.filter.matches(&candidate.cell));
        let filter_matches_any = !candidates.is_empty();
        candidates.retain(|candidate| self.is_in_profile(&candidate.cell));
        if !candidates.is_empty() {
            return Ok(candidates);
        }
        let help = if filter_matches_any {
            format!("profile `{}` excludes all matching cells", self.profile.name)
        } else {
            format!("scenarios: {}", Vec::from_iter(scenario_ids).join(", "))
        };
        Err(no_cells("no cells selected".to_owned(), help))
    }
}

fn no_cells(message: String, help: String) -> Vec<Problem> {
    vec![Problem::in_request(Rule::NoCell, ProblemDetails::new(message).help(help))]
}

/// Cell ids name the client and not the worker, so two workers with one client would collide.
fn check_unique_clients(request: &Request, problems: &mut Vec<Problem>) {
    let mut seen = BTreeSet::new();
    for (broker, client) in request.manifests.iter().flat_map(|manifest| &manifest.clients) {
        let ClientManifest { library, version, .. } = client;
        if !seen.insert((broker, library, version)) {
            let message = format!(
                "two workers use {library} {version} for {broker}: select one with --workers"
            );
            problems.push(Problem::in_request(Rule::SameLibrary, ProblemDetails::new(message)));
        }
    }
}

fn no_client(scenario: &LoadedScenario<'_>, broker: BrokerKind) -> Problem {
    let message = format!("no worker has a {broker} client for `{}`", scenario.id);
    let path = scenario.yaml_path.key("brokers");
    let help =
        format!("add a worker with a {broker} client to --workers, or select other scenarios");
    let details = ProblemDetails::new(message).help(help);
    scenario.source.problem_with_details(Rule::NoWorker, &path, details)
}
