//! Validates an `exercised` check, which must neither be impossible to pass nor pass unchecked.

use std::ops::RangeInclusive;

use crate::checks::events::exercised::{ExercisedFeature, ExercisedSpec, MIN_BATCH_SIZE};
use crate::names::{BrokerKind, EventSet};
use crate::suite::definition::model::Workload;
use crate::suite::loading::source::YamlPath;
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

pub(super) fn validate(validator: &mut Validator, route: &YamlPath, spec: &ExercisedSpec) {
    let broker_without_feature = match spec.feature {
        ExercisedFeature::Chunking => Some(BrokerKind::Kafka),
        ExercisedFeature::Rebalance => Some(BrokerKind::Pulsar),
        ExercisedFeature::Batching | ExercisedFeature::Compression => None,
    };
    if let Some(broker) = broker_without_feature.filter(|broker| validator.runs_on(*broker)) {
        let message = format!("this feature cannot be confirmed on {broker}");
        let help = format!("remove {broker} from `brokers`, or remove the check");
        validator.report_with_help(Rule::NothingToExamine, &route.key("feature"), message, help);
    }
    let workload = &validator.scenario.workload;
    // An empty set is reported separately.
    let counts = 1..=max_set_size(workload, spec.of).max(1);
    let batch_sizes = MIN_BATCH_SIZE..=workload.events;
    validate_count(validator, &route.key("at_least"), spec.at_least, counts);
    validate_count(validator, &route.key("batch_size"), spec.batch_size, batch_sizes);
    if spec.batch_size.is_some() && spec.feature != ExercisedFeature::Batching {
        let message = "`batch_size` applies only to `feature: batching`";
        validator.report(Rule::VacuousCheck, &route.key("batch_size"), message);
    }
    // A misspelt name would exempt the library that was meant.
    for (index, library) in spec.producers.iter().enumerate() {
        let mut publishers = validator.workers().filter(|(_, worker)| worker.role.publishes());
        if !publishers.any(|(_, worker)| worker.client_options.contains_key(library)) {
            let message = format!("no producer has `client_options` for `{library}`");
            let help = "list the libraries whose `client_options` enable the feature";
            let item = route.key("producers").item(index);
            validator.report_with_help(Rule::UnknownLibrary, &item, message, help);
        }
    }
}

/// Only a run shows which events its faults affect.
fn max_set_size(workload: &Workload, set: EventSet) -> u32 {
    let length = |ordinals: &[u32]| u32::try_from(ordinals.len()).unwrap_or(u32::MAX);
    match set {
        EventSet::Poison => length(&workload.poison),
        EventSet::Marked => length(&workload.marked),
        EventSet::Healthy => workload.events.saturating_sub(length(&workload.poison)),
        EventSet::Unmarked => workload.events.saturating_sub(length(&workload.marked)),
        EventSet::All | EventSet::Affected | EventSet::Unaffected => workload.events,
    }
}

fn validate_count(
    validator: &mut Validator,
    route: &YamlPath,
    count: Option<u32>,
    range: RangeInclusive<u32>,
) {
    if let Some(count) = count.filter(|count| !range.contains(count)) {
        let (min, max) = range.into_inner();
        let message = format!("{count} is out of range: expected {min} to {max} events");
        validator.report(Rule::OutOfBounds, route, message);
    }
}

#[cfg(test)]
mod tests {
    use crate::suite::{load, validate};

    /// The errors of a suite with six events, of which one is poison.
    fn errors(selection: &str) -> Vec<String> {
        let valid = std::fs::read_to_string("fixtures/suites/valid/exercised.yaml");
        let text = valid.expect("the suite").replace("of: poison, at_least: 1", selection);
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("suite.yaml");
        std::fs::write(&path, text).expect("a file");
        let messages = validate(&load(&[path])).into_iter().map(|problem| problem.message);
        messages.filter(|message| message.contains("is out of range")).collect()
    }

    #[test]
    fn at_least_cannot_exceed_the_event_set() {
        assert!(errors("of: healthy, at_least: 5").is_empty());
        assert_eq!(
            errors("of: healthy, at_least: 6"),
            ["6 is out of range: expected 1 to 5 events"]
        );
        assert_eq!(
            errors("of: poison, at_least: 2"),
            ["2 is out of range: expected 1 to 1 events"]
        );
    }
}
