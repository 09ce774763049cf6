//! Decides whether each effect source is evidence. One source that notices a withheld event says
//! nothing about another, which may read the wrong store or have all of its columns ignored.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::changes::TableChanges;
use super::comparison::RunComparison;
use super::incomparable::Incomparable;
use super::references::is_unused_endpoint;
use super::{Histories, StateSpec, recorded_tables, rows};
use crate::checks::caveat::Caveat;
use crate::evidence::History;
use crate::evidence::event::table::{Row, Table, TableKind, is_within};
use crate::evidence::hashing::sha256_of;
use crate::names::event_id::event_id;
use crate::names::setting_names::SettingNames;

const STORE_ALIAS_PREFIX: &str = "container:";
/// The column of a message with a key, if partitions are compared.
pub(crate) const PARTITION_COLUMN: &str = "key.$partition";

/// Whether the service changed any of its PostgreSQL tables.
pub(crate) fn uses_database(history: &History) -> bool {
    written_databases(history).any(|table| store_of(table).is_none())
}

/// The Compose services whose tables the service changed.
pub(crate) fn written_stores(history: &History) -> BTreeSet<&str> {
    written_databases(history).filter_map(store_of).collect()
}

fn written_databases(history: &History) -> impl Iterator<Item = &Table> {
    recorded_tables(history).filter(|table| table.kind == TableKind::Database && table.writes > 0)
}

fn store_of(table: &Table) -> Option<&str> {
    table.aliases.iter().find_map(|alias| alias.strip_prefix(STORE_ALIAS_PREFIX))
}

/// All database tables are one source, and any other table is a source of its own.
fn source_of(table: &Table) -> String {
    if table.kind == TableKind::Database { String::from("the database") } else { table.label() }
}

/// A further name of each table of this Compose service, and of each probe that reads it.
pub(crate) fn store_alias(server: &str) -> String {
    format!("{STORE_ALIAS_PREFIX}{server}")
}

/// Whether the commits in a probe's store were interactions, at which faults are injected.
fn has_seen_commits(history: &History, probe: &Table) -> bool {
    history.interactions().any(|observed| {
        let request = &observed.interaction;
        observed.requests > 0
            && request.operation.is_durable()
            && probe.aliases.contains(&store_alias(&request.server))
    })
}

