//! Witness runs for the scenarios in which the broker chooses the order.

use super::model::Action::{self, Commit};
use super::model::{
    Database, IN_TURNS, SAGA, STALE_READ, Service, Write, add_to_total, draw_ticket, sell_last_seat,
};
use crate::checks::Finding;
use crate::checks::FindingResult::{Holds, Indeterminate, Violated};
use crate::checks::service::batching::Dependence;
use crate::checks::service::races::free_run::Testimony;
use crate::checks::service::races::{Lack, Schedule};
use crate::checks::service::tests::table;
use crate::evidence::History;
use crate::evidence::source::UnusableHistory;
use crate::names::event_id::event_id;
use crate::names::setting_names::SettingNames;

const OVERTAKEN: [Action; 2] = [Commit(2), Commit(1)];

fn compare(service: &Service, history: &History, testimony: &Testimony) -> Finding {
    let mut spec = service.spec.clone();
    spec.learned.testimony = testimony.clone();
    spec.compare(history, service.references(), false, SettingNames::KEYS).0
}

/// Supplies witness runs as the driver does. There must be no verdict while one is missing.
fn judge(service: &mut Service, actions: &[Action]) -> (Testimony, Finding) {
    let history = service.free_run(actions);
    loop {
        let testimony = service.spec.hear_witnesses(&history, false, service.source());
        let finding = compare(service, &history, &testimony);
        match testimony.lack.clone() {
            Some(Lack::Runs(runs)) if !runs.is_empty() => service.run_witnesses(runs),
            _ => return (testimony, finding),
        }
        assert_eq!(finding.result, Indeterminate, "{finding:?}");
    }
}

fn add_overlap(service: &mut Service, actions: &[Action]) {
    let id = format!("overlap-{}", service.spec.overlaps.len());
    let history = service.overlap(actions);
    service.histories.insert(id.clone(), Ok(history));
    service.spec.overlaps.push(id);
}

#[test]
fn a_column_that_depends_on_order_is_compared_in_the_order_of_the_commits() {
    let mut service = Service::new(&[sell_last_seat]);
    let unwitnessed = compare(&service, &service.free_run(&OVERTAKEN), &Testimony::default());
    assert!(unwitnessed.observed.contains("ignored: bookings.n"), "{unwitnessed:?}");
    let (_, finding) = judge(&mut service, &OVERTAKEN);
    assert!(finding.result == Holds && !finding.observed.contains("ignored"), "{finding:?}");
    let commit_order = Schedule::serial(&[2, 1, 3, 4]);
    assert!(service.witnesses.iter().any(|run| run.schedule == commit_order));
}

#[test]
fn no_witness_excuses_another_order_than_the_broker_promises() {
    let service = Service::new(&[sell_last_seat]);
    let history = service.free_run(&OVERTAKEN);
    assert_eq!(service.spec.hear_witnesses(&history, true, service.source()), Testimony::default());
}

#[test]
fn a_repeated_event_fails_although_the_overlaps_pass() {
    let mut service = Service::new(&[draw_ticket]);
    add_overlap(&mut service, &OVERTAKEN);
    let (testimony, finding) = judge(&mut service, &[Commit(2), Commit(2), Commit(1)]);
    assert_eq!(finding.result, Violated, "{finding:?}");
    assert!(finding.observed.contains("tickets.n for e-0001 is 3, expected 2"), "{finding:?}");
    assert_eq!(testimony.race, None);
}

#[test]
fn a_lost_event_fails_although_the_overlaps_pass() {
    let mut service = Service::new(&[draw_ticket]);
    add_overlap(&mut service, &OVERTAKEN);
    let (_, finding) = judge(&mut service, &[Commit(2)]);
    assert!(finding.result == Violated && finding.events.contains("e-0001"), "{finding:?}");
}

#[test]
fn a_witness_that_loses_the_same_row_does_not_excuse_it() {
    fn ship_unless_too_early(event: u32, seen: &Database) -> Vec<Write> {
        let mut writes = vec![("inbox", event_id(event), 1)];
        if event != 2 || seen.sum("inbox") > 0 {
            writes.push(("shipments", event_id(event), 1));
        }
        writes
    }
    let mut service = Service::new(&[ship_unless_too_early]);
    let (testimony, finding) = judge(&mut service, &OVERTAKEN);
    assert_eq!(service.witnesses.len(), 1);
    assert_eq!(testimony, Testimony::default());
    assert!(finding.result == Violated && finding.events.contains("e-0002"), "{finding:?}");
}

