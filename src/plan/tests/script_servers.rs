//! Tests which servers the plan gives to scripts with server steps.

use super::{build_or_panic, fixture_request, fixture_suite, unit};
use crate::checks::spec::script::{Action, CAPABILITY, Script, Step};
use crate::names::BrokerKind;
use crate::plan::{LeaseKind, Plan};

/// Plans a script that rolls three Kafka brokers.
fn rolling_plan(has_upgrade_path: bool) -> Plan {
    let mut loaded = fixture_suite("script");
    let scenarios = &mut loaded.suites[0].file.scenarios;
    scenarios.retain(|scenario| scenario.value.brokers == [BrokerKind::Kafka]);
    scenarios.truncate(1);
    let scenario = &mut scenarios[0].value;
    let steps = [Action::Send, Action::RollBrokers].map(Step::from).into();
    scenario.workload.script = Some(Script { steps, ..Script::default() });
    scenario.workload.events = 1;
    scenario.workload.keys = 1;
    scenario.topology.nodes = 3;
    if !has_upgrade_path {
        loaded.pins[0].file.paths.clear();
    }
    let mut request = fixture_request();
    for client in request.manifests[0].clients.values_mut() {
        client.capabilities.push(CAPABILITY.to_owned());
    }
    build_or_panic(&loaded, &request)
}

#[test]
fn scripts_share_a_cluster_that_they_restart() {
    let plan = rolling_plan(false);
    let subject = unit(&plan, &plan.cells[0].subject);
    assert_eq!((subject.server.nodes, subject.server.then.as_deref()), (3, None));
    for unit in &plan.units {
        assert_eq!((&unit.server, unit.lease), (&subject.server, LeaseKind::Shared));
    }
}

#[test]
fn only_the_subject_of_a_rolling_upgrade_needs_its_own_cluster() {
    let plan = rolling_plan(true);
    let cell = &plan.cells[0];
    let subject = unit(&plan, &cell.subject);
    assert_eq!(subject.server.pin, "4.1.2");
    assert_eq!((subject.server.then.as_deref(), subject.lease), (Some("4.3.1"), LeaseKind::Own));
    for id in [&cell.baseline, &cell.controls[0].unit] {
        assert_eq!(unit(&plan, id).lease, LeaseKind::Shared);
    }
}
