//! Reduces the findings of a trial to their kinds and places, so that `try --against` can compare
//! two versions. Events and values are left out, because they depend on timing.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use super::diagnosis::changed_tables;
use super::notices::Notice;
use super::run_report::RunEvidence;
use super::state::changes_of;
use super::{CellReport, fault_free, races};
use crate::checks::events::drained::is_past_end;
use crate::checks::service::changes::{RowChange, TableChanges};
use crate::checks::service::expectations;
use crate::checks::service::risks::Risk;
use crate::checks::{AlwaysOn, Finding, FindingResult};
use crate::evidence::source::HistorySource;
use crate::names::Outcome;
use crate::plan::Unit;

const STATE_CHECK: &str = "state";

pub(super) type Defects = BTreeSet<Defect>;

/// A place is the label of a table, with the column if only a value differs.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub(super) enum Defect {
    /// A stall, a crash loop or endless redelivery.
    #[error("stuck events")]
    Stuck,
    #[error("lost effects in {0}")]
    Lost(String),
    #[error("extra effects in {0}")]
    Extra(String),
    /// A value differs after the usual number of writes.
    #[error("wrong values in {0}")]
    WrongValue(String),
    #[error("a race in {0}")]
    Race(String),
    /// This `expect` query returns rows.
    #[error("rows from `{0}`")]
    Query(String),
    /// Any other failed check, or a risk that fails the trial.
    #[error("a failure of `{0}`")]
    Check(String),
    /// A risk that does not fail the trial.
    #[error("the risk `{}`", .0.name())]
    Risk(Risk),
}

/// The risk that a finding shows without failing its cell.
pub(super) fn risk_of(finding: &Finding) -> Option<Defect> {
    let Some(Notice::Risk(risk)) = Notice::of(finding) else { return None };
    (finding.result != FindingResult::Violated).then_some(Defect::Risk(risk))
}

/// `subject` is the id of the trial's subject unit.
pub(super) fn of_trial(evidence: RunEvidence<'_>, subject: &str, report: &CellReport) -> Defects {
    let RunEvidence { plan, source, .. } = evidence;
    let mut defects = Defects::from_iter(report.findings.iter().filter_map(risk_of));
    let unit = fault_free::failed_unit(plan, report).or(plan.unit(subject));
    let Some(unit) = unit.filter(|_| report.outcome == Outcome::Fail) else { return defects };
    let failed = report.findings.iter().filter(|one| one.result == FindingResult::Violated);
    let (stalls, others): (Vec<&Finding>, Vec<&Finding>) = failed.partition(|one| is_stall(one));
    // Only a crash loop fails without a failed check.
    let is_stuck = !stalls.is_empty() || others.is_empty();
    defects.extend(is_stuck.then_some(Defect::Stuck));
    let waiting = BTreeSet::from_iter(stalls.iter().flat_map(|one| &one.events).cloned());
    let backlog = is_stuck.then_some(&waiting);
    for finding in others {
        let is_state = finding.check == STATE_CHECK;
        let found = if is_state {
            of_state(unit, source, backlog)
        } else if finding.check == expectations::CHECK {
            violated_queries(unit, source)
        } else {
            Defects::new()
        };
        if found.is_empty() && !(is_state && is_stuck) {
            defects.insert(Defect::Check(finding.check.clone()));
        }
        defects.extend(found);
    }
    defects
}

fn is_stall(failed: &Finding) -> bool {
    (failed.check == "drained" && !is_past_end(failed)) || failed.check == AlwaysOn::HotLoop.name()
}

fn violated_queries(unit: &Unit, source: HistorySource<'_>) -> Defects {
    let Some(Ok(history)) = source.load_whole(&unit.id) else { return Defects::new() };
    expectations::violations(&history).map(|result| Defect::Query(result.query.clone())).collect()
}

/// `backlog` has the events that a stuck service has left.
fn of_state(unit: &Unit, source: HistorySource<'_>, backlog: Option<&BTreeSet<String>>) -> Defects {
    let mut defects = Defects::new();
    if let Some(changes) = changes_of(unit, source) {
        for table in changed_tables(&changes.tables) {
            defects.extend(table.rows.iter().filter_map(|row| of_row(table, row, backlog)));
        }
    } else if let Some(Ok(history)) = source.load_whole(&unit.id)
        && let Some(race) = races::race_of(unit, &history, source)
    {
        let changes = race.orders.iter().flat_map(|order| &order.changes);
        defects.extend(changes.map(|(table, _)| Defect::Race(table.clone())));
    }
    defects
}

/// `None` if the backlog can explain the change. Stuck events are not lost, and must not hide a
/// loss in the other version.
fn of_row(
    table: &TableChanges,
    row: &RowChange,
    backlog: Option<&BTreeSet<String>>,
) -> Option<Defect> {
    match row {
        RowChange::Count { expected, actual, .. } if actual > expected => {
            Some(Defect::Extra(table.name.clone()))
        }
        RowChange::Count { events, .. } => {
            let is_waiting = backlog.is_some_and(|waiting| events.is_subset(waiting));
            (!is_waiting).then(|| Defect::Lost(table.name.clone()))
        }
        RowChange::Value { column, .. } => {
            let place = format!("{}.{column}", table.name);
            match table.writes {
                Ordering::Less => backlog.is_none().then_some(Defect::Lost(place)),
                Ordering::Equal => Some(Defect::WrongValue(place)),
                Ordering::Greater => Some(Defect::Extra(place)),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::event::table::TableKind;

    #[test]
    fn the_row_of_a_stuck_event_is_not_lost() {
        let table = TableChanges {
            name: String::from("payments"),
            kind: TableKind::Output,
            is_judged: true,
            is_written_without_faults: true,
            writes: Ordering::Less,
            rows: Vec::new(),
        };
        let [own, other] = ["e-0007", "e-0008"].map(|event| BTreeSet::from([event.to_owned()]));
        let missing = RowChange::Count {
            fields: Vec::new(),
            events: own.clone(),
            expected: 1,
            actual: 0,
            differing: Vec::new(),
        };
        let lost = Some(Defect::Lost(String::from("payments")));
        assert_eq!(of_row(&table, &missing, None), lost);
        assert_eq!(of_row(&table, &missing, Some(&other)), lost);
        assert_eq!(of_row(&table, &missing, Some(&own)), None);
    }
}
