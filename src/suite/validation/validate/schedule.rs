//! Validates the schedule of an overlap.

use std::collections::BTreeSet;

use crate::checks::service::StateSpec;
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

pub(super) fn validate(validator: &mut Validator, route: &YamlPath, spec: &StateSpec) {
    if !spec.overlaps.is_empty() {
        validator.report(
            Rule::NothingToExamine,
            route,
            "`overlaps` is set by the planner: remove it",
        );
    }
    let Some(schedule) = &spec.schedule else { return };
    let scheduled = schedule.steps.concat();
    let distinct = BTreeSet::from_iter(scheduled.iter().copied());
    let workload = 1..=validator.scenario.workload.events;
    let is_apart = |step: &Vec<u32>| match step[..] {
        [_] => true,
        [held, rival] => {
            schedule.second_partition.contains(&held) != schedule.second_partition.contains(&rival)
        }
        _ => false,
    };
    let has_two_instances = validator.consumers().map(|(_, consumer)| consumer.count).eq([2]);
    let is_planned =
        schedule.is_repetition || !schedule.turns.is_empty() || !schedule.discloses.is_empty();
    let message = if is_planned {
        "`turns`, `is_repetition` and `discloses` are set by the planner: remove them"
    } else if schedule.hold.unwrap_or(0) == 0 {
        "`schedule` requires a `hold` of at least 1"
    } else if distinct.len() < scheduled.len()
        || !distinct.iter().all(|event| workload.contains(event))
    {
        "`steps` must name events of the workload, each at most once"
    } else if !schedule.second_partition.is_subset(&distinct) {
        "`second_partition` must name events of `steps`"
    } else if !schedule.steps.iter().all(is_apart) || scheduled.len() == schedule.steps.len() {
        "`steps` needs single events and at least one pair, with one event of each pair in \
         `second_partition`"
    } else if validator.scenario.topology.partitions != 2 || !has_two_instances {
        "`schedule` requires `partitions: 2`, and one consumer with `count: 2`"
    } else if validator.faults().next().is_some()
        || spec.scaled_from.is_some()
        || spec.excuses_stop()
    {
        "`schedule` excludes faults, bad messages and `scaled_from`"
    } else {
        return;
    };
    validator.report(Rule::OutOfBounds, &route.key("schedule"), message);
}
