//! Finds the likely cause of a service's failure in the history of an affected event. A wrong cause
//! is worse than none, so each rule needs positive evidence. No diagnosis changes a verdict.

mod case;
mod cause;
mod conditions;
mod grouping;
mod hints;
mod injections;
mod loss;
mod outages;
mod ownership;
mod pipeline;
mod queue;
mod repetition;
mod servers;
mod share_groups;
mod shared_id;
mod skips;
mod stall;
mod step;
mod symptom;
#[cfg(test)]
mod tests;
mod trace;
mod turns;
mod whole_run;
mod wrong_value;

use std::collections::BTreeSet;

use self::case::Case;
pub(crate) use self::cause::{CauseKind, LikelyCause};
pub(crate) use self::conditions::Condition;
pub(crate) use self::grouping::{group, needed_conditions};
pub(crate) use self::hints::{dead_letter_table, ignore_selectors};
use self::pipeline::Pipeline;
pub(crate) use self::pipeline::{Blame, BlameReason};
pub(crate) use self::stall::Stall;
pub(crate) use self::step::{Status, Step};
pub(crate) use self::symptom::{Symptom, changed_tables};
use self::trace::Trace;
use super::{CellReport, fault_free, races};
use crate::checks::FindingResult;
use crate::checks::service::changes::{RowChange, StateChanges, TableChanges};
use crate::checks::service::liveness;
use crate::checks::service::races::overlap::Race;
use crate::evidence::History;
use crate::evidence::event::{Event, SettleStep};
use crate::evidence::source::HistorySource;
use crate::names::Outcome;
use crate::plan::{Plan, Unit};

/// Bounds the work for a failure that affects a whole workload.
const MAX_SUSPECTS: usize = 50;

/// How one scenario failed, and why.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Diagnosis {
    pub(crate) symptom: Symptom,
    pub(crate) cause: Option<LikelyCause>,
    pub(crate) stall: Option<Stall>,
    pub(crate) race: Option<Box<Race>>,
    /// Set in a pipeline, if the history shows which service is at fault.
    pub(crate) blame: Option<Blame>,
    /// Whether a run without faults has failed.
    pub(crate) needs_no_fault: bool,
    /// The first event whose rows are wrong, if the rows show it.
    pub(crate) event: Option<String>,
    conditions: BTreeSet<Condition>,
    mechanism: Mechanism,
    complexity: Complexity,
}

/// What failures without a known cause must share to be one finding.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Mechanism {
    tables: Vec<String>,
    /// Whether any request failed. Otherwise only processes ended, or messages came again.
    has_failed_request: bool,
}

/// Orders the failures of one bug. The least is its example.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Complexity {
    /// Handling that message would make the scenario pass, and leave the bug.
    has_bad_message: bool,
    faults: usize,
    /// A scenario that mixes several properties of traffic does not show which one matters.
    traffic: usize,
    changed_rows: usize,
}

impl Diagnosis {
    pub(crate) fn service(&self) -> Option<&str> {
        self.blame.as_ref().map(|blame| blame.service.as_str())
    }

    pub(crate) fn cause_kind(&self) -> Option<CauseKind> {
        self.cause.as_ref().map(|cause| cause.kind)
    }

    /// Whether it has failed without a disruption. A race needs its overlap, whereas the fault of a
    /// volume only lets its events arrive together.
    fn is_undisturbed(&self) -> bool {
        self.needs_no_fault
            || self.cause_kind() == Some(CauseKind::DependsOnArrival)
            || self.complexity.faults == 0 && self.race.is_none()
    }

    fn note_traffic(&mut self, unit: &Unit) {
        self.conditions = Condition::of(unit);
        self.complexity.has_bad_message = unit.has_bad_message();
        self.complexity.traffic = traffic_complexity(unit);
    }

    fn with_race(self, race: Box<Race>, trace: &Trace<'_>) -> Self {
        let cause =
            race.events().first().map(|event| LikelyCause::new(CauseKind::Race, trace, event));
        let race = Some(race);
        Self { symptom: Symptom::WrongValue, cause, race, blame: None, event: None, ..self }
    }

    pub(crate) fn without_history(cell: &CellReport, tables: &[TableChanges]) -> Self {
        let changed_rows = tables.iter().map(|table| table.rows.len()).sum();
        Self {
            symptom: Symptom::of_cell(cell, tables),
            cause: None,
            stall: None,
            race: None,
            blame: None,
            needs_no_fault: false,
            event: None,
            conditions: BTreeSet::new(),
            mechanism: Mechanism {
                tables: changed_tables(tables).iter().map(|table| table.name.clone()).collect(),
                has_failed_request: false,
            },
            complexity: Complexity {
                has_bad_message: false,
                faults: cell.faults.len(),
                traffic: 0,
                changed_rows,
            },
        }
    }
}

