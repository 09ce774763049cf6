//! Admits units that join a running stage. Each future is polled by hand, so no test waits.

use futures_util::FutureExt as _;
use tempfile::TempDir;

use super::*;
use crate::run::testdata;

/// A directory without histories, and copies of a service's first fault-free run.
fn references() -> (TempDir, [Unit; 3]) {
    let runs = testdata::unpack("fixtures/testdata/saved-runs/513970e8.tar.gz");
    let plan = crate::saved::read_plan(&runs.path().join("try-pass/out")).expect("a plan");
    let reference = plan.unit(&plan.cells[0].baseline).expect("a fault-free run");
    (runs, ["a", "b", "c"].map(|id| Unit { id: id.to_owned(), ..reference.clone() }))
}

fn knowing_ports(unit: &Unit, is_fixed: Option<bool>) -> Admission {
    let admission = Admission::default();
    admission.fixed_ports.lock().extend(command_of(unit).zip(is_fixed));
    admission
}

#[test]
fn an_added_run_waits_only_for_a_port_that_is_known_to_be_fixed() {
    let (out, [running, added, _]) = references();
    for (is_fixed, starts_at_once) in [(None, true), (Some(false), true), (Some(true), false)] {
        let admission = knowing_ports(&running, is_fixed);
        admission.mark_urgent(std::slice::from_ref(&added));
        let guard = admission.admit(&running, 0, out.path()).now_or_never().expect("no wait");
        guard.note_started();
        let is_admitted = || admission.admit(&added, 1, out.path()).now_or_never().is_some();
        assert_eq!(is_admitted(), starts_at_once, "{is_fixed:?}");
        drop(guard);
        assert!(is_admitted());
    }
}

#[test]
fn an_added_unit_overtakes_a_waiting_one_which_still_starts() {
    let (out, [first, waiting, added]) = references();
    let admission = knowing_ports(&first, Some(false));
    let first_guard = admission.admit(&first, 0, out.path()).now_or_never().expect("no wait");
    let mut wait = Box::pin(admission.admit(&waiting, 1, out.path()));
    assert!(wait.as_mut().now_or_never().is_none());

    admission.mark_urgent(std::slice::from_ref(&added));
    let added_guard = admission.admit(&added, 2, out.path()).now_or_never().expect("no wait");
    first_guard.note_started();
    assert!(wait.as_mut().now_or_never().is_none());
    added_guard.note_started();
    assert!(wait.now_or_never().is_some());
}

#[test]
fn an_added_unit_does_not_block_the_run_that_it_waits_for() {
    let (out, [reference, mut added, _]) = references();
    added.update_state_check(|spec| spec.references = vec![reference.id.clone()]);
    let admission = knowing_ports(&reference, Some(true));
    admission.add_pending(&[reference.clone(), added.clone()], 1);
    admission.mark_urgent(std::slice::from_ref(&added));
    let mut wait = Box::pin(admission.admit(&added, 1, out.path()));
    assert!(wait.as_mut().now_or_never().is_none());
    assert!(admission.admit(&reference, 0, out.path()).now_or_never().is_some());
    assert!(wait.now_or_never().is_some());
}

#[test]
fn a_head_start_counts_for_a_unit_that_has_only_gained_overlaps() {
    let (_out, [forecast, ..]) = references();
    let mut planned = forecast.clone();
    planned.update_state_check(|spec| spec.overlaps.push(String::from("overlap")));
    assert!(forecast != planned && forecast.runs_like(&planned));
    planned.update_state_check(|spec| spec.references.push(String::from("reference")));
    assert!(!forecast.runs_like(&planned));
}
