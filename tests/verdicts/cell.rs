//! One cell: what is said of it beside its outcome, and whether it fails while others still run.
//! A `World` in order comes in with one trait each; fields of its report are compared.
//! It must never need a control to know that a cell fails.

use ackproof::checks::Bound;
use ackproof::evidence::event::{AttestedComponent, Event};
use ackproof::names::{Cause, EventSet, Outcome};
use ackproof::plan::ComputedWait;
use ackproof::verdict::cell_has_failed;

use crate::story::*;
use crate::world::outcome::*;
use crate::world::*;

/// Whether the cell of a world fails by what these units have recorded.
fn fails_by(world: &World, recorded: &[&str]) -> bool {
    let mut histories = world.histories();
    histories.retain(|unit, _| recorded.contains(&unit.as_str()));
    cell_has_failed(&world.plan, &world.plan.cells[0], &world.run, &histories)
}

#[test]
fn a_cell_fails_as_soon_as_its_subject_and_its_baseline_say_so() {
    let all = [SUBJECT, BASELINE, CONTROL];
    assert!(!fails_by(&World::new(), &all));
    let mut broken = World::new();
    broken.tell(SUBJECT, doubled);
    assert!(fails_by(&broken, &all));
    assert!(fails_by(&broken, &[SUBJECT, BASELINE]), "controls have no say in it");
    assert!(!fails_by(&broken, &[BASELINE, CONTROL]), "it has not run");
    assert!(!fails_by(&broken, &[SUBJECT, CONTROL]), "the machine may be what fails");
    // What is inconclusive, or not caught, is no failure.
    let mut doubtful = World::new();
    doubtful.tell(SUBJECT, |story| doubled(story).and(trouble(Cause::Oom)));
    assert!(!fails_by(&doubtful, &all));
    let mut control = World::new();
    control.tell(CONTROL, doubled);
    assert!(!fails_by(&control, &all));
}

#[test]
fn the_version_is_that_of_the_cells_own_client() {
    let cell = cell(|world| {
        world.tell(SUBJECT, |story| {
            story.with(|event| {
                if let Event::Attested(attested) = event
                    && let AttestedComponent::Client { process: who, library } =
                        &mut attested.subject
                    && *who == process("producer/1")
                {
                    *library = String::from("kafka-clients");
                    attested.version = String::from("4.1.0");
                }
            })
        });
    });
    assert_eq!(cell.client_attested.as_deref(), Some("2.1.0"));
}

#[test]
fn the_waits_are_those_of_the_subject() {
    let cell = cell(|world| {
        let wait = |what: &str, ms| ComputedWait { what: what.to_owned(), ms };
        world.unit(SUBJECT).waits = vec![wait("ack timeout", 1500), wait("rebalance", 300)];
        world.unit(CONTROL).waits = vec![wait("another", 1)];
    });
    let waits = [(String::from("ack timeout"), 1500), (String::from("rebalance"), 300)];
    assert_eq!(cell.waits, waits);
}

#[test]
fn a_hazard_says_how_many_events_are_gone() {
    let cell = cell(|world| {
        world.cell().hazard = true;
        world.unit(SUBJECT).checks = vec![effects(EventSet::All, Bound::AtMost(0))];
        world.unit(SUBJECT).scope.faults.clear();
        world.tell(SUBJECT, |story| story.without(|event| matches!(event, Event::AuditRow(_))));
    });
    assert_outcome(&cell, Outcome::Pass, None, "checks passed");
    assert_eq!(cell.hazard_shown.as_deref(), Some("expected loss observed: 2 events"));
}