/// Diagnoses a failed cell. If its history cannot be read, it has only a symptom.
pub(crate) fn diagnose(
    plan: &Plan,
    cell: &CellReport,
    changes: Option<&StateChanges>,
    source: HistorySource<'_>,
) -> Diagnosis {
    let tables = changes.map(|changes| changes.tables.as_slice()).unwrap_or_default();
    let mut diagnosis = Diagnosis::without_history(cell, tables);
    let planned = plan.cells.iter().find(|planned| planned.id == cell.id);
    let unit = planned.and_then(|cell| plan.units.iter().find(|unit| unit.id == cell.subject));
    let fault_free_unit = fault_free::failed_unit(plan, cell);
    let Some(unit) = fault_free_unit.or(unit) else { return diagnosis };
    diagnosis.needs_no_fault = fault_free_unit.is_some();
    diagnosis.note_traffic(unit);
    // Such a history is judged in slices, and may not fit in memory.
    if unit.state_check().is_none() && source.compressed_file(&unit.id).is_some() {
        return diagnosis;
    }
    let Some(Ok(history)) = source.load_whole(&unit.id) else { return diagnosis };
    let services = services_of(unit);
    let reference = super::state::references(unit, &history, source).map(|[first, _]| first);
    let fault_free = reference.as_deref().map(|history| Trace::new(history, &services, &[]));
    let trace = Trace::following(fault_free.as_ref(), &history, &services, &unit.faults, tables);
    diagnosis.mechanism.has_failed_request = trace.all_steps().any(Step::is_failure);
    // An error that the server itself gave comes before what the service made of it.
    let refused_data = servers::refused_data(&trace).filter(|_| has_failed(cell, "takes_over"));
    let of_upgrade = || servers::of_upgrade(unit, cell, &trace, fault_free.as_ref());
    if let Some(cause) = refused_data.or_else(of_upgrade) {
        return Diagnosis { symptom: Symptom::Other, cause: Some(cause), ..diagnosis };
    }
    let refusal = fault_free.as_ref().and_then(|serial| {
        let refused_request = servers::refused_request(unit, &trace, serial);
        refused_request.or_else(|| whole_run::missing_table(&trace, serial))
    });
    if diagnosis.symptom == Symptom::Stuck && is_undecided_regression(cell, &history) {
        diagnosis.symptom = Symptom::Other;
    }
    if diagnosis.symptom == Symptom::Stuck {
        if let Some(cause) = loss::skipped_backlog(&trace).filter(|_| !unit.is_pipeline()) {
            return Diagnosis { symptom: Symptom::Lost, cause: Some(cause), ..diagnosis };
        }
        diagnosis.blame = Blame::for_stall(&history).filter(|_| unit.is_pipeline());
        return explain_stall(diagnosis, unit, cell, trace, refusal);
    }
    if diagnosis.symptom.is_about_rows() && !unit.is_overlap() {
        diagnosis = explain_rows(diagnosis, unit, cell, &trace, fault_free.as_ref(), tables);
    }
    if diagnosis.symptom == Symptom::Lost
        && let Some(cause) = outages::of_loss(&unit.faults, &trace, &cell.anomalies.lost)
    {
        let targets = diagnosis.mechanism.tables.clone();
        diagnosis.cause = Some(LikelyCause { targets, ..cause });
    }
    // A service that races can also lose an event in a crash, which no lock would cure.
    let has_own_cause = diagnosis.symptom == Symptom::Lost && diagnosis.cause.is_some();
    if (diagnosis.needs_no_fault || !has_own_cause)
        && let Some(race) = races::race_of(unit, &history, source)
    {
        return diagnosis.with_race(race, &trace);
    }
    if let Some(refusal) = refusal.filter(|_| diagnosis.symptom == Symptom::Lost) {
        let targets = diagnosis.mechanism.tables.clone();
        diagnosis.cause = Some(LikelyCause { targets, ..refusal });
    }
    diagnosis
}

/// `refusal` is a request that a server refused, which comes before any other cause.
fn explain_stall(
    diagnosis: Diagnosis,
    unit: &Unit,
    cell: &CellReport,
    trace: Trace<'_>,
    refusal: Option<LikelyCause>,
) -> Diagnosis {
    let own_trace = diagnosis.service().map(|service| trace.restricted_to(&[service]));
    let trace = own_trace.unwrap_or(trace);
    let stall = Stall::find(&trace, &cell.findings);
    let of_client = || outages::of_stall(&unit.faults, &trace, stall.event.as_deref());
    let cause = refusal.or_else(of_client).or_else(|| stall.cause(&trace));
    Diagnosis { cause, stall: Some(stall), ..diagnosis }
}

