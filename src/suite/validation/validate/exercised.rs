//! Validates an `exercised` check, which must neither be impossible to pass nor pass unchecked.

use crate::checks::exercised::{ExercisedFeature, ExercisedSpec, MIN_BATCH_SIZE};
use crate::names::BrokerKind;
use crate::suite::rule::Rule;
use crate::suite::source::YamlPath;
use crate::suite::validator::Validator;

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
    validate_count(validator, &route.key("at_least"), spec.at_least, 1);
    validate_count(validator, &route.key("batch_size"), spec.batch_size, MIN_BATCH_SIZE);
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

fn validate_count(validator: &mut Validator, route: &YamlPath, count: Option<u32>, min: u32) {
    let max = validator.scenario.workload.events;
    if let Some(count) = count.filter(|count| !(min..=max).contains(count)) {
        let message = format!("{count} is out of range: expected {min} to {max} events");
        validator.report(Rule::OutOfBounds, route, message);
    }
}
