//! Defines `Request`, the options of a plan, and parses its pins, profile, exclusions and shard.
//! An unknown name is an error that suggests the known ones.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use super::candidates::loaded_scenarios;
use super::conformance::ConformanceProfile;
use super::shard::Shard;
use super::{Plan, clients};
use crate::names::{BrokerKind, Level, ServerKind};
use crate::suite::definition::manifest::WorkerManifest;
use crate::suite::definition::pins::{Globs, ProfileFile, compile_glob, is_pin};
use crate::suite::loading::problem::{Problem, ProblemDetails, suggest};
use crate::suite::loading::source::{SourceFile, YamlPath};
use crate::suite::validation::rule::Rule;
use crate::suite::{LoadedFiles, ParsedFile, scenario_id};

const SERVERS: [ServerKind; 3] = [ServerKind::Kafka, ServerKind::Pulsar, ServerKind::Postgres];
/// The built-in profile that includes every scenario.
const ALL_PROFILE: &str = "all";

/// The options that select a plan's scenarios, versions and workers.
#[derive(Debug, Clone)]
pub struct Request {
    /// Name of a profile. Without one, every scenario is planned.
    pub profile: Option<String>,
    /// Names of pin sets. At least one is required.
    pub sets: Vec<String>,
    /// Names of client version sets. Without any, the manifests' default versions are used.
    pub clients: Vec<String>,
    /// The client library that publishes in every cell of its broker.
    pub producer: Option<String>,
    /// Values of `--pin`, such as `kafka=4.4.0` or `rdkafka=0.38.0`. They apply to every set.
    pub overrides: Vec<String>,
    /// The files of `--server-config`. The command line reads and applies them, and `build_plan`
    /// does not.
    pub server_configs: Vec<String>,
    /// Whether cells are planned whatever features the broker's version has, because an existing
    /// cluster is then asked for them.
    pub asks_cluster_for_features: bool,
    /// Filter expressions. A cell is selected if one matches it, or if there are none.
    pub filters: Vec<String>,
    pub subjects: SubjectMode,
    pub seed: u64,
    /// How often each cell is run, each time with its own seed.
    pub repeat: NonZeroU32,
    /// For example `2/5`, the second of five shards.
    pub shard: Option<String>,
    /// Toolchains, languages, workers or brokers whose cells are excluded.
    pub without: Vec<String>,
    pub manifests: Vec<WorkerManifest>,
    /// A worker with the `producer` library, if none of `manifests` has it. It only publishes and
    /// gets no cells.
    pub publisher: Option<WorkerManifest>,
}

impl Request {
    pub(super) fn all_manifests(&self) -> impl Iterator<Item = &WorkerManifest> {
        self.manifests.iter().chain(&self.publisher)
    }

    pub(crate) fn has_client_for(&self, broker: BrokerKind) -> bool {
        self.manifests.iter().any(|manifest| manifest.clients.contains_key(&broker))
    }

    /// Whether `--without` names this broker.
    pub(crate) fn excludes(&self, broker: BrokerKind) -> bool {
        self.without.contains(&broker.to_string())
    }
}

impl Default for Request {
    /// Every scenario once. The caller must add a worker and a pin set.
    fn default() -> Self {
        Self {
            profile: None,
            sets: Vec::new(),
            clients: Vec::new(),
            producer: None,
            overrides: Vec::new(),
            server_configs: Vec::new(),
            asks_cluster_for_features: false,
            filters: Vec::new(),
            subjects: SubjectMode::Scenarios,
            seed: 1,
            repeat: NonZeroU32::MIN,
            shard: None,
            without: Vec::new(),
            manifests: Vec::new(),
            publisher: None,
        }
    }
}

/// Whether a plan's cells test the scenarios or their negative controls.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SubjectMode {
    /// Each scenario is a cell, together with its controls.
    Scenarios,
    /// Each control is a cell, which must fail.
    OnlyControls,
}

/// Server versions, with `--pin` applied. A server that the set omits has an empty version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PinSet {
    pins: BTreeMap<ServerKind, String>,
}

