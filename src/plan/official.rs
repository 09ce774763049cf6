//! The official scenario sets: the level and fingerprint of every shipped scenario and control.

use std::collections::BTreeMap;

use super::fingerprint::Key;
use crate::names::{BrokerKind, Level};

/// The set of each report revision, oldest first. Never edit a released set: saved reports
/// depend on it.
const SETS: [&str; 3] = [
    include_str!("official/revision-1.txt"),
    include_str!("official/revision-2.txt"),
    include_str!("official/revision-3.txt"),
];
/// Stands for every client library without `client_options` of its own.
const ANY: &str = "*";

/// One set. Its file has a header, then lines of `name library level hash hash`.
#[derive(Debug, Clone)]
pub(crate) struct Official(BTreeMap<&'static str, Entry>);

#[derive(Debug, Clone, Default)]
struct Entry {
    level: &'static str,
    by_library: BTreeMap<&'static str, [&'static str; 2]>,
}

impl Official {
    /// The set that was generated from suite files with this hash.
    pub(crate) fn with_hash(suite_hash: &str) -> Option<Self> {
        let header = format!("suites {suite_hash}");
        SETS.into_iter().find(|set| set.lines().any(|line| line == header)).map(Self::parse)
    }

    /// The set that a run is measured against: the one it used, or else that of its revision.
    pub(crate) fn of_run(suite_hash: &str, revision: u32) -> Self {
        let index = (revision as usize).clamp(1, SETS.len()) - 1;
        Self::with_hash(suite_hash).unwrap_or_else(|| Self::parse(SETS[index]))
    }

    fn parse(text: &'static str) -> Self {
        let mut entries: BTreeMap<&'static str, Entry> = BTreeMap::new();
        for line in text.lines() {
            let columns: Vec<&'static str> = line.split(' ').collect();
            if let [name, library, level, rest, publishers] = columns[..] {
                let entry = entries.entry(name).or_default();
                entry.level = level;
                entry.by_library.insert(library, [rest, publishers]);
            }
        }
        Self(entries)
    }

    pub(crate) fn fingerprint(&self, key: &Key) -> Option<String> {
        let all = &self.0.get(key.name.as_str())?.by_library;
        let of = |library: &str| all.get(library).or_else(|| all.get(ANY)).copied();
        Some([of(&key.client)?[0], of(&key.producer)?[1]].concat())
    }

    /// The scenarios of a level on a broker, as `property/scenario@broker`.
    pub(crate) fn scenarios(&self, level: Level, broker: BrokerKind) -> Vec<&'static str> {
        let (level, suffix) = (level.to_string(), format!("@{broker}"));
        let of_level = self.0.iter().filter(|(_, entry)| entry.level == level);
        of_level.map(|(name, _)| *name).filter(|name| name.ends_with(&suffix)).collect()
    }

    /// The controls of a scenario.
    pub(crate) fn controls(&self, scenario: &Key) -> Vec<Key> {
        let prefix = format!("{}~", scenario.name);
        let ids = self.0.keys().filter_map(|name| name.strip_prefix(&prefix));
        ids.map(|id| scenario.control(id)).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::{ANY, SETS};
    use crate::names::BrokerKind;
    use crate::plan::fingerprint::{Criteria, hashes};
    use crate::plan::slot::{Subject, controls, subjects};
    use crate::plan::unit::{Place, unit};
    use crate::plan::{ClientPin, UnitKind};
    use crate::suite::change::ControlSpec;
    use crate::suite::control::Story;
    use crate::suite::library::Libraries;
    use crate::suite::vocabulary::CONTRACT_VERSION;

    fn place(broker: BrokerKind, library: &str) -> Place {
        Place {
            broker,
            server_pin: String::new(),
            database_pin: String::new(),
            suffix: String::new(),
            client: ClientPin { library: library.to_owned(), version: String::new() },
            manifest: String::new(),
            is_usual: true,
            producer: None,
            earlier: None,
            path: None,
        }
    }

    fn hashed(subject: &Subject<'_>, place: &Place, control: Option<&ControlSpec>) -> String {
        let (scenario, library) = (subject.scenario, &place.client.library);
        let story = Story::of(scenario).of_clients(place.broker, |_| library);
        let (kind, story) = match control {
            None => (UnitKind::Subject, story),
            Some(control) => (
                UnitKind::Control(control.id.clone()),
                story.with(&control.change).of_clients(place.broker, |_| library),
            ),
        };
        let repeat = scenario.repeat.map(|repeat| (repeat.runs as usize, repeat.at_least));
        let planned = unit(String::new(), kind, place, 0, story, &subject.frame);
        hashes(&planned, Criteria { hazard: scenario.hazard, repeat }).join(" ")
    }

    fn lines(subject: &Subject<'_>, broker: BrokerKind, known: &Libraries) -> Vec<String> {
        let (scenario, id) = (subject.scenario, &subject.id);
        assert!(scenario.expect_for.is_empty(), "{id}: the list cannot express `expect_for`");
        let own = scenario.workers.values().flat_map(|w| w.value.client_options.keys());
        let changed = controls(scenario, broker).flat_map(|c| c.change.workers.values());
        let named = own.chain(changed.flat_map(|worker| worker.client_options.keys()));
        let named = named.filter(|name| known.get(name).is_none_or(|own| own.broker == broker));
        let libraries: BTreeSet<&str> = named.map(String::as_str).chain([ANY]).collect();
        let mut lines = Vec::new();
        for control in controls(scenario, broker).map(Some).chain([None]) {
            let tail = control.map(|control| format!("~{}", control.id)).unwrap_or_default();
            let default = hashed(subject, &place(broker, ANY), control);
            for library in &libraries {
                let own = hashed(subject, &place(broker, library), control);
                if *library == ANY || own != default {
                    lines.push(format!("{id}@{broker}{tail} {library} {} {own}", scenario.level));
                }
            }
        }
        lines
    }

    #[test]
    fn the_newest_set_matches_the_shipped_suites() {
        assert_eq!(SETS.len(), crate::verdict::REVISION as usize);
        let mut loaded = crate::suite::load(&["suites"]);
        for worker in ["go", "java", "node", "python", "rust"] {
            let path = format!("fixtures/workers/{worker}/worker.yaml");
            loaded.libraries.learn(&crate::suite::manifest::load(path.as_ref()).expect("a worker"));
        }
        assert!(loaded.problems.is_empty(), "{:?}", loaded.problems);
        let mut all = Vec::new();
        for subject in &subjects(&loaded) {
            // No client can be required to pass a scenario that ackproof cannot run.
            if crate::suite::machinery::missing(subject.scenario, None).is_some() {
                continue;
            }
            all.extend(
                subject
                    .scenario
                    .brokers
                    .iter()
                    .flat_map(|broker| lines(subject, *broker, &loaded.libraries)),
            );
        }
        all.sort();
        let (hash, all) = (loaded.hash(), all.join("\n"));
        let text = format!("contract {CONTRACT_VERSION}\nsuites {hash}\n{all}\n");
        let path = format!("src/plan/official/revision-{}.txt", SETS.len());
        if std::env::var_os("UPDATE_GOLDEN").is_some() {
            std::fs::write(&path, &text).expect("a writable list");
        }
        let stored = std::fs::read_to_string(&path).expect("a readable list");
        assert!(stored == text, "{path} is stale: run `UPDATE_GOLDEN=1 cargo test --lib official`");
    }
}
