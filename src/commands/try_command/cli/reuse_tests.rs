//! Which fault-free runs still serve when a name has been discovered.

use super::tests::parse;
use crate::plan::attempts::family_of;
use crate::plan::{Plan, Unit};

/// The draft, and the first fault-free run of its first cell.
fn draft(broker: &str, options: &str) -> (Plan, Unit) {
    let dir = tempfile::tempdir().expect("a directory");
    let line = format!("--broker {broker} --message {{event}} {options} -- true");
    let plan = parse(dir.path(), &line).expect("a service").plan_draft().expect("a plan").plan;
    let reference = plan.unit(&plan.cells[0].baseline).cloned();
    (plan, reference.expect("a fault-free run"))
}

#[test]
fn a_run_serves_with_a_new_dlq_but_not_with_another_source_or_group() {
    for broker in ["kafka", "pulsar"] {
        let (_, earlier) = draft(broker, "");
        for (options, expected) in
            [("--dlq dead", true), ("--topic orders", false), ("--group billing", false)]
        {
            let (_, planned) = draft(broker, options);
            assert_eq!(earlier.can_replace(&planned), expected, "{broker} {options}");
        }
    }
}

#[test]
fn a_replaced_family_leaves_no_id_behind_and_further_runs_get_the_dlq() {
    let (_, earlier) = draft("kafka", "");
    let (mut plan, planned) = draft("kafka", "--dlq dead");
    plan.units.push(Unit { id: format!("{}+burst-2", earlier.id), ..earlier.clone() });
    plan.replace_family(&planned, &earlier.id);
    assert_eq!(plan.cells[0].baseline, earlier.id);
    assert!(!format!("{plan:?}").contains(family_of(&planned.id)));
    assert_eq!(plan.units.last().expect("a burst").workers, planned.workers);
}