impl PinSet {
    pub(super) fn broker(&self, broker: BrokerKind) -> &str {
        self.pins.get(&broker.into()).map_or("", String::as_str)
    }

    pub(super) fn database(&self) -> &str {
        self.pins.get(&ServerKind::Postgres).map_or("", String::as_str)
    }
}

/// The requested pin sets, in the order of the request.
pub(super) fn read_pin_sets(
    loaded: &LoadedFiles,
    request: &Request,
    overrides: &PinOverrides,
    problems: &mut Vec<Problem>,
) -> Vec<PinSet> {
    let known_sets = || loaded.pins.iter().flat_map(|pins| pins.file.sets.iter());
    if request.sets.is_empty() {
        problems.push(Problem::in_request(
            Rule::UnknownSet,
            ProblemDetails::new("no pin set selected"),
        ));
    }
    let mut sets = Vec::new();
    for name in &request.sets {
        let Some((_, pins)) = known_sets().find(|(set_name, _)| *set_name == name) else {
            let help = suggest(name, known_sets().map(|(set_name, _)| set_name.as_str()));
            let diagnostic = ProblemDetails::new(format!("unknown pin set `{name}`")).help(help);
            problems.push(Problem::in_request(Rule::UnknownSet, diagnostic));
            continue;
        };
        let mut pins: BTreeMap<ServerKind, String> =
            pins.iter().map(|(server, pin)| (*server, pin.value.clone())).collect();
        pins.extend(overrides.servers.clone());
        for read in &loaded.pins {
            for server in read.file.followed.servers_of(name) {
                let key = server.to_string();
                if !pins.contains_key(&server) && !request.without.contains(&key) {
                    problems.push(unresolved_pin(&read.source, ["sets", name, &key]));
                }
            }
        }
        sets.push(PinSet { pins });
    }
    sets
}

/// The problem for a pin that follows a file which has not been read.
pub(super) fn unresolved_pin(source: &SourceFile, [section, set, name]: [&str; 3]) -> Problem {
    let message = format!("the pin of {name} follows a file, which the planner cannot read");
    let help = format!(
        "write a version, or override it with `{name}=VERSION`: the library and the folders of \
         generated suites need plain versions"
    );
    let path = YamlPath::default().key(section).key(set).key(name);
    source.problem_with_help(Rule::BadPin, &path, message, Some(help))
}

/// The problem for a selected cell whose pin set omits its broker.
pub(super) fn unpinned_broker(broker: BrokerKind) -> Problem {
    let message = format!("a selected pin set has no version for {broker}");
    let help = format!("pass `--pin {broker}=VERSION` or `--without {broker}`");
    Problem::in_request(Rule::NoPins, ProblemDetails::new(message).help(help))
}

/// The `--pin` values that no unit of the plan uses.
pub(crate) fn unused_pin_overrides<'r>(plan: &Plan, request: &'r Request) -> Vec<&'r str> {
    let pins = || plan.units.iter().flat_map(|unit| &unit.scope.pins);
    let is_unused = |text: &&String| {
        let text = super::images::without_image(text);
        text.split_once('=').is_some_and(|(name, version)| {
            let name = clients::library_named(request, name).unwrap_or(name);
            !pins().any(|pin| pin.version == version && pin.subject.has_name(name))
        })
    };
    request.overrides.iter().filter(is_unused).map(String::as_str).collect()
}

/// The versions from `--pin`, which replace those of every set.
#[derive(Debug, Default)]
pub(super) struct PinOverrides {
    servers: BTreeMap<ServerKind, String>,
    /// Versions by library.
    pub(super) clients: BTreeMap<String, String>,
}

