//! What only follows from an empty part of a scenario: no broker, no event, no phase.
//! An examined scene comes in; it goes on without the problems that the empty part explains.
//! It must never take out the problem of the empty part itself.

use crate::suite::rule::Rule;
use crate::suite::scene::Scene;

/// Leaves consequences out; false where there can be some, so that nobody looks for more of them.
pub(super) fn left_out(scene: &mut Scene) -> bool {
    let scenario = scene.scenario;
    let empty: [(bool, &[Rule]); 4] = [
        (scenario.brokers.is_empty(), &[Rule::OtherBroker, Rule::UnknownFrame]),
        (scenario.workload.events == 0, &[Rule::UnknownEvent, Rule::NoEvent, Rule::NoProducer]),
        (scenario.phases.is_empty(), &[Rule::NeverStarted, Rule::NothingToExamine]),
        (scenario.topology.destinations.is_empty(), &[Rule::UnknownDestination]),
    ];
    let follows = |rule: Rule| empty.iter().any(|(is, rules)| *is && rules.contains(&rule));
    scene.problems.retain(|problem| !follows(problem.rule));
    !empty.iter().any(|(is_empty, _)| *is_empty)
}
