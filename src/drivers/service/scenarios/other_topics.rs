//! Repeats the crash scenarios of `try` for each further input topic, because a service usually has
//! a separate handler for it.

use super::{Candidate, Scenarios};
use crate::drivers::service::matrix::{Disruption, Matrix, Position};

/// The disruptions that depend most on the handler. The others mainly test the consumer loop, which
/// the topics share.
const REPEATED: [Disruption; 3] =
    [Disruption::KilledBefore, Disruption::KilledAfter, Disruption::Error];
/// Separates the id of a repeated scenario from the number of its topic.
const TOPIC_INFIX: &str = "-topic-";

impl Scenarios<'_> {
    pub(super) fn for_other_topics(&self) -> Vec<Candidate> {
        let mut repeated = Vec::new();
        for (topic, service) in self.service.for_other_topics() {
            let topics = service.consumer.topics.iter();
            let suffix =
                format!("{TOPIC_INFIX}{}", 1 + topics.take_while(|name| *name != topic).count());
            let scenarios = Scenarios { service: &service, behaviour: self.behaviour };
            for mut candidate in scenarios.of_handler() {
                candidate.name += &suffix;
                candidate.released_id = candidate.released_id.map(|id| id + &suffix);
                let title = candidate.scenario.title.take();
                candidate.scenario.title = title.map(|title| format!("{title} ({topic})"));
                repeated.push(candidate);
            }
        }
        repeated
    }

    fn of_handler(&self) -> Vec<Candidate> {
        let mut candidates = vec![Candidate::prelude(self.published_twice())];
        let matrices = Matrix::all(self.service, self.behaviour);
        for matrix in matrices.iter().filter(|matrix| matrix.flow.is_main()) {
            for (combination, candidate) in self.candidates_of(matrix) {
                let step = matrix.step(combination);
                let is_repeated = REPEATED.contains(&combination.disruption)
                    && combination.position == Position::LastOfKey
                    && step.events.contains(&self.service.target_event())
                    && !matrix.can_lose_ack(combination);
                candidates.extend(is_repeated.then_some(candidate));
            }
        }
        candidates
    }
}

/// The id of the scenario that this one repeats, or else `id` itself.
pub(in crate::drivers::service) fn without_topic(id: &str) -> &str {
    id.split_once(TOPIC_INFIX).map_or(id, |(original, _)| original)
}