impl PinOverrides {
    pub(super) fn read(request: &Request, problems: &mut Vec<Problem>) -> Self {
        let mut overrides = Self::default();
        for (index, text) in request.overrides.iter().enumerate() {
            let mut report = |rule, span, diagnostic| {
                problems.push(Problem::at(rule, "--pin", text, span, diagnostic));
            };
            let Some((name, pin)) = text.split_once('=') else {
                report(
                    Rule::BadPin,
                    0..text.len(),
                    ProblemDetails::new("invalid pin: expected NAME=VERSION"),
                );
                continue;
            };
            let pin_span = name.len() + 1..text.len();
            if !is_pin(pin) {
                report(
                    Rule::BadVersion,
                    pin_span,
                    ProblemDetails::new(format!("invalid version `{pin}`")),
                );
                continue;
            }
            let mut earlier =
                request.overrides[..index].iter().filter_map(|pin| pin.split_once('='));
            if earlier.any(|(earlier_name, _)| earlier_name == name) {
                let help = "pin each name once; use `--set` to run several version sets".to_owned();
                let diagnostic =
                    ProblemDetails::new(format!("`{name}` is pinned twice")).help(help);
                report(Rule::DuplicateItem, 0..name.len(), diagnostic);
                continue;
            }
            if let Some(server) = SERVERS.into_iter().find(|server| server.to_string() == name) {
                overrides.servers.insert(server, pin.to_owned());
            } else if let Some(library) = clients::library_named(request, name) {
                if let Some(diagnostic) = clients::unavailable_version(library, pin, request) {
                    report(Rule::BadPin, pin_span, diagnostic);
                }
                overrides.clients.insert(library.to_owned(), pin.to_owned());
            } else {
                report(Rule::BadPin, 0..name.len(), unknown_pin_name(name, request));
            }
        }
        overrides
    }
}

fn unknown_pin_name(name: &str, request: &Request) -> ProblemDetails {
    let servers = SERVERS.map(|server| server.to_string());
    let libraries: BTreeSet<&str> = clients::available_libraries(request).collect();
    let help = suggest(name, servers.iter().map(String::as_str).chain(libraries)).map(|help| {
        let is_guess = help.ends_with('?');
        if is_guess { help } else { format!("{help}; select other libraries with --workers") }
    });
    ProblemDetails::new(format!("unknown server or client library `{name}`")).help(help)
}

/// The scenarios that `--profile` selects.
pub(super) struct Profile {
    pub(super) name: String,
    scenario_ids: BTreeSet<String>,
    /// Set for a conformance profile, which also selects one broker.
    conformance: Option<ConformanceProfile>,
}

impl Profile {
    /// Reports an unknown name, and each glob of a profile file that matches no scenario.
    pub(super) fn read(
        loaded: &LoadedFiles,
        name: Option<&str>,
        problems: &mut Vec<Problem>,
    ) -> Self {
        let profile_file =
            loaded.profiles.iter().find(|read| name == Some(read.file.name.value.as_str()));
        let name = name.unwrap_or(ALL_PROFILE);
        let conformance = ConformanceProfile::named(name);
        let scenario_ids: BTreeSet<String> = if let Some(profile) = conformance {
            let scenarios = loaded_scenarios(loaded).into_iter();
            scenarios
                .filter(|scenario| profile.includes(scenario))
                .map(|scenario| scenario.id)
                .collect()
        } else if let Some(profile_file) = profile_file {
            // A profile file can redefine `all`.
            read_profile_file(loaded, profile_file, problems)
        } else {
            if name != ALL_PROFILE {
                problems.push(unknown_profile(loaded, name));
            }
            loaded.scenarios().map(|(suite, _, spec)| scenario_id(&suite.file, spec)).collect()
        };
        Self { name: name.to_owned(), scenario_ids, conformance }
    }

    pub(super) fn includes(&self, scenario_id: &str, broker: BrokerKind) -> bool {
        self.scenario_ids.contains(scenario_id)
            && self.conformance.is_none_or(|profile| profile.broker == broker)
    }

    pub(super) fn tests_broker(&self) -> bool {
        self.conformance.is_some_and(ConformanceProfile::tests_broker)
    }
}

