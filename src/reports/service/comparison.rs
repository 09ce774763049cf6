//! What `try --against` found: the regressions, the failures of both versions, and other changes.

use std::collections::BTreeSet;
use std::path::Path;

use serde::Serialize;

use super::ServiceRun;
use super::changes::{self, Changes, VersionRuns};
use super::result::{ResultKind, Scenario, ServiceFinding};
use crate::checks::service::changes::{RowChange, StateChanges, TableChanges};
use crate::checks::service::recorded_tables;
use crate::evidence::History;
use crate::evidence::event::table::Table;
use crate::evidence::source::HistorySource;
use crate::names::Outcome;
use crate::plan::trial::{FAULT_FREE, Trial};
use crate::plan::{Cell, Plan};
use crate::verdict::CellReport;
use crate::verdict::clients::Libraries;
use crate::verdict::command::shell_quote;
use crate::verdict::diagnosis::changed_tables;

/// These scenarios have the old version's serial runs as their reference.
pub(crate) const SAME_RESULTS: &str = "upgrade-same-results";
pub(crate) const SAME_PARTITIONS: &str = "upgrade-same-partitions";
pub(crate) const ROLLING_UPGRADE: &str = "upgrade-rolling";
pub(crate) const ROLLING_ROLLBACK: &str = "upgrade-rollback-rolling";
/// In these, the new and the old version recover from a crash.
pub(crate) const KILLED_UPGRADE: &str = "upgrade-killed";
pub(crate) const KILLED_ROLLBACK: &str = "upgrade-rollback-killed";

fn has_old_reference(name: &str) -> bool {
    [SAME_RESULTS, SAME_PARTITIONS].contains(&name)
}

pub(crate) fn needs_both_versions(name: &str) -> bool {
    has_old_reference(name)
        || [ROLLING_UPGRADE, ROLLING_ROLLBACK, KILLED_UPGRADE, KILLED_ROLLBACK].contains(&name)
}

#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct Comparison {
    /// The values of `--against`.
    pub old: String,
    #[serde(skip_serializing_if = "Libraries::is_empty")]
    pub old_clients: Libraries,
    /// One line for each service, with the clients of both versions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub clients: Vec<String>,
    /// The changes of the dependency files that the connections contradict.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub untested_clients: Vec<String>,
    /// Those that the connections do not show.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unconfirmed_clients: Vec<String>,
    pub regressions: Vec<Scenario>,
    /// What only the new version has, for each regression in which the outcomes do not differ.
    #[serde(skip)]
    pub only_new: Vec<String>,
    pub already_there: Vec<Scenario>,
    /// The tables and columns that may differ between the versions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub accepted: Vec<String>,
    /// Differences that are no failure.
    pub changes: Vec<String>,
    /// They quote the service's log, which is not evidence, so `report.json` omits them.
    #[serde(skip)]
    pub log_changes: Vec<String>,
    /// Whether some scenario has no verdict.
    #[serde(skip)]
    pub is_incomplete: bool,
}

impl ServiceRun<'_> {
    pub(super) fn comparison(&self) -> Option<Comparison> {
        let with_outcome = |outcome| self.scenarios_of(&self.cells_with(outcome));
        let only_new = |cell: &CellReport| {
            let defects = cell.notes.only_new.as_ref()?;
            Some(format!("{defects} ({})", self.scenario(cell).full_name))
        };
        let clients = &self.report.clients;
        (!self.facts.against.is_empty()).then(|| Comparison {
            old: self.facts.against.join(", "),
            old_clients: clients.old.clone(),
            clients: super::clients::compare(&clients.old, &clients.new),
            untested_clients: clients.untested.iter().map(ToString::to_string).collect(),
            unconfirmed_clients: clients.unconfirmed.iter().map(ToString::to_string).collect(),
            regressions: with_outcome(Outcome::Fail),
            only_new: self.report.cells.iter().filter_map(only_new).collect(),
            already_there: with_outcome(Outcome::Known),
            accepted: self.facts.accepted.clone(),
            changes: self.changes.measured.clone(),
            log_changes: self.changes.logged.clone(),
            is_incomplete: !with_outcome(Outcome::Inconclusive).is_empty(),
        })
    }
}

impl Comparison {
    pub(crate) fn headline(&self) -> (Outcome, String) {
        let (outcome, result) = match (self.regressions.is_empty(), self.is_incomplete) {
            (false, _) => (Outcome::Fail, "REGRESSION"),
            (true, true) => (Outcome::Inconclusive, "INCOMPLETE COMPARISON"),
            (true, false) => (Outcome::Pass, "NO REGRESSION"),
        };
        (outcome, format!("{result} against {}", self.old))
    }
}

