//! Lints the dead letter queue (DLQ) setup: client policies that have no effect, absent resources
//! that no fault verifies, and too few partitions.

use crate::checks::CheckSpec;
use crate::checks::spec::FaultSpec;
use crate::checks::spec::withhold::WithheldResource;
use crate::names::BrokerKind;
use crate::suite::definition::model::{
    DeadLetterMode, ResourcePresence, SubscriptionType, WorkerSpec,
};
use crate::suite::validation::rule::Rule;
use crate::suite::validation::validator::Validator;

pub(super) fn lint(validator: &mut Validator) {
    lint_client_policies(validator);
    lint_absent_resources(validator);
    lint_partitions(validator);
}

/// Pulsar clients apply their DLQ policy only where messages are nacked individually.
fn lint_client_policies(validator: &mut Validator) {
    if !validator.runs_on(BrokerKind::Pulsar) {
        return;
    }
    let dlq_check = validator.checks().find(|check| expects_dead_letters(check));
    let Some(check_name) = dlq_check.map(CheckSpec::name) else { return };
    let mut ineffective = Vec::new();
    for (name, spec) in validator.consumers() {
        let Some(policy) = &spec.dead_letter else { continue };
        match (policy.mode, single_consumer_subscription(validator, spec)) {
            (DeadLetterMode::Client, Some(subscription)) => ineffective.push((name, subscription)),
            // One effective policy is enough to produce dead letters.
            _ => return,
        }
    }
    for (name, (subscription, kind)) in ineffective {
        let message = format!(
            "`{check_name}` expects DLQ messages, but the client's DLQ policy has no effect on the \
             {kind} subscription `{subscription}`"
        );
        let route = validator.route_to("workers").key(name).key("dead_letter").key("mode");
        validator.report_with_clause(Rule::PolicyNeedsShared, &route, message, "DLQ-2");
    }
}

fn expects_dead_letters(check: &CheckSpec) -> bool {
    match check {
        CheckSpec::DeadLetters(spec) => spec.copies.excludes_zero(),
        CheckSpec::Unretained(_) | CheckSpec::RedriveKnown(_) => true,
        _ => false,
    }
}

/// The name and type of the worker's subscription, if it delivers everything to one consumer.
fn single_consumer_subscription<'a>(
    validator: &Validator,
    spec: &'a WorkerSpec,
) -> Option<(&'a str, &'static str)> {
    let name = spec.destination.as_deref()?;
    let destination = validator.scenario.topology.destinations.get(name)?;
    match destination.subscription {
        SubscriptionType::Exclusive => Some((name, "exclusive")),
        SubscriptionType::Failover => Some((name, "failover")),
        SubscriptionType::Shared | SubscriptionType::KeyShared | SubscriptionType::ShareGroup => {
            None
        }
    }
}

/// A resource that is declared `absent` needs a `withhold` fault, which confirms its absence.
fn lint_absent_resources(validator: &mut Validator) {
    let Some(dlq) = &validator.scenario.topology.dead_letter else { return };
    let (key, resource, clause) = match (dlq.topic, dlq.subscription) {
        (ResourcePresence::Absent, _) => ("topic", WithheldResource::DeadLetterTopic, "DLT-2"),
        (ResourcePresence::Created, ResourcePresence::Absent) => {
            ("subscription", WithheldResource::DeadLetterSubscription, "DLQ-1")
        }
        (ResourcePresence::Created, ResourcePresence::Created) => return,
    };
    let withholds_resource =
        |fault: &FaultSpec| matches!(fault, FaultSpec::Withhold(spec) if spec.piece == resource);
    if !validator.faults().any(withholds_resource) {
        let message = "no fault verifies that this resource is absent";
        let route = validator.route_to("topology").key("dead_letter").key(key);
        validator.report_with_clause(Rule::AbsenceWithoutProof, &route, message, clause);
    }
}

/// Kafka consumers often publish a dead letter to the partition number of its source message.
fn lint_partitions(validator: &mut Validator) {
    let topology = &validator.scenario.topology;
    let source_partitions = topology.partitions;
    let dlq_partitions = topology.dead_letter_partitions();
    let is_intended = validator.scenario.clauses.iter().any(|clause| clause.value == "DLT-3");
    if dlq_partitions < source_partitions && !is_intended && validator.runs_on(BrokerKind::Kafka) {
        let message = format!(
            "the DLQ has fewer partitions ({dlq_partitions}) than the source \
             ({source_partitions}): a consumer that reuses the source partition number loses DLQ \
             messages"
        );
        let route = validator.route_to("topology").key("dead_letter").key("partitions");
        validator.report_with_clause(Rule::FewerPartitions, &route, message, "DLT-3");
    }
}
