//! The combinations that a pipeline runs by default. Each of its scenarios starts every service, so
//! the whole matrix would take a time that grows with the square of their number.

use super::flow::is_effect;
use super::{Combination, Disruption, Matrix, Position};
use crate::drivers::service::pipeline::Intake;
use crate::names::interaction::Operation;

impl Matrix<'_> {
    pub(super) fn is_essential(&self, combination: Combination) -> bool {
        let Combination { step, disruption, position } = combination;
        let flow = &self.flow;
        let interaction = &flow.steps[step].interaction;
        let is_first_effect = flow.first_effect() == Some(step);
        // These can be left to the background, or have their errors ignored.
        let is_outbound = matches!(interaction.operation, Operation::Publish | Operation::Call);
        let is_publish = interaction.operation == Operation::Publish;
        match disruption {
            _ if position != Position::LastOfKey => false,
            Disruption::KilledBefore => is_first_effect || is_outbound,
            Disruption::KilledAfter => is_effect(interaction),
            Disruption::Error => interaction.operation == Operation::Write || is_outbound,
            // A producer resends after a lost response, which the topic's copies cover.
            Disruption::ResponseLost => is_effect(interaction) && !is_publish,
            Disruption::Unreachable => is_publish,
            // An API need not retry, because it can return an error.
            Disruption::KeepsFailing if flow.intake != Intake::Requests => {
                let main_effect = flow.first_of(Operation::Publish).or_else(|| flow.first_effect());
                main_effect.and_then(|effect| flow.first_change(effect)) == Some(step)
            }
            _ => false,
        }
    }
}