fn has_failed(cell: &CellReport, check: &str) -> bool {
    cell.findings.iter().any(|one| one.check == check && one.result == FindingResult::Violated)
}

fn services_of(unit: &Unit) -> Vec<&str> {
    let services = unit.workers.iter().filter(|(_, worker)| worker.program.is_some());
    services.map(|(name, _)| name.as_str()).collect()
}

/// Under `--against`, a run that has finished can fail without a failed check. That is no stall.
fn is_undecided_regression(cell: &CellReport, history: &History) -> bool {
    let is_end = |event: &Event| {
        matches!(event, Event::Settle { step: SettleStep::Expected, done: true, .. })
    };
    let is_crash = |event: &Event| matches!(event, Event::ServiceExited { .. });
    cell.outcome == Outcome::Fail
        && cell.findings.iter().all(|finding| finding.result != FindingResult::Violated)
        && history.global_events().any(is_end)
        && !history.global_events().any(is_crash)
        && liveness::defect(history).is_none()
}

/// Adds the event and the cause behind the changed rows.
fn explain_rows(
    mut diagnosis: Diagnosis,
    unit: &Unit,
    cell: &CellReport,
    trace: &Trace<'_>,
    fault_free: Option<&Trace<'_>>,
    tables: &[TableChanges],
) -> Diagnosis {
    let changed = changed_tables(tables);
    let marked = &named_events(diagnosis.symptom, cell, trace, fault_free, &changed);
    let suspects = case::suspects(diagnosis.symptom, trace, &changed, marked);
    diagnosis.event = case::first_named(&suspects, &changed, marked).map(str::to_owned);
    if diagnosis.needs_no_fault {
        let suspect = suspects.first().copied();
        diagnosis.cause = if suspect.is_some_and(|event| trace.is_redelivered(event)) {
            find_cause(diagnosis.symptom, trace, fault_free, tables, marked)
        } else {
            arrival_cause(trace, suspect, &changed)
        };
    } else if unit.is_pipeline() || unit.takes_requests() {
        let Some(fault_free) = fault_free else { return diagnosis };
        let faults = &unit.faults;
        let pipeline = Pipeline { services: &services_of(unit), faults, trace, fault_free, tables };
        let Some((blame, symptom, cause)) = pipeline.diagnose() else { return diagnosis };
        let blame = unit.is_pipeline().then_some(blame);
        return Diagnosis { symptom, cause, blame, ..diagnosis };
    } else {
        let symptom = diagnosis.symptom;
        diagnosis.cause = find_cause(symptom, trace, fault_free, tables, marked);
        // Without a crash or an error, an early ACK loses nothing.
        if let None | Some(CauseKind::AckWithoutWork | CauseKind::AckBeforeWork) =
            diagnosis.cause_kind()
        {
            diagnosis.cause = volume_cause(unit, trace, &suspects, &changed).or(diagnosis.cause);
        }
        if diagnosis.cause_kind() == Some(CauseKind::RetryChangesRows)
            && cell.anomalies.lost.is_empty()
        {
            diagnosis.symptom = Symptom::WrongValue;
        }
        if diagnosis.cause.is_none()
            && symptom != Symptom::AttemptsOnly
            && cell.anomalies.lost.is_empty()
            && let Some(cause) = whole_run::applied_duplicates(trace, &changed)
        {
            return Diagnosis { symptom: Symptom::Overwritten, cause: Some(cause), ..diagnosis };
        }
    }
    diagnosis
}

/// Unless an error, a restart or a redelivery explains it, a volume differs in how events arrive.
fn volume_cause(
    unit: &Unit,
    trace: &Trace<'_>,
    suspects: &[&str],
    tables: &[&TableChanges],
) -> Option<LikelyCause> {
    if !unit.is_scaled() || unit.load_check().is_some() || trace.all_steps().any(Step::is_failure) {
        return None;
    }
    let is_restart = |event: &Event| match event {
        Event::WorkerStarted { process, .. } => process.incarnation > 1,
        _ => false,
    };
    let has_restart = trace.history.global_events().any(is_restart);
    let suspect = suspects.first().copied();
    let is_redelivered = suspect.is_some_and(|event| trace.is_redelivered(event));
    arrival_cause(trace, suspect, tables).filter(|_| !has_restart && !is_redelivered)
}