#[test]
fn an_unexplained_table_fails_if_any_overlap_has_a_race() {
    let mut service = Service::new(&[sell_last_seat]);
    add_overlap(&mut service, &OVERTAKEN);
    add_overlap(&mut service, &STALE_READ);
    let (testimony, finding) = judge(&mut service, &STALE_READ);
    assert!(finding.result == Violated && testimony.race.is_some(), "{finding:?}");
    // A run in which the race did not happen keeps its own result.
    assert_eq!(judge(&mut service, &OVERTAKEN).1.result, Holds);
}

#[test]
fn a_saga_is_excused_only_by_an_overlap_that_has_passed() {
    let receipts = table("receipts", "");
    let mut service = Service::new(&SAGA);
    assert!(!judge(&mut service, &IN_TURNS).0.has_ruled_on(&receipts));
    add_overlap(&mut service, &IN_TURNS);
    let (testimony, finding) = judge(&mut service, &IN_TURNS);
    assert!(finding.result == Holds && testimony.has_ruled_on(&receipts), "{finding:?}");
}

#[test]
fn an_unexplained_table_waits_for_a_deferred_or_running_overlap() {
    let mut service = Service::new(&SAGA);
    service.spec.overlaps.push(String::from("running"));
    assert_eq!(judge(&mut service, &IN_TURNS).0.lack, Some(Lack::Runs(Vec::new())));
    let missing = UnusableHistory::Missing { name: String::from("running.ndjson") };
    service.histories.insert(String::from("running"), Err(missing));
    let (testimony, finding) = judge(&mut service, &IN_TURNS);
    assert_eq!(testimony.lack, Some(Lack::Runs(Vec::new())));
    assert_eq!(finding.result, Indeterminate);
}

#[test]
fn an_unfinished_witness_explains_nothing() {
    let mut service = Service::new(&[sell_last_seat]);
    assert_eq!(judge(&mut service, &OVERTAKEN).1.result, Holds);
    service.interrupt_witnesses();
    let (testimony, finding) = judge(&mut service, &OVERTAKEN);
    assert_eq!(testimony.lack, Some(Lack::UnfinishedRun));
    assert_eq!(finding.result, Indeterminate);
}

#[test]
fn a_lost_event_fails_although_its_table_depends_on_order() {
    fn reserve_or_reject(event: u32, seen: &Database) -> Vec<Write> {
        let name = if seen.sum("reserved") == 0 { "reserved" } else { "rejected" };
        vec![(name, event_id(event), 1)]
    }
    let mut service = Service::new(&[reserve_or_reject]);
    add_overlap(&mut service, &OVERTAKEN);
    assert_eq!(judge(&mut service, &OVERTAKEN).1.result, Holds);
    assert_eq!(judge(&mut service, &[Commit(2)]).1.result, Violated);
}

#[test]
fn a_witness_that_drops_the_same_event_does_not_excuse_a_sum() {
    fn add_unless_overtaken(event: u32, seen: &Database) -> Vec<Write> {
        if event == 1 && seen.sum("totals") == 2 { Vec::new() } else { add_to_total(event, seen) }
    }
    let mut service = Service::new(&[add_unless_overtaken]);
    assert_eq!(judge(&mut service, &OVERTAKEN).1.result, Violated);
}

#[test]
fn sums_replace_rows_only_if_no_serial_run_has_those_of_the_burst() {
    for (actions, is_serial) in [(OVERTAKEN.as_slice(), true), (STALE_READ.as_slice(), false)] {
        let mut service = Service::new(&[sell_last_seat]);
        let burst = service.free_run(actions);
        service.histories.insert(String::from("burst"), Ok(burst));
        let mut spec = service.spec.clone();
        let sums = Dependence::Totals([String::from("n")].into());
        spec.learned.batching.dependences.push((String::from("bookings"), sums));
        while let Err(Lack::Runs(runs)) = spec.unlearn_sums("burst", service.source()) {
            service.run_witnesses(runs);
        }
        assert_eq!(spec.learned.batching.dependences.is_empty(), is_serial);
    }
}
