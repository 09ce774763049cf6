//! Identifies the errors that merely follow from an empty section of a scenario, such as its
//! brokers or phases. They are dropped, so that only the empty section itself is reported.

use crate::suite::definition::model::Scenario;
use crate::suite::validation::rule::Rule;

/// The rules to suppress. There are none if no section is empty.
pub(super) fn follow_on_rules(scenario: &Scenario) -> Vec<Rule> {
    let mut rules = Vec::new();
    if scenario.brokers.is_empty() {
        rules.extend([Rule::OtherBroker, Rule::UnknownFrame]);
    }
    if scenario.workload.events == 0 {
        rules.extend([Rule::UnknownEvent, Rule::NoEvent, Rule::NoProducer]);
    }
    if scenario.phases.is_empty() {
        rules.extend([Rule::NeverStarted, Rule::NothingToExamine]);
    }
    if scenario.topology.destinations.is_empty() {
        rules.push(Rule::UnknownDestination);
    }
    rules
}