fn traffic_complexity(unit: &Unit) -> usize {
    let workload = &unit.workload;
    let has_more_keys = unit.scaled_down().workload.keys != workload.keys;
    let has_options = unit.workers.values().any(|worker| !worker.options.is_empty());
    let has_far_copy = unit.is_scaled() && !workload.again.is_empty();
    let properties = [unit.is_scaled(), has_more_keys, has_options, has_far_copy];
    workload.attributes.len() + properties.into_iter().filter(|has| *has).count()
}

/// The events that the checks name, or else those that depart from their footprints.
fn named_events(
    symptom: Symptom,
    cell: &CellReport,
    trace: &Trace<'_>,
    serial: Option<&Trace<'_>>,
    tables: &[&TableChanges],
) -> BTreeSet<String> {
    let anomalies = &cell.anomalies;
    let marked = if symptom == Symptom::Lost { &anomalies.lost } else { &anomalies.duplicated };
    let names_event = |row: &RowChange| match row {
        RowChange::Count { events, .. } => !events.is_empty(),
        RowChange::Value { .. } => true,
    };
    if !marked.is_empty() || tables.iter().flat_map(|table| &table.rows).any(names_event) {
        return marked.clone();
    }
    let deviating = serial.map(|serial| case::deviating(symptom, trace, serial, tables));
    deviating.into_iter().flatten().map(str::to_owned).collect()
}

/// The serial runs are right and a burst is not, so the events disturb each other.
fn arrival_cause(
    trace: &Trace<'_>,
    suspect: Option<&str>,
    tables: &[&TableChanges],
) -> Option<LikelyCause> {
    // References that have lost events too do not agree on any table.
    let event = suspect.or_else(|| trace.events().next().filter(|_| !tables.is_empty()))?;
    let targets = tables.iter().map(|table| table.name.clone()).collect();
    Some(LikelyCause { targets, ..LikelyCause::new(CauseKind::DependsOnArrival, trace, event) })
}

/// The cause for the first affected event that shows one. `marked` are the events that checks name.
fn find_cause(
    symptom: Symptom,
    trace: &Trace<'_>,
    fault_free: Option<&Trace<'_>>,
    all_tables: &[TableChanges],
    marked: &BTreeSet<String>,
) -> Option<LikelyCause> {
    let rule: fn(&Case<'_>) -> Option<LikelyCause> = match symptom {
        Symptom::Lost => loss::cause,
        Symptom::Duplicated | Symptom::Overwritten => repetition::cause,
        Symptom::WrongValue | Symptom::WrongMessage => wrong_value::cause,
        Symptom::Stuck | Symptom::AttemptsOnly | Symptom::Unexpected | Symptom::Other => {
            return None;
        }
    };
    let mut tables = changed_tables(all_tables);
    tables.retain(|table| Symptom::of_table(table, all_tables).resembles(symptom));
    let suspects = case::suspects(symptom, trace, &tables, marked);
    let unaffected = trace.events().find(|event| !suspects.contains(event));
    let cases = Vec::from_iter(suspects.iter().take(MAX_SUSPECTS).filter_map(|event| {
        let usual = match fault_free {
            Some(fault_free) => fault_free.steps(event),
            None => trace.steps(unaffected?),
        };
        Some(Case::new(trace, event, usual, &tables))
    }));
    let specific = cases.iter().find_map(|case| {
        if symptom == Symptom::Lost
            && let Some(serial) = fault_free
            && let Some(writer) = shared_id::writer(case, serial)
        {
            return shared_id::cause(case, serial, writer);
        }
        rule(case)
    });
    // These can be behind any symptom, so they count only if no suspect shows another cause.
    specific
        .or_else(|| cases.iter().find_map(Case::unexpected_conflict))
        .or_else(|| cases.iter().find_map(Case::finished_out_of_order))
        .or_else(|| cases.iter().find_map(|case| cause_by_exclusion(symptom, case)))
}

/// The causes that say least, and so count only if no suspect shows another.
fn cause_by_exclusion(symptom: Symptom, case: &Case<'_>) -> Option<LikelyCause> {
    match symptom {
        Symptom::Lost => skips::ack_without_work(case).or_else(|| case.changed_by_retry()),
        Symptom::WrongValue => wrong_value::replaced_loss(case)
            .or_else(|| case.changed_by_retry())
            .or_else(|| wrong_value::forgotten_state(case)),
        Symptom::Duplicated => case.changed_by_retry(),
        _ => None,
    }
}
