//! Repeats the crash scenarios of `try` for each further input topic, because a service usually has
//! a separate handler for it.

use super::other_paths::PATH_INFIX;
use super::{Candidate, Scenarios};
use crate::commands::try_command::matrix::{Combination, Disruption, Matrix, Position, is_effect};
use crate::names::interaction::Operation;

/// The disruptions that depend most on the handler. The others mainly test the consumer loop, which
/// the topics share.
const REPEATED: [Disruption; 3] =
    [Disruption::KilledBefore, Disruption::KilledAfter, Disruption::Error];
/// Separates the id of a repeated scenario from the number of its topic.
const TOPIC_INFIX: &str = "-topic-";

impl Candidate {
    /// Tells it apart from the scenario that it repeats.
    pub(super) fn into_variant(mut self, suffix: &str, remark: &str) -> Self {
        self.name += suffix;
        self.is_quick = false;
        self.released_id = self.released_id.map(|id| id + suffix);
        self.scenario.title = self.scenario.title.map(|title| format!("{title} ({remark})"));
        self
    }
}

impl Scenarios<'_> {
    pub(super) fn for_other_topics(&self) -> Vec<Candidate> {
        let mut repeated = Vec::new();
        for (topic, service) in self.service.for_other_topics() {
            let topics = service.consumer.topics.iter();
            let suffix =
                format!("{TOPIC_INFIX}{}", 1 + topics.take_while(|name| *name != topic).count());
            let scenarios = Scenarios { service: &service, behaviour: self.behaviour };
            let candidates = scenarios.of_handler().into_iter();
            repeated.extend(candidates.map(|candidate| candidate.into_variant(&suffix, topic)));
        }
        repeated
    }

    fn of_handler(&self) -> Vec<Candidate> {
        let mut candidates = vec![Candidate::prelude(self.published_twice())];
        let matrices = Matrix::all(self.service, self.behaviour);
        for matrix in matrices.iter().filter(|matrix| matrix.flow.is_main()) {
            for (combination, mut candidate) in self.candidates_of(matrix) {
                let step = matrix.step(combination);
                let is_repeated = REPEATED.contains(&combination.disruption)
                    && combination.position == Position::LastOfKey
                    && step.events.contains(&self.service.target_event())
                    && !matrix.can_lose_ack(combination);
                candidate.is_near_equivalent |= candidate.is_default;
                candidate.is_default &= !self.repeats_crash_at_effect(matrix, combination);
                candidates.extend(is_repeated.then_some(candidate));
            }
        }
        candidates
    }

    /// A crash at a statement or after the ACK shows an early ACK, and so does one before the
    /// handler's effect, if the proxy sees all effects.
    fn repeats_crash_at_effect(&self, matrix: &Matrix<'_>, combination: Combination) -> bool {
        let shows_early_ack = matches!(
            (combination.disruption, matrix.step(combination).interaction.operation),
            (Disruption::KilledBefore, Operation::Read | Operation::Write)
                | (Disruption::KilledAfter, Operation::Acknowledge)
        );
        let target = self.service.target_event();
        let mut effects = matrix.flow.steps.iter().filter(|step| is_effect(&step.interaction));
        shows_early_ack
            && self.service.consumer.probes.is_empty()
            && effects.any(|step| step.has_ids && step.events.contains(&target))
    }
}

/// The id of the scenario that this one repeats, or else `id` itself.
pub(in crate::commands::try_command) fn without_variant(id: &str) -> &str {
    let parts = id.split_once(TOPIC_INFIX).or_else(|| id.rsplit_once(PATH_INFIX));
    parts.map_or(id, |(original, _)| original)
}
