//! Keeps a service's rows and messages out of its history, except for what judging needs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use parking_lot::RwLock;
use serde_json::Value;

use super::api::attribution::likely_references;
use crate::checks::service::batching::{Burst, snapshots};
use crate::checks::service::disclosure::{self, Disclosure, Originals};
use crate::checks::service::{StateSpec, footprints, recorded_tables, totals};
use crate::evidence::History;
use crate::evidence::event::Event;
use crate::evidence::event::table::Table;
use crate::evidence::secrets::RecordFilter;
use crate::host::env::settings::keeps_rows_readable;
use crate::names::event_id::ordinal_of;
use crate::plan::Unit;
use crate::run::unit::context::UnitContext;
use crate::run::unit::workload;
use crate::servers::effects::rows::add_window_clocks;
use crate::verdict::state::keeps_key_order;

/// The message properties that the runner and its producers set.
const GENERATED_PROPERTIES: [&str; 5] =
    ["ce_id", "ce_type", "ce_dataschema", "ce_sequence", "trace"];

/// A finding can show a row that only an earlier unit has, whose history has digests.
static KEPT_ORIGINALS: RwLock<Originals> = RwLock::new(Originals::new());

pub(crate) fn now_ms() -> i64 {
    jiff::Timestamp::now().as_millisecond()
}

/// `None` for a unit without a service, which has only generated data.
pub(crate) fn record_filter(unit: &Unit) -> Option<RecordFilter> {
    unit.services().next()?;
    let mut clear_properties = BTreeSet::from(GENERATED_PROPERTIES.map(String::from));
    for sample in unit.services().flat_map(|service| &service.samples) {
        clear_properties.retain(|name| !sample.headers.contains_key(name));
    }
    let checks = serde_json::to_value(&unit.checks).unwrap_or_default();
    add_checked_properties(&checks, &mut clear_properties);
    Some(RecordFilter { clear_properties })
}

/// Adds the properties whose values any check reads. All checks list them under `carries`.
fn add_checked_properties(checks: &Value, names: &mut BTreeSet<String>) {
    if let Some(required) = checks["carries"].as_object() {
        names.extend(required.keys().cloned());
    }
    match checks {
        Value::Array(items) => items.iter().for_each(|item| add_checked_properties(item, names)),
        Value::Object(fields) => {
            fields.values().for_each(|field| add_checked_properties(field, names));
        }
        _ => {}
    }
}

/// Gives tables the form that they have in histories, so that they can be compared with those.
pub(crate) fn conceal_tables(unit: &Unit, tables: &mut [Table]) -> Originals {
    static FIRST_USE_MS: LazyLock<i64> = LazyLock::new(now_ms);
    let ignore = unit.state_check().map(|spec| spec.ignore.as_slice()).unwrap_or_default();
    if let Some(now) = unit.state_check().and_then(|spec| spec.generated.now) {
        tables.iter_mut().for_each(|table| add_window_clocks(table, now));
    }
    snapshots::sort_by_insertion(tables);
    totals::add_totals(tables);
    if keeps_rows_readable() {
        disclosure::redact(tables);
        return Originals::new();
    }
    disclosure::conceal(tables, ignore, *FIRST_USE_MS)
}

/// The unit's `state` check, with what its burst has shown about batching, if that has ended.
pub(crate) fn learned_spec(context: &UnitContext) -> Option<StateSpec> {
    let spec = context.unit.state_check()?;
    let bursts = context.finished_runs(spec.burst.as_slice());
    let Some(burst) = bursts.first() else { return Some(spec.clone()) };
    let references = context.finished_runs(spec.references_of_burst());
    let [first, second] = references.as_slice() else { return Some(spec.clone()) };
    Some(spec.learn_from(&to_burst(
        &context.unit.scaled_down(),
        recorded_tables(burst).collect(),
        [first, second],
    )))
}

