//! Finds the known defects that concern a service: those of its clients and its broker whose
//! features it was seen to use. They change no verdict. The records are those of the release that
//! writes the report, and so are no part of the evidence.

mod cause;
#[cfg(test)]
mod tests;
mod wording;

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

pub(crate) use self::cause::Suspicion;
use super::comparison::needs_both_versions;
use super::result::Scenario;
use crate::defects::change::{DefectChange, between};
use crate::defects::{self, Defect, Exposure, Feature, Harm, Standing, UsedFeatures};
use crate::evidence::History;
use crate::evidence::source::HistorySource;
use crate::names::release::Release;
use crate::names::{ServerKind, serialized_name};
use crate::plan::Plan;
use crate::plan::trial::Trial;
use crate::verdict::cell::server_version;

/// The key of the list in the `service` object of `report.json`.
pub(crate) const JSON_KEY: &str = "known_defects";

/// A defect that the tested version has, or under `--against` the old one.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct KnownDefect {
    pub id: String,
    pub title: String,
    pub harm: Harm,
    pub workaround: Option<String>,
    pub source: String,
    /// The client or broker that has it.
    pub release: Release,
    /// The service that uses this client. `None` for a broker.
    pub service: Option<String>,
    pub needs: Vec<Feature>,
    pub standing: Standing,
    /// Set under `--against`, if the releases of both versions are known.
    pub old_standing: Option<Standing>,
    pub likely_cause_of: Vec<Scenario>,
    /// What happened before the first of those failures.
    #[serde(skip)]
    pub trigger: Option<&'static str>,
    #[serde(skip)]
    pub change: Option<DefectChange>,
}

/// The name of a service, or `None` for the broker.
type Party = Option<String>;

/// A release, and the native library inside it.
type Build = (Release, Option<Release>);

/// What ran as one version.
#[derive(Debug, Default)]
struct Builds(BTreeMap<Party, BTreeSet<Build>>);

/// What the histories of a run show, whichever defects are known.
#[derive(Debug, Default)]
pub(crate) struct Observations {
    new: Builds,
    old: Builds,
    /// In any run of the new version.
    features: UsedFeatures,
    /// The part of `features` that holds for each of those runs.
    settings: UsedFeatures,
}

impl Builds {
    fn add_history(&mut self, history: &History) {
        for (service, library) in history.client_libraries() {
            let Some(release) = library.releases().into_iter().next() else { continue };
            self.0.entry(Some(service.to_owned())).or_default().insert((release, library.native));
        }
        for broker in [ServerKind::Kafka, ServerKind::Pulsar] {
            let Some(version) = server_version(Some(history), broker) else { continue };
            let release = Release { product: serialized_name(&broker), version };
            self.0.entry(None).or_default().insert((release, None));
        }
    }

    /// The surest come first. `None` if no release of the party is known.
    fn exposures(&self, party: &Party) -> Option<Vec<Exposure>> {
        let of_build = |(release, native): &Build| defects::of_release(release, native.as_ref());
        let mut exposures = Vec::from_iter(self.0.get(party)?.iter().flat_map(of_build));
        exposures.sort_by_key(|exposure| exposure.standing);
        Some(exposures)
    }

    /// The party's release that is known to have the defect.
    fn affected_release(&self, party: &Party, defect: &Defect) -> Option<&Release> {
        self.0.get(party)?.iter().find_map(|(release, native)| {
            let native = native.as_ref().filter(|library| library.product == defect.product);
            let deciding = native.unwrap_or(release);
            (defect.standing(deciding) == Standing::Affected).then_some(deciding)
        })
    }
}

impl Observations {
    /// Adds one part of a run.
    pub(crate) fn add_run(&mut self, plan: &Plan, source: HistorySource<'_>) {
        // The traffic of a scenario with both versions does not show which one sent it.
        let cells = plan.cells.iter().filter(|cell| !needs_both_versions(cell.name()));
        let mut is_old_by_unit = BTreeMap::new();
        for cell in cells {
            let is_old = matches!(cell.trial, Trial::Old | Trial::OldAgain);
            is_old_by_unit.extend(cell.deciding_ids().map(|unit| (unit, is_old)));
        }
        for (unit, is_old) in is_old_by_unit {
            match source.load_global(&unit) {
                Some(history) if is_old => self.old.add_history(&history),
                Some(history) => self.add_history(&history),
                None => {}
            }
        }
    }

    fn add_history(&mut self, history: &History) {
        self.new.add_history(history);
        self.features.add_history(history);
        self.settings.add_settings(history);
    }

    /// The likely causes come first, and then the worst harms. `scenarios` names the cells.
    pub(crate) fn known_defects(
        &self,
        suspicions: &[Suspicion<'_>],
        scenarios: &[Scenario],
    ) -> Vec<KnownDefect> {
        let mut known = Vec::new();
        for party in self.new.0.keys() {
            let used = self.features.of(party.as_deref());
            let old = self.old.exposures(party);
            let new = self.new.exposures(party).unwrap_or_default();
            for change in between(old.as_deref().unwrap_or_default(), &new) {
                let Some(mut entry) = self.entry(party, change, old.is_some()) else { continue };
                for suspicion in suspicions.iter().filter(|one| one.is_about(party, change.defect))
                {
                    let scenario = scenarios.iter().find(|one| one.cell == suspicion.cell);
                    entry.likely_cause_of.extend(scenario.cloned());
                    entry.trigger.get_or_insert(suspicion.trigger.phrase());
                }
                let is_used = entry.needs.iter().all(|feature| used.contains(feature));
                if is_used || !entry.likely_cause_of.is_empty() {
                    known.push(entry);
                }
            }
        }
        known.sort_by_key(|entry| (entry.likely_cause_of.is_empty(), entry.harm));
        known
    }

    /// `None` unless one of the versions is known to have the defect. A hazard is left out, because
    /// it is documented behaviour, and would concern every run.
    fn entry(&self, party: &Party, change: DefectChange, has_old: bool) -> Option<KnownDefect> {
        let defect = Some(change.defect).filter(|defect| !defect.hazard)?;
        let in_new = self.new.affected_release(party, defect);
        let release = in_new.or_else(|| self.old.affected_release(party, defect))?;
        Some(KnownDefect {
            id: defect.id.clone(),
            title: defect.title.clone(),
            harm: defect.harm,
            workaround: defect.workaround.clone(),
            source: defect.source.clone(),
            release: release.clone(),
            service: party.clone(),
            needs: defect.needs.clone(),
            standing: change.new,
            old_standing: has_old.then_some(change.old),
            likely_cause_of: Vec::new(),
            trigger: None,
            change: has_old.then_some(change),
        })
    }
}
