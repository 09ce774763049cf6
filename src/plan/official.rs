//! The official scenario sets: the level and fingerprint of every shipped scenario and control.
//! A fingerprint is a hash of the definition, so it shows whether a run used a modified scenario.

use std::collections::{BTreeMap, BTreeSet};

use super::conformance::ConformanceProfile;
use super::durability::DurabilityStep;
use super::fingerprint::ScenarioKey;
use crate::names::identity::CellId;
use crate::names::{BrokerKind, Level, serialized_name};

/// The lines of all sets, each after the report revisions whose set has it. Never edit the lines
/// of a released revision: saved reports depend on them.
const TABLE: &str = include_str!("official.txt");
/// Starts the line with the hash of a set's suite files.
const SUITE_HASH_PREFIX: &str = "suites ";
/// Stands for every client library without `client_options` of its own.
const ANY_LIBRARY: &str = "*";
/// Stands for an empty list of features.
const NO_FEATURES: &str = "-";
/// The second column of a line that gives the step of durability that a scenario tests.
const DURABILITY: &str = "durability";

/// By `property/scenario@broker`, the optional features that the scenario needs.
pub(crate) type ProfileScenarios = BTreeMap<&'static str, BTreeSet<&'static str>>;

/// One set. Apart from its suite hash and contract, it has lines of
/// `name library level main_hash publishers_hash` and, for the conformance profiles, of
/// `name profile feature,feature` and `name durability step`.
#[derive(Debug, Clone)]
pub(crate) struct OfficialSet {
    /// The version of the delivery contract.
    pub(crate) contract: u32,
    entries: BTreeMap<&'static str, Entry>,
    profiles: BTreeMap<&'static str, ProfileScenarios>,
    /// The scenarios of the brokers' profiles that test durability. A plan does not have the
    /// faults of a scenario that was unsupported or left out.
    pub(crate) durability_steps: BTreeMap<&'static str, DurabilityStep>,
}

#[derive(Debug, Clone, Default)]
struct Entry {
    level: &'static str,
    /// By client library: the hash of everything but the publishing workers, then the hash of those
    /// workers. See `fingerprint::unit_hashes`.
    by_library: BTreeMap<&'static str, [&'static str; 2]>,
}

/// Each line of the table, after its revisions.
fn rows() -> impl Iterator<Item = (impl Iterator<Item = u32>, &'static str)> {
    let columns = TABLE.lines().filter_map(|row| row.split_once(' '));
    columns.map(|(revisions, line)| (revisions.split(',').flat_map(str::parse), line))
}

/// The suite hash of each revision.
fn suite_hashes() -> BTreeMap<u32, &'static str> {
    let mut hashes = BTreeMap::new();
    for (revisions, line) in rows() {
        if let Some(hash) = line.strip_prefix(SUITE_HASH_PREFIX) {
            hashes.extend(revisions.map(|revision| (revision, hash)));
        }
    }
    hashes
}