/// The runner reads only the global records of a history, so it generates the events again.
fn to_burst<'a>(unit: &Unit, tables: Vec<&'a Table>, references: [&'a History; 2]) -> Burst<'a> {
    let alone = footprints::of(references[0]).filter_map(|footprint| ordinal_of(&footprint.event));
    Burst {
        tables,
        references,
        event_count: unit.good_events() as usize,
        owners: alone.map(|ordinal| workload::generate(unit, ordinal).0).collect(),
        keeps_key_order: keeps_key_order(unit, references[0]),
    }
}

/// The `state` check of a running burst, with what its concealed tables would teach if they were
/// final.
pub(crate) fn learn_from_burst(
    unit: &Unit,
    mut tables: Vec<Table>,
    originals: &Originals,
    references: [&History; 2],
) -> Option<StateSpec> {
    let spec = unit.state_check()?;
    let fault_free = KEPT_ORIGINALS.read();
    let originals = [originals, &*fault_free];
    let end_ms = now_ms();
    let disclosure =
        Disclosure { spec, references, originals, start_ms: end_ms, end_ms, is_control: false };
    disclose(unit, &disclosure, &mut tables);
    Some(spec.learn_from(&to_burst(unit, tables.iter().collect(), references)))
}

/// Records the final tables of a unit that started at `start_ms`.
pub(crate) fn record_tables(context: &UnitContext, mut tables: Vec<Table>, start_ms: i64) {
    let originals = conceal_tables(&context.unit, &mut tables);
    let unit = &context.unit;
    if !unit.is_serial()
        && !unit.is_overlap()
        && let Some(spec) = learned_spec(context)
        && let [first, second] = likely_references(context, &tables).as_slice()
    {
        let fault_free = KEPT_ORIGINALS.read();
        let disclosure = Disclosure {
            spec: &spec,
            references: [first, second],
            originals: [&originals, &*fault_free],
            start_ms,
            end_ms: now_ms(),
            is_control: context.unit.role.is_control(),
        };
        disclosure.add_missing_tables(&mut tables);
        disclose(unit, &disclosure, &mut tables);
        // Those values show what depends on batching, and the rest is then compared once more.
        if context.unit.is_burst() {
            let burst = to_burst(&context.unit, tables.iter().collect(), [first, second]);
            let learned = spec.learn_from(&burst);
            disclose(unit, &Disclosure { spec: &learned, ..disclosure }, &mut tables);
        }
    }
    if unit.is_serial() || unit.may_need_witnesses() {
        keep(originals);
    }
    for table in tables {
        context.recorder.record(Event::Table(table));
    }
}

fn keep(originals: Originals) {
    KEPT_ORIGINALS.write().extend(originals);
}

/// Conceals the tables of a checkpoint. A later witness run may have to disclose some values.
pub(crate) fn conceal_for_later_runs(unit: &Unit, tables: &mut [Table]) {
    keep(conceal_tables(unit, tables));
}

pub(crate) fn disclose_digests(digests: &BTreeSet<String>) -> BTreeMap<String, String> {
    let originals = KEPT_ORIGINALS.read();
    digests
        .iter()
        .filter_map(|digest| Some((digest.clone(), originals.get(digest)?.show())))
        .collect()
}

fn disclose(unit: &Unit, disclosure: &Disclosure<'_>, tables: &mut [Table]) {
    // Only the rules of a burst read the numbers in a text.
    let event_count = if unit.is_burst() { unit.good_events() as usize } else { 0 };
    for table in tables {
        let needed = disclosure.needed_values(table);
        table.disclosed.extend(needed);
        table.shapes = disclosure.shapes(table, event_count);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::event::table::Row;
    use crate::evidence::secrets::digest;

    #[test]
    fn a_race_discloses_only_its_differences_and_no_credential() {
        let differing =
            [("owner", "zoe"), ("password_hash", "PRIVATE"), ("note", "4111111111111111")];
        let columns = differing.into_iter().chain([("mail", "PRIVATE")]);
        let values = columns.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        let rows = Some(vec![Row { values, ..Row::default() }]);
        let mut tables = [Table { rows, ..Table::default() }];
        keep(disclosure::conceal(&mut tables, &[], now_ms()));
        let digests = BTreeSet::from(differing.map(|(name, value)| digest(name, value)));
        let disclosed = disclose_digests(&digests);
        assert_eq!(disclosed.len(), differing.len());
        let stored = format!("{tables:?} {disclosed:?}");
        assert_eq!(stored.matches("zoe").count(), 1, "{stored}");
        assert!(!stored.contains("PRIVATE") && !stored.contains("411111111111"), "{stored}");
    }
}
