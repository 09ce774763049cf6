//! Names the corrected rules that can change the verdict of a run with an older revision.

use std::collections::BTreeSet;

use super::facts::can_slice;
use super::judged::is_lost_during_cut;
use super::numbers::Sums;
use super::receipts::{fault_reports, is_unconfirmed_service_kill};
use super::{claims, coverage, liveness};
use crate::checks::aborted::aborted_reads;
use crate::checks::observed::{Publication, publications};
use crate::checks::state::has_times;
use crate::checks::{CheckSpec, FindingResult};
use crate::evidence::History;
use crate::evidence::event::ReadWhy;
use crate::evidence::source::Source;
use crate::names::{CallOutcome, Operation};
use crate::plan::{Cell, Plan, Unit, UnitKind};
use crate::spec::FaultSpec;

/// The rules that were corrected after `revision`, and whose preconditions a cell's evidence meets.
pub(crate) fn applied(
    plan: &Plan,
    cell: &Cell,
    source: Source<'_>,
    revision: u32,
) -> Vec<&'static str> {
    let mut rules = BTreeSet::new();
    if revision < 2 {
        rules.extend(in_revision_2(plan, cell, source));
    }
    if revision < 3 {
        rules.extend(units(plan, cell).flat_map(|unit| in_revision_3(unit, source)));
    }
    rules.into_iter().collect()
}

fn in_revision_3(unit: &Unit, source: Source<'_>) -> Vec<&'static str> {
    let Some(Ok(loaded)) = source.load(&unit.id, can_slice(unit)) else { return Vec::new() };
    let history = loaded.global();
    let is_program = unit.programs().next().is_some();
    let has_updates = history.audit(ReadWhy::Final).any(|row| row.operation != "INSERT");
    let has_timeout = history.global_events().any(liveness::is_timeout);
    let mut publishes = history.results(Operation::Publish).peekable();
    let has_expired =
        publishes.peek().is_some() && publishes.all(|result| result.outcome != CallOutcome::Ok);
    let is_candidate = unit.server.pin.to_lowercase().contains("-rc");
    let rules = [
        (is_candidate, "a release candidate may report its final version"),
        (has_times(history), "times are compared with a tolerance"),
        (is_program && has_updates, "a program's update or delete is an effect"),
        (has_timeout || has_expired, "a client that hangs fails"),
    ];
    rules.into_iter().filter_map(|(applies, rule)| applies.then_some(rule)).collect()
}

fn units<'a>(plan: &'a Plan, cell: &'a Cell) -> impl Iterator<Item = &'a Unit> {
    let controls = cell.controls.iter().map(|control| &control.unit);
    let ids: BTreeSet<_> = cell.subjects().chain(controls).chain([&cell.baseline]).collect();
    plan.units.iter().filter(move |unit| ids.contains(&unit.id))
}

fn in_revision_2(plan: &Plan, cell: &Cell, source: Source<'_>) -> BTreeSet<&'static str> {
    let history = |id: &String| source.whole(id)?.ok();
    let mut rules = BTreeSet::new();
    for unit in units(plan, cell) {
        let own = history(&unit.id);
        rules.extend(own.iter().flat_map(|history| of_unit(unit, history)));
        let is_swept = cell.crash_point.is_some() && unit.id == cell.subject;
        if is_swept && own.as_deref().is_some_and(super::crash_map::is_redelivered_to_program) {
            rules.insert("a sweep shows redeliveries to a program");
        }
        let recording = is_swept.then_some(&cell.baseline).and_then(history);
        if recording.and_then(|recording| coverage::missed(unit, &recording)).is_some() {
            rules.insert("a sweep must reach the commit and the ACK");
        }
    }
    rules
}

fn of_unit(unit: &Unit, history: &History) -> impl Iterator<Item = &'static str> {
    let is_unconfirmed = |fault: &FaultSpec| match fault {
        FaultSpec::Frame(spec) => is_unconfirmed_service_kill(spec, history),
        _ => false,
    };
    let is_late = |check: &CheckSpec| {
        matches!(check, CheckSpec::WithinLimit(_))
            && !matches!(unit.kind, UnitKind::Control(_))
            && check.examine(history, &unit.scope).result != FindingResult::Holds
    };
    let is_self_reported = |check: &CheckSpec| match check {
        CheckSpec::Deliveries(spec) => spec.lacks_support(history, &unit.scope),
        _ => false,
    };
    let marks = Sums::of(history, &unit.scope).marks;
    let is_lost = is_lost_during_cut(unit, &fault_reports(history, &unit.scope), &marks);
    let is_refused = publications(history).values().any(|own| *own == Publication::Refused);
    let planned = history.planned_count();
    let has_phantom = unit.programs().next().is_some()
        && history.audit(ReadWhy::Final).any(|row| claims::is_phantom(&row.event, planned));
    [
        (has_phantom, "a program's effect for an event outside the workload is a failure"),
        (liveness::unfinished(unit, history).is_some(), "a missed deadline alone is not a failure"),
        (unit.checks.iter().any(is_late), "an overloaded machine does not fail `within_limit`"),
        (is_lost, "a loss during a network fault is a failure"),
        (is_refused, "a refused publish is not unknown"),
        (!aborted_reads(history).is_empty(), "reading an aborted record is a failure"),
        (unit.faults.iter().any(is_unconfirmed), "the kill of a program must be confirmed"),
        (unit.checks.iter().any(is_self_reported), "delivery bounds need the same evidence"),
    ]
    .into_iter()
    .filter_map(|(applies, rule)| applies.then_some(rule))
}