impl StateSpec {
    fn judged_probes<'a>(&self, history: &'a History) -> Vec<&'a Table> {
        let probes = recorded_tables(history).filter(|table| table.kind == TableKind::Probe);
        probes.filter(|probe| self.judges(probe)).collect()
    }

    /// Why a probe's output cannot be compared. The run comes first, and then its references.
    pub(super) fn unusable_probe(
        &self,
        histories: Histories<'_>,
        names: SettingNames,
    ) -> Option<String> {
        for probe in self.judged_probes(histories.first) {
            let label = probe.label();
            if probe.writes == 0 {
                return Some(format!(
                    "{label} printed nothing after a fault-free run; check that it reads the store \
                     that the service writes"
                ));
            }
            // Totals that grow from run to run would be ignored as varying.
            let versions = histories.all().into_iter().flat_map(recorded_tables);
            let versions = versions.filter(|version| version.label() == label);
            let initial_states: BTreeSet<&String> =
                versions.filter_map(|version| version.initial_state.as_ref()).collect();
            if initial_states.len() > 1 {
                return Some(format!(
                    "the runs do not start with the same rows in {label}; empty its store with {}, \
                     and add generated fields of seed rows to {}",
                    names.reset, names.ignore
                ));
            }
        }
        None
    }

    /// The limits of the evidence in a run that could be compared. An error if it is a negative
    /// control, and shows that a source would miss a lost event.
    pub(super) fn caveats(
        &self,
        comparison: &RunComparison<'_>,
    ) -> Result<Vec<Caveat>, Incomparable> {
        let Histories { run: history, first: reference, .. } = comparison.run.histories;
        let Some(withheld) = self.withheld.map(event_id) else {
            let mut probes = self.judged_probes(reference);
            probes.retain(|probe| !has_seen_commits(history, probe));
            let probes = probes.into_iter().map(Table::label);
            let untargeted = probes.map(|probe| Caveat::UntargetedStore { probe });
            let unused = recorded_tables(reference)
                .filter(|table| is_unused_endpoint(table, reference))
                .map(|table| Caveat::UnusedEndpoint { table: table.label() });
            return Ok(untargeted.chain(unused).collect());
        };
        let sources = self.sources_to_prove(reference);
        let changes = Vec::from_iter(comparison.tables.iter().map(|one| self.table_changes(one)));
        let mut caveats = Vec::new();
        for (source, tables) in sources {
            let mut outcomes = tables.iter().filter_map(|table| changes_of(table, &changes));
            if outcomes.any(|outcome| !outcome.rows.is_empty()) {
                continue;
            }
            if !tables.iter().all(|table| is_unaffected(table, &withheld, &changes)) {
                let setting = comparison.run.names.ignore;
                return Err(Incomparable::UnprovenSource { name: source, withheld, setting });
            }
            caveats.push(Caveat::UnprovenSource { name: source, withheld: withheld.clone() });
        }
        Ok(caveats)
    }

    /// The judged tables by source. A DLQ has only poison messages without faults, and those are
    /// checked in the reference itself. A table that depends wholly on batching is not compared.
    fn sources_to_prove<'a>(&self, reference: &'a History) -> BTreeMap<String, Vec<&'a Table>> {
        let is_source = |table: &&Table| {
            self.judges(table)
                && table.kind != TableKind::Dlq
                && !self.learned.batching.leaves_out(table)
                && !is_unused_endpoint(table, reference)
        };
        let tables: Vec<&Table> = recorded_tables(reference).filter(is_source).collect();
        let mut sources: BTreeMap<String, Vec<&Table>> = BTreeMap::new();
        // The result of the control covers a lone database. An older history, whose topics have no
        // content, keeps the verdict that it had.
        let is_lone_database = tables.iter().all(|table| table.kind == TableKind::Database);
        let is_older = tables.iter().any(|table| table.kind.is_topic() && table.columns.is_empty());
        if is_lone_database || is_older {
            return sources;
        }
        for table in tables {
            sources.entry(source_of(table)).or_default().push(table);
        }
        sources
    }

    /// A hash of a table's rows in any order, without its clocks and ignored columns.
    pub(crate) fn fingerprint(&self, table: &Table) -> String {
        let mut left_out = table.clocks.clone();
        left_out.extend(self.ignore.iter().filter_map(|name| table.resolve_selector(name)));
        let as_line = |row: &Row| {
            let mut values = row.values.clone();
            values.retain(|path, _| !left_out.iter().any(|column| is_within(path, column)));
            json!(values).to_string()
        };
        let mut lines: Vec<String> = rows(table).iter().map(as_line).collect();
        lines.sort_unstable();
        sha256_of(lines.concat().as_bytes())
    }
}

fn changes_of<'a>(table: &Table, changes: &'a [TableChanges]) -> Option<&'a TableChanges> {
    changes.iter().find(|changed| changed.name == table.label())
}

/// Whether there is evidence that an event leaves nothing in this table of the reference, as when
/// only some types of event are published. `changes` are those of the run that withheld it.
fn is_unaffected(table: &Table, event: &str, changes: &[TableChanges]) -> bool {
    if table.kind == TableKind::Probe {
        // Each unit has its own ids, so they show that the probe reads this unit's effects.
        let events: BTreeSet<&str> =
            rows(table).iter().flat_map(|row| &row.events).map(String::as_str).collect();
        return !events.is_empty() && !events.contains(event);
    }
    let lacks_writes =
        changes_of(table, changes).is_some_and(|changed| changed.writes == Ordering::Less);
    // An outbox can be empty in the end, whatever was written to it.
    !lacks_writes || rows(table).is_empty()
}