/// A difference between the versions has none of the causes that a fault can have.
pub(super) fn reword(finding: &mut ServiceFinding, changes: &StateChanges) {
    let example = &mut finding.example;
    if !has_old_reference(&example.scenario.name) || example.kind != ResultKind::Comparison {
        return;
    }
    example.kind = ResultKind::VersionComparison;
    finding.headline = String::from("the results differ from those of the old version");
    finding.cause = None;
    let selectors: BTreeSet<String> =
        changed_tables(&changes.tables).into_iter().flat_map(changed_columns).collect();
    let value = shell_quote(&Vec::from_iter(selectors).join(","));
    finding.hints = vec![format!("If this is intended, pass `--accept {value}`.")];
}

/// The table itself if it has other rows, and not only other values.
fn changed_columns(table: &TableChanges) -> Vec<String> {
    let mut columns = Vec::new();
    for row in &table.rows {
        match row {
            RowChange::Value { column, .. } => columns.push(column),
            RowChange::Count { differing, .. } => {
                columns.extend(differing.iter().map(|field| &field.column));
            }
        }
    }
    if columns.is_empty() {
        return vec![table.name.clone()];
    }
    columns.into_iter().map(|column| format!("{}.{column}", table.name)).collect()
}

/// Empty unless both versions have run.
pub(crate) fn read_changes(dir: &Path, plan: &Plan, source: HistorySource<'_>) -> Changes {
    let Some(old_cell) = plan.cell_of_trial(Trial::Old, FAULT_FREE) else {
        return Changes::default();
    };
    let size_of = |cell: &Cell| {
        let reference = plan.unit(&cell.baseline)?;
        Some((reference.workload.events, reference.topology.partitions))
    };
    let is_comparable = |cell: &&Cell| {
        cell.trial == Trial::New
            && !has_old_reference(cell.name())
            && size_of(cell) == size_of(old_cell)
    };
    let Some(new_cell) = plan.cells.iter().find(is_comparable) else { return Changes::default() };
    let load = |id: &str| Some(source.load_whole(id)?.ok()?.into_owned());
    let has_fast_start =
        plan.units.iter().any(|unit| unit.services().any(|service| service.fast_start));
    let [old, new] =
        [(old_cell, KILLED_ROLLBACK), (new_cell, KILLED_UPGRADE)].map(|(cell, name)| {
            let fault_free = cell.baseline_ids().filter_map(|id| load(&id).map(|run| (id, run)));
            let killed = plan.cell_of_trial(Trial::New, name).and_then(|cell| load(&cell.subject));
            LoadedRuns { fault_free: fault_free.collect(), killed, has_fast_start }
        });
    let specs = plan.units.iter().filter_map(|unit| unit.state_check());
    let accepted = BTreeSet::from_iter(specs.flat_map(|spec| &spec.accepted));
    let unknown_accepted = unknown_names(accepted, [&old.tables(), &new.tables()]);
    Changes { unknown_accepted, ..changes::describe(dir, &old.borrowed(), &new.borrowed()) }
}

/// A version that has written nothing may not have created its tables.
fn unknown_names(mut names: BTreeSet<&String>, versions: [&[&Table]; 2]) -> Vec<String> {
    for tables in versions {
        let has_worked = tables.iter().any(|table| table.writes > 0);
        names.retain(|name| {
            has_worked && tables.iter().all(|table| table.resolve_selector(name).is_none())
        });
    }
    names.into_iter().cloned().collect()
}

struct LoadedRuns {
    fault_free: Vec<(String, History)>,
    killed: Option<History>,
    has_fast_start: bool,
}

impl LoadedRuns {
    fn tables(&self) -> Vec<&Table> {
        self.fault_free.iter().flat_map(|(_, history)| recorded_tables(history)).collect()
    }

    fn borrowed(&self) -> VersionRuns<'_> {
        let fault_free = self.fault_free.iter().map(|(id, history)| (id.as_str(), history));
        VersionRuns {
            fault_free: fault_free.collect(),
            killed: self.killed.iter().collect(),
            has_fast_start: self.has_fast_start,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_accepted_name_must_exist_in_one_of_the_versions() {
        let [old, new] = ["cents", "euros"].map(|column| Table {
            name: String::from("payments"),
            columns: vec![column.to_owned()],
            writes: 1,
            ..Table::default()
        });
        let names = ["payments.cents", "payments.euros", "payments.cnets"].map(String::from);
        assert_eq!(unknown_names(names.iter().collect(), [&[&old], &[&new]]), ["payments.cnets"]);
        assert!(unknown_names(names.iter().collect(), [&[&old], &[]]).is_empty());
    }
}
