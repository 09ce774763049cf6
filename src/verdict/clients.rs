//! Collects the client libraries that the services ran. Under `try --against`, also checks them
//! against the dependency files, because a comparison of one library with itself shows nothing.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::CellReport;
use super::grounds::{Ground, LocatedGround};
use super::unit::{JudgedUnits, UnitStatus};
use crate::evidence::History;
use crate::names::client_software::Library;
use crate::names::identity::UnitId;
use crate::names::release::Release;
use crate::names::{Cause, Outcome};
use crate::plan::declared_clients::{ClientChange, DeclaredClients};
use crate::plan::{Cell, Plan};

/// By the name of the service. One that never connected has no entry, nor has any in a run from a
/// release that recorded no clients.
pub(crate) type Libraries = BTreeMap<String, Vec<Library>>;

/// The clients of a run's fault-free units.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct RunClients {
    /// Those of the version under test.
    pub(crate) new: Libraries,
    pub(crate) old: Libraries,
    pub(crate) untested: Vec<UntestedChange>,
    /// The changes that the connections neither confirm nor contradict.
    pub(crate) unconfirmed: Vec<ClientChange>,
}

/// A change of a dependency file, although a version of a service ran another release than its own.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct UntestedChange {
    change: ClientChange,
    old_ran: Release,
    new_ran: Release,
}

enum Confirmation {
    Confirmed,
    Unconfirmed,
    Contradicted { old_ran: Release, new_ran: Release },
}

impl fmt::Display for UntestedChange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { change, old_ran, new_ran } = self;
        if old_ran == new_ran {
            write!(formatter, "{change}, but both sides ran {new_ran}")
        } else {
            write!(formatter, "{change}, but the sides ran {old_ran} → {}", new_ran.version)
        }
    }
}

fn add_libraries<'a>(all: &mut Libraries, added: impl Iterator<Item = (&'a str, Library)>) {
    for (service, library) in added {
        let known = all.entry(service.to_owned()).or_default();
        *known = Library::distinct(known.iter().cloned().chain([library]));
    }
}

impl RunClients {
    /// `histories` are by unit id.
    pub(crate) fn of(plan: &Plan, histories: &[(&str, &History)]) -> Self {
        let mut old = Libraries::new();
        let mut new = Libraries::new();
        for (id, history) in histories {
            let side = if UnitId::parse(id).is_of_old_version() { &mut old } else { &mut new };
            add_libraries(side, history.client_libraries());
        }
        Self::compare(old, new, &plan.declared_clients)
    }

    pub(super) fn of_units(plan: &Plan, units: &JudgedUnits<'_>) -> Self {
        let histories = units.iter().filter_map(|(id, unit)| Some((*id, unit.history.as_ref()?)));
        Self::of(plan, &Vec::from_iter(histories))
    }

    fn compare(old: Libraries, new: Libraries, declared: &DeclaredClients) -> Self {
        let mut clients = Self { old, new, ..Self::default() };
        for change in declared.changes() {
            match clients.confirm(&change, declared) {
                Confirmation::Confirmed => {}
                Confirmation::Unconfirmed => clients.unconfirmed.push(change),
                Confirmation::Contradicted { old_ran, new_ran } => {
                    clients.untested.push(UntestedChange { change, old_ran, new_ran });
                }
            }
        }
        clients
    }