/// Ids of the scenarios that match the file's globs and levels.
fn read_profile_file(
    loaded: &LoadedFiles,
    profile_file: &ParsedFile<ProfileFile>,
    problems: &mut Vec<Problem>,
) -> BTreeSet<String> {
    let ParsedFile { source, file } = profile_file;
    let scenarios: Vec<(String, Level)> = loaded
        .scenarios()
        .map(|(suite, _, spec)| (scenario_id(&suite.file, spec), spec.level))
        .collect();
    for (index, pattern) in file.scenarios.iter().enumerate() {
        let Ok(glob) = compile_glob(&pattern.value) else { continue };
        if !scenarios.iter().any(|(id, _)| glob.is_match(id)) {
            let message = format!("no scenario matches `{}`", pattern.value);
            let help = suggest(&pattern.value, scenarios.iter().map(|(id, _)| id.as_str()));
            let path = YamlPath::default().key("scenarios").item(index);
            problems.push(source.problem_with_help(Rule::UnmatchedGlob, &path, message, help));
        }
    }
    let globs = Globs::new(file.scenarios.iter().map(|pattern| pattern.value.as_str()));
    let levels: Vec<Level> = file.levels.iter().flatten().map(|level| level.value).collect();
    let mut ids = BTreeSet::new();
    for (id, level) in scenarios {
        let has_level = levels.is_empty() || levels.contains(&level);
        if has_level && globs.is_match(&id) {
            ids.insert(id);
        }
    }
    ids
}

fn unknown_profile(loaded: &LoadedFiles, name: &str) -> Problem {
    let mut known_names: Vec<&str> =
        loaded.profiles.iter().map(|read| read.file.name.value.as_str()).collect();
    for profile in ConformanceProfile::ALL {
        known_names.push(profile.name);
    }
    let help = suggest(name, known_names);
    let diagnostic = ProblemDetails::new(format!("unknown profile `{name}`")).help(help);
    Problem::in_request(Rule::UnknownProfile, diagnostic)
}

/// Ids of the scenarios in the profile with this name, or of all scenarios without a name.
pub(crate) fn profile_scenario_ids(
    loaded: &LoadedFiles,
    name: Option<&str>,
) -> Result<BTreeSet<String>, Vec<Problem>> {
    let mut problems = Vec::new();
    let profile = Profile::read(loaded, name, &mut problems);
    if problems.is_empty() { Ok(profile.scenario_ids) } else { Err(problems) }
}

/// The values of `--without`. Cells that need one of them are excluded, and the report lists them.
pub(super) struct Exclusions(Vec<String>);

impl Exclusions {
    pub(super) fn read(request: &Request, problems: &mut Vec<Problem>) -> Self {
        let brokers = BrokerKind::ALL.map(|broker| broker.to_string());
        let workers = request.manifests.iter().flat_map(worker_names);
        let known: BTreeSet<&str> = workers.chain(brokers.iter().map(String::as_str)).collect();
        for name in &request.without {
            if !known.contains(name.as_str()) {
                let message = "no toolchain, language, worker or broker in this plan has this name";
                let diagnostic =
                    ProblemDetails::new(message).help(suggest(name, known.iter().copied()));
                let span = 0..name.len();
                problems.push(Problem::at(Rule::BadOption, "--without", name, span, diagnostic));
            }
        }
        Self(request.without.clone())
    }

    /// The first value that excludes this worker's cells on this broker.
    pub(super) fn matching(&self, manifest: &WorkerManifest, broker: BrokerKind) -> Option<&str> {
        self.0.iter().map(String::as_str).find(|excluded| {
            worker_names(manifest).any(|name| name == *excluded) || broker.to_string() == *excluded
        })
    }
}

/// A worker's name, language and toolchain.
fn worker_names(manifest: &WorkerManifest) -> impl Iterator<Item = &str> {
    let toolchain = manifest.toolchain.iter().map(|toolchain| toolchain.name.as_str());
    [manifest.name.as_str(), &manifest.language].into_iter().chain(toolchain)
}

pub(super) fn read_shard(request: &Request, problems: &mut Vec<Problem>) -> Option<Shard> {
    Shard::parse(request.shard.as_ref()?).map_err(|problem| problems.push(problem)).ok()
}
