//! Finds pairs of checks that no run can pass together, because they require disjoint ranges of the
//! same quantity for the same events.

use crate::checks::{Bound, CheckSpec};
use crate::names::EventSet;
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

/// The inclusive range that a check requires of a quantity, for each event of a set.
struct RequiredRange {
    /// The YAML key at which a contradiction is reported.
    key: &'static str,
    events: EventSet,
    min: u64,
    max: u64,
}

/// Reports each check that contradicts an earlier one.
pub(super) fn validate(validator: &mut Validator, list_route: &YamlPath, checks: &[&CheckSpec]) {
    for (index, check) in checks.iter().enumerate() {
        let Some(range) = required_range(check) else { continue };
        let contradicts = |earlier: &&CheckSpec| {
            let Some(earlier_range) = required_range(earlier) else { return false };
            let is_disjoint = range.min > earlier_range.max || earlier_range.min > range.max;
            is_disjoint
                && measure_same_quantity(check, earlier)
                && always_share_events(range.events, earlier_range.events)
        };
        if let Some(earlier_index) = checks[..index].iter().position(contradicts) {
            let name = check.name();
            let first = validator.source.file_and_line(&list_route.item(earlier_index).key(name));
            let message = format!("this `{name}` check contradicts the one at {first}");
            let route = list_route.item(index).key(name).key(range.key);
            validator.report(Rule::ChecksExclude, &route, message);
        }
    }
}

fn required_range(check: &CheckSpec) -> Option<RequiredRange> {
    let (key, events, bound) = match check {
        CheckSpec::Effects(spec) => ("count", spec.of, spec.count),
        CheckSpec::Deliveries(spec) => ("count", spec.of, spec.count),
        CheckSpec::Confirmed(spec) => ("count", spec.of, spec.count),
        CheckSpec::Acknowledged(spec) => ("count", spec.of, spec.count),
        CheckSpec::Messages(spec) => ("count", spec.of, spec.count),
        CheckSpec::DeadLetters(spec) => ("copies", spec.of, spec.copies),
        CheckSpec::Gaps(spec) => {
            let key = if spec.at_most_ms.is_some() { "at_most_ms" } else { "at_least_ms" };
            let min = spec.at_least_ms.unwrap_or(0);
            let max = spec.at_most_ms.unwrap_or(u64::MAX);
            // An empty range is reported separately.
            return (min <= max).then_some(RequiredRange { key, events: spec.of, min, max });
        }
        _ => return None,
    };
    let (min, max) = match bound {
        Bound::Exactly(count) => (count, count),
        Bound::AtLeast(count) => (count, u64::MAX),
        Bound::AtMost(count) => (0, count),
    };
    Some(RequiredRange { key, events, min, max })
}

fn measure_same_quantity(a: &CheckSpec, b: &CheckSpec) -> bool {
    match (a, b) {
        (CheckSpec::Messages(a), CheckSpec::Messages(b)) => a.topic == b.topic,
        (CheckSpec::Effects(a), CheckSpec::Effects(b)) => a.after == b.after,
        // This includes `gaps`: every such check examines an event's first gap.
        _ => a.name() == b.name(),
    }
}

/// Whether the sets have an event in common in every scenario.
fn always_share_events(a: EventSet, b: EventSet) -> bool {
    a == b || a == EventSet::All || b == EventSet::All
}