impl OfficialSet {
    /// The suite hash of the built-in suites.
    pub(crate) fn newest_hash() -> Option<&'static str> {
        suite_hashes().into_values().next_back()
    }

    /// The oldest set that was generated from suite files with this hash.
    pub(crate) fn with_hash(suite_hash: &str) -> Option<Self> {
        let (revision, _) = suite_hashes().into_iter().find(|(_, hash)| *hash == suite_hash)?;
        Some(Self::of_revision(revision))
    }

    /// The set that a run is measured against: the one it used, or else that of its revision.
    pub(crate) fn for_run(suite_hash: &str, revision: u32) -> Self {
        let newest = suite_hashes().into_keys().next_back().unwrap_or(1);
        Self::with_hash(suite_hash).unwrap_or_else(|| Self::of_revision(revision.clamp(1, newest)))
    }

    fn of_revision(revision: u32) -> Self {
        let mut entries: BTreeMap<&'static str, Entry> = BTreeMap::new();
        let mut profiles: BTreeMap<&'static str, ProfileScenarios> = BTreeMap::new();
        let mut durability_steps = BTreeMap::new();
        let mut contract = 1;
        for (mut revisions, line) in rows() {
            if !revisions.any(|listed| listed == revision) {
                continue;
            }
            let columns: Vec<&'static str> = line.split(' ').collect();
            if let [name, library, level, main_hash, publishers_hash] = columns[..] {
                let entry = entries.entry(name).or_default();
                entry.level = level;
                entry.by_library.insert(library, [main_hash, publishers_hash]);
            } else if let [name, DURABILITY, step_name] = columns[..] {
                let mut steps = DurabilityStep::ALL.into_iter();
                let step = steps.find(|step| serialized_name(step) == step_name);
                durability_steps.extend(step.map(|step| (name, step)));
            } else if let [name, profile, features] = columns[..] {
                let features = features.split(',').filter(|feature| *feature != NO_FEATURES);
                profiles.entry(profile).or_default().insert(name, features.collect());
            } else if let ["contract", version] = columns[..] {
                contract = version.parse().unwrap_or(contract);
            }
        }
        Self { contract, entries, profiles, durability_steps }
    }

    /// `None` if the set is older than the profile.
    pub(crate) fn profile_scenarios(
        &self,
        profile: ConformanceProfile,
    ) -> Option<&ProfileScenarios> {
        self.profiles.get(profile.name)
    }

    pub(crate) fn fingerprint(&self, key: &ScenarioKey) -> Option<String> {
        let by_library = &self.entries.get(key.name.as_str())?.by_library;
        let hashes = |library: &str| by_library.get(library).or(by_library.get(ANY_LIBRARY));
        let [main_hash, _] = *hashes(&key.client)?;
        let [_, publishers_hash] = *hashes(&key.producer)?;
        Some([main_hash, publishers_hash].concat())
    }

    /// The scenarios of a level on a broker, as `property/scenario@broker`.
    pub(crate) fn scenarios(&self, level: Level, broker: BrokerKind) -> Vec<&'static str> {
        let level = level.to_string();
        let broker = broker.to_string();
        let is_subject = |id: CellId<'_>| id.target == broker && id.control().is_none();
        let of_level = self.entries.iter().filter(|(_, entry)| entry.level == level);
        of_level.map(|(name, _)| *name).filter(|name| is_subject(CellId::parse(name))).collect()
    }

    /// The controls of a scenario.
    pub(crate) fn controls(&self, scenario: &ScenarioKey) -> Vec<ScenarioKey> {
        let subject = CellId::parse(&scenario.name);
        let ids = self.entries.keys().map(|name| CellId::parse(name));
        let variants = ids.filter(|id| CellId { variant: "", ..*id } == subject);
        variants.filter_map(CellId::control).map(|id| scenario.for_control(id)).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::{
        ANY_LIBRARY, DURABILITY, DurabilityStep, NO_FEATURES, SUITE_HASH_PREFIX, TABLE, rows,
    };
    use crate::names::{BrokerKind, serialized_name};
    use crate::plan::candidates::{LoadedScenario, controls, loaded_scenarios};
    use crate::plan::conformance::{ConformanceProfile, optional_features};
    use crate::plan::fingerprint::{PassCriteria, unit_hashes};
    use crate::plan::unit::{UnitTarget, build_unit};
    use crate::plan::{ClientPin, UnitRole};
    use crate::suite::definition::client_libraries::ClientLibraries;
    use crate::suite::definition::control_spec::ControlSpec;
    use crate::suite::definition::effective_scenario::EffectiveScenario;
    use crate::suite::definition::vocabulary::CONTRACT_VERSION;
    use crate::verdict::REVISION;

    /// The sets up to this revision are released, so the test does not rewrite them.
    const RELEASED_REVISION: u32 = 7;

    fn unpinned_target(broker: BrokerKind, library: &str) -> UnitTarget {
        UnitTarget {
            broker,
            server_pin: String::new(),
            database_pin: String::new(),
            database_suffix: String::new(),
            client: ClientPin { library: library.to_owned(), version: String::new() },
            manifest: String::new(),
            is_default_version: true,
            producer: None,
            old_client: None,
            upgrade_path: None,
        }
    }

    fn hash_columns(
        scenario: &LoadedScenario<'_>,
        target: &UnitTarget,
        control: Option<&ControlSpec>,
    ) -> String {
        let spec = scenario.spec;
        let library = &target.client.library;
        let mut variant =
            EffectiveScenario::from_scenario(spec).with_client_options(target.broker, |_| library);
        let mut role = UnitRole::Subject;
        if let Some(control) = control {
            variant = variant
                .with_overrides(&control.change)
                .with_client_options(target.broker, |_| library);
            role = UnitRole::Control(control.id.clone());
        }
        let repeat = spec.repeat.map(|repeat| (repeat.runs as usize, repeat.at_least));
        let unit = build_unit(String::new(), role, target, 0, variant, &scenario.fixed_parts);
        unit_hashes(&unit, PassCriteria { hazard: spec.hazard, repeat }).join(" ")
    }

    fn lines(
        scenario: &LoadedScenario<'_>,
        broker: BrokerKind,
        known: &ClientLibraries,
    ) -> Vec<String> {
        let spec = scenario.spec;
        let id = &scenario.id;
        assert!(spec.expect_for.is_empty(), "{id}: the list cannot express `expect_for`");
        let changes = controls(spec, broker).flat_map(|control| control.change.workers.values());
        let libraries: BTreeSet<&str> = spec
            .workers
            .values()
            .flat_map(|worker| worker.value.client_options.keys())
            .chain(changes.flat_map(|worker| worker.client_options.keys()))
            .filter(|name| known.get(name).is_none_or(|library| library.broker == broker))
            .map(String::as_str)
            .chain([ANY_LIBRARY])
            .collect();
        let mut lines = Vec::new();
        for control in controls(spec, broker).map(Some).chain([None]) {
            let suffix = control.map(|control| format!("~{}", control.id)).unwrap_or_default();
            let default = hash_columns(scenario, &unpinned_target(broker, ANY_LIBRARY), control);
            for library in &libraries {
                let hashes = hash_columns(scenario, &unpinned_target(broker, library), control);
                if *library == ANY_LIBRARY || hashes != default {
                    lines.push(format!("{id}@{broker}{suffix} {library} {} {hashes}", spec.level));
                }
            }
        }
        lines
    }

    fn profile_lines(scenario: &LoadedScenario<'_>) -> Vec<String> {
        let mut lines = Vec::new();
        for profile in ConformanceProfile::ALL {
            if !profile.includes(scenario) {
                continue;
            }
            let ConformanceProfile { name, broker, .. } = profile;
            let features = Vec::from_iter(optional_features(scenario, broker)).join(",");
            let features = if features.is_empty() { NO_FEATURES } else { features.as_str() };
            lines.push(format!("{}@{broker} {name} {features}", scenario.id));
            let spec = scenario.spec;
            let faults = spec.faults.iter().map(|fault| &fault.value);
            let step = DurabilityStep::of(faults, spec.topology.nodes, spec.hazard);
            if let Some(step) = step.filter(|_| profile.tests_broker()) {
                let step_name = serialized_name(&step);
                lines.push(format!("{}@{broker} {DURABILITY} {step_name}", scenario.id));
            }
        }
        lines
    }

    #[test]
    fn the_newest_set_matches_the_shipped_suites() {
        let mut loaded = crate::suite::load(&["suites"]);
        for worker in ["go", "java", "node", "python", "rust"] {
            let path = format!("fixtures/workers/{worker}/worker.yaml");
            loaded.libraries.add_manifest(
                &crate::suite::definition::manifest::load(path.as_ref()).expect("a worker"),
            );
        }
        assert!(loaded.problems.is_empty(), "{:?}", loaded.problems);
        let mut all_lines = Vec::new();
        for scenario in &loaded_scenarios(&loaded) {
            // No client can be required to pass a scenario that ackproof cannot run.
            if crate::suite::validation::unsupported::first_unsupported_feature(scenario.spec, None)
                .is_some()
            {
                continue;
            }
            for broker in &scenario.spec.brokers {
                all_lines.extend(lines(scenario, *broker, &loaded.libraries));
            }
            all_lines.extend(profile_lines(scenario));
        }
        all_lines.push(format!("contract {CONTRACT_VERSION}"));
        all_lines.push(format!("{SUITE_HASH_PREFIX}{}", loaded.hash()));
        let table = table_with(REVISION, &all_lines);
        let is_released = REVISION == RELEASED_REVISION;
        assert!(!is_released || table == TABLE, "the set is released: raise `verdict::REVISION`");
        let path = "src/plan/official.txt";
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            std::fs::write(path, &table).expect("a writable list");
        }
        let stored = std::fs::read_to_string(path).expect("a readable list");
        assert!(
            stored == table,
            "{path} is stale: run `UPDATE_GOLDEN=1 cargo test --lib official`"
        );
    }

    /// The table in which this revision has exactly these lines.
    fn table_with(revision: u32, lines: &[String]) -> String {
        let mut revisions_by_line: BTreeMap<&str, Vec<u32>> = BTreeMap::new();
        for (revisions, line) in rows() {
            for other in revisions.filter(|other| *other != revision) {
                revisions_by_line.entry(line).or_default().push(other);
            }
        }
        for line in lines {
            revisions_by_line.entry(line).or_default().push(revision);
        }
        let mut table = String::new();
        for (line, revisions) in revisions_by_line {
            let column = Vec::from_iter(revisions.iter().map(u32::to_string)).join(",");
            table += &format!("{column} {line}\n");
        }
        table
    }
}
