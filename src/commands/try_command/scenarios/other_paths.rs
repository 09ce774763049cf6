//! Repeats a few faults on each code path that the usual targets do not take. These scenarios share
//! the fault-free runs and the negative control of the others.

use super::{Candidate, Scenarios};
use crate::checks::spec::interaction::TopicOrder;
use crate::commands::try_command::code_paths::CodePath;
use crate::commands::try_command::matrix::{
    Combination, Disruption, Matrix, Position, Setting, is_effect,
};
use crate::names::interaction::{Dependency, Interaction, Operation};

/// Separates the id of a repeated scenario from the number of its path. The usual path is 1.
pub(super) const PATH_INFIX: &str = "-path-";
/// Generated SQL can differ for every sample, so any further paths wait for `--thorough`.
const MAX_DEFAULT_PATHS: usize = 4;

impl Scenarios<'_> {
    pub(super) fn for_other_paths(&self, matrix: &Matrix<'_>) -> Vec<Candidate> {
        let mut repeated = Vec::new();
        if !matches!(matrix.flow.setting, Setting::Normal) {
            return repeated;
        }
        for (index, path) in self.behaviour.code_paths.iter().enumerate() {
            let suffix = format!("{PATH_INFIX}{}", index + 2);
            for combination in matrix.combinations() {
                let step = matrix.step(combination);
                let is_on_path = step.has_ids && step.events.contains(&path.target);
                if is_on_path
                    && is_repeated(combination, &step.interaction)
                    && let Some(mut candidate) = self.candidate_on_path(matrix, combination, path)
                {
                    candidate.is_default &=
                        index < MAX_DEFAULT_PATHS && is_essential(combination, &step.interaction);
                    repeated.push(candidate.into_variant(&suffix, &describe(path)));
                }
            }
        }
        repeated
    }
}

/// These show whether the handler's work is atomic and can be repeated. The other faults mainly
/// test the consumer loop, which all paths share.
fn is_repeated(combination: Combination, request: &Interaction) -> bool {
    match combination.disruption {
        _ if combination.position != Position::LastOfKey => false,
        Disruption::Error => is_effect(request) || request.operation == Operation::Write,
        Disruption::KilledAfter | Disruption::ResponseLost => is_effect(request),
        _ => false,
    }
}

/// The others need `--thorough`. A failed write rolls back like a failed commit, and a crash after
/// a commit repeats the event like a lost response. The client library resends a publish.
fn is_essential(combination: Combination, request: &Interaction) -> bool {
    let is_covered = combination.disruption == Disruption::ResponseLost
        && (request.dependency == Dependency::Database || request.operation == Operation::Publish);
    is_effect(request) && !is_covered
}

fn describe(path: &CodePath) -> String {
    let order = match path.topic_order() {
        None => "",
        Some(TopicOrder::Forward) => ", with the first topic before the others",
        Some(TopicOrder::Reverse) => ", with the first topic after the others",
    };
    format!("event {}{order}", path.target)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::commands::try_command::behaviour::Behaviour;
    use crate::commands::try_command::code_paths::Condition;
    use crate::commands::try_command::matrix::tests::service;

    fn repeated(condition: Condition) -> Vec<Candidate> {
        let service = service(false);
        let mut behaviour = Behaviour::typical(&service);
        behaviour.code_paths.push(CodePath { target: 8, condition });
        let mut candidates = Scenarios { service: &service, behaviour: &behaviour }.candidates();
        candidates.retain(|candidate| candidate.name.ends_with("-path-2"));
        candidates
    }

    #[test]
    fn a_path_gets_faults_unless_the_usual_event_takes_it() {
        assert!(repeated(Condition::AnyOf(BTreeSet::from([7, 8]))).is_empty());
        assert_eq!(repeated(Condition::AnyOf(BTreeSet::from([8]))).len(), 4);

        let ordered = repeated(Condition::Order(TopicOrder::Reverse));
        assert_eq!(ordered.iter().filter(|candidate| candidate.is_default).count(), 2);
        assert_eq!(ordered[0].released_id.as_deref(), Some("killed-after-commit-path-2"));
        let fault = ordered[0].scenario.faults[0].as_interaction().expect("a fault");
        assert_eq!((fault.event, fault.later_events), (Some(8), None));
        assert_eq!(fault.topic_order, Some(TopicOrder::Reverse));
    }
}