    /// Combines the parts of a merged run, which can be from different machines.
    pub(crate) fn merge<'a>(parts: impl Iterator<Item = &'a Self>) -> Self {
        let mut merged = Self::default();
        for part in parts {
            for (all, added) in [(&mut merged.old, &part.old), (&mut merged.new, &part.new)] {
                for (service, libraries) in added {
                    add_libraries(all, libraries.iter().map(|one| (service.as_str(), one.clone())));
                }
            }
            if merged.untested.is_empty() {
                merged.untested.clone_from(&part.untested);
            }
            if merged.unconfirmed.is_empty() {
                merged.unconfirmed.clone_from(&part.unconfirmed);
            }
        }
        merged
    }

    /// One service that has run both versions confirms a change, whatever the others have run.
    fn confirm(&self, change: &ClientChange, declared: &DeclaredClients) -> Confirmation {
        let mut confirmation = Confirmation::Unconfirmed;
        for (service, libraries) in &self.new {
            let old_libraries = self.old.get(service).into_iter().flatten();
            let old_releases = Vec::from_iter(old_libraries.flat_map(Library::releases));
            for library in libraries {
                let Some([old_named, new_named]) = as_sent_by(library, change) else { continue };
                let mut releases = library.releases().into_iter();
                let Some(ran) = releases.find(|one| one.product == new_named.product) else {
                    continue;
                };
                if old_releases.iter().any(|old| *old != ran && is_same_number(old, old_named))
                    && is_same_number(&ran, new_named)
                {
                    return Confirmation::Confirmed;
                }
                let is_named = is_same_number(&ran, old_named) || is_same_number(&ran, new_named);
                let may_be_other_project = is_declared_unchanged(&ran, declared)
                    || (!is_named && change.new.is_in_subfolder());
                let same_product = old_releases.iter().filter(|old| old.product == ran.product);
                let Some(old_ran) = same_product.max_by_key(|old| **old == ran) else { continue };
                let is_as_declared =
                    is_same_number(old_ran, old_named) && is_same_number(&ran, new_named);
                if !is_as_declared && !may_be_other_project {
                    let old_ran = old_ran.clone();
                    confirmation = Confirmation::Contradicted { old_ran, new_ran: ran };
                }
            }
        }
        confirmation
    }

    /// Makes a result inconclusive that would count as no regression, if a change was not tested.
    pub(super) fn apply_to(&self, cell: &Cell, report: &mut CellReport, units: &JudgedUnits<'_>) {
        if self.untested.is_empty() {
            return;
        }
        let has_passed = |id: String| {
            let status = units.get(id.as_str()).map(|unit| unit.status(&BTreeSet::new()));
            matches!(status, Some(UnitStatus::Passed))
        };
        let has_ended_early = report.outcome == Outcome::Inconclusive
            && cell.subject == cell.baseline
            && cell.baseline_ids().all(has_passed);
        if has_ended_early || matches!(report.outcome, Outcome::Pass | Outcome::Known) {
            report.outcome = Outcome::Inconclusive;
            report.cause = Some(Cause::WrongVersion);
            report.reason = self.describe_untested();
            report.notes.ground =
                Some(LocatedGround { ground: Ground::WrongClient, is_fault_free: false });
        }
    }

    pub(crate) fn describe_untested(&self) -> String {
        Vec::from_iter(self.untested.iter().map(ToString::to_string)).join("; ")
    }
}

impl CellReport {
    /// Whether it is inconclusive only because a version did not run the client of its files.
    pub(crate) fn ran_wrong_client(&self) -> bool {
        self.notes.ground.as_ref().is_some_and(|located| located.ground == Ground::WrongClient)
    }
}

/// The old and the new release that this library would send, if it is the changed client.
fn as_sent_by<'a>(library: &Library, change: &'a ClientChange) -> Option<[&'a Release; 2]> {
    let ClientChange { old, new } = change;
    let product = &new.release.product;
    let is_named = library.product.as_ref() == Some(product);
    if is_named && library.version.is_some() {
        Some([&old.release, &new.release])
    } else if is_named || library.may_be_inside(product) {
        Some([old.bundled.as_ref()?, new.bundled.as_ref()?])
    } else {
        None
    }
}

fn is_declared_unchanged(ran: &Release, declared: &DeclaredClients) -> bool {
    let unchanged = declared.unchanged();
    let mut releases = unchanged.flat_map(|one| [&one.release].into_iter().chain(&one.bundled));
    releases.any(|release| is_same_number(release, ran))
}

/// Ignores what follows the numbers, which a package or a build can add, as in `2.5.0.post1`.
fn is_same_number(first: &Release, second: &Release) -> bool {
    first.product == second.product && numbers_of(&first.version) == numbers_of(&second.version)
}

/// The major, minor and patch number. A missing one is 0.
fn numbers_of(version: &str) -> [u64; 3] {
    let mut parts = version.trim_start_matches('v').split(|next: char| !next.is_ascii_digit());
    std::array::from_fn(|_| parts.next().and_then(|part| part.parse().ok()).unwrap_or(0))
}
